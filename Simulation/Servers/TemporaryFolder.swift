internal import RedlockHost
internal import RedlockPlatform

/// A temporary folder, which is deleted with its contents when this object is deallocated.
package final class TemporaryFolder: Sendable {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    package let path: String

    package init() throws(Failure) {
        guard let path = Folder.makeTemporary("redlock", in: "/tmp") else {
            throw Failure(description: "cannot create a folder in /tmp: \(describeError(errno))")
        }
        self.path = path
    }

    deinit { Self.delete(path) }

    package var names: [String] { Folder.names(in: path) ?? [] }

    package func write(_ text: String, to name: String) throws(Failure) {
        let file = unsafe fopen("\(path)/\(name)", "w")
        guard let file = unsafe file else { throw Failure(description: "cannot write \(path)/\(name)") }
        let bytes = Array(text.utf8)
        let written = unsafe fwrite(bytes, 1, bytes.count, file)
        guard unsafe fclose(file) == 0, written == bytes.count else {
            throw Failure(description: "cannot write \(path)/\(name)")
        }
    }

    package func text(of name: String) -> String? { Folder.text(of: "\(path)/\(name)") }

    /// Deletes a file or folder. Symbolic links are deleted, and not followed.
    private static func delete(_ path: String) {
        if unsafe unlink(path) == 0 { return }
        for name in Folder.names(in: path) ?? [] { delete("\(path)/\(name)") }
        unsafe rmdir(path)
    }
}
