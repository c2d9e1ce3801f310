#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// Reads and writes whole files, and lists folders. Every call blocks.
package enum Files {
    /// Why a file cannot be used, in words that follow its name: "cannot be read: Permission denied".
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    /// Returns the content of a regular file of at most `limit` bytes.
    package static func bytes(of path: String, limit: Int) throws(Failure) -> [UInt8] {
        var status = stat()
        var unreadable: Failure { Failure(description: "cannot be read: \(describeError(errno))") }
        guard unsafe stat(path, &status) == 0 else { throw unreadable }
        guard status.st_mode & S_IFMT == S_IFREG, status.st_size <= limit else {
            throw Failure(description: "must be a regular file of at most \(limit) bytes")
        }
        guard let data = FileManager.default.contents(atPath: path) else {
            // Foundation does not keep `errno`.
            _ = unsafe access(path, R_OK)
            throw unreadable
        }
        return Array(data)
    }

    /// Returns the text of a file that a program has written, such as one in /proc; nil if it cannot be read.
    package static func text(of path: String) -> String? {
        FileManager.default.contents(atPath: path).map { String(decoding: $0, as: UTF8.self) }
    }

    package static func write(_ text: String, to path: String) throws {
        try text.write(toFile: path, atomically: false, encoding: .utf8)
    }

    /// Returns the sorted names of a folder's entries; nil if the folder cannot be read.
    package static func names(in path: String) -> [String]? {
        try? FileManager.default.contentsOfDirectory(atPath: path).sorted()
    }

    /// Returns what a symbolic link points to; nil if it cannot be read.
    package static func destination(ofLink path: String) -> String? {
        try? FileManager.default.destinationOfSymbolicLink(atPath: path)
    }

    /// Deletes a file, or a folder with its content. Symbolic links are not followed.
    package static func remove(_ path: String) { try? FileManager.default.removeItem(atPath: path) }

    package static var temporaryFolder: String { environmentVariable("TMPDIR") ?? "/tmp" }

    /// Creates a folder that only this user can enter, and returns its path; nil on failure, with the reason in `errno`.
    package static func makeTemporaryFolder(_ prefix: String, in parent: String = temporaryFolder) -> String? {
        var template = Array("\(parent)/\(prefix)-XXXXXX".utf8CString)
        return unsafe mkdtemp(&template).map { unsafe String(cString: $0) }
    }
}

extension [UInt8] {
    /// Returns the text that an editor has saved, without a byte order mark. It stays bytes, because a comment or a key
    /// prefix need not be valid UTF-8.
    package func savedText() throws(Files.Failure) -> ArraySlice<UInt8> {
        guard !contains(0) else {
            throw Files.Failure(description: "contains zero bytes, as UTF-16 does; save it as UTF-8")
        }
        return trimmingPrefix("\u{feff}".utf8)
    }
}
