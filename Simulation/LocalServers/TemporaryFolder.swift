internal import RedlockPlatform

/// A temporary folder, which is deleted with its contents when this object is deallocated.
package final class TemporaryFolder: Sendable {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    package let path: String

    package init() throws(Failure) {
        guard let path = Files.makeTemporaryFolder("redlock", in: "/tmp") else {
            throw Failure(description: "cannot create a folder in /tmp: \(describeError(errno))")
        }
        self.path = path
    }

    deinit { Files.remove(path) }

    package var names: [String] { Files.names(in: path) ?? [] }

    package func write(_ text: String, to name: String) throws { try Files.write(text, to: "\(path)/\(name)") }

    package func text(of name: String) -> String? { Files.text(of: "\(path)/\(name)") }
}
