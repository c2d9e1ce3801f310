import RedlockCommandSupport
import RedlockHost
import RedlockPlatform

/// Reads and writes whole files, and lists folders.
enum File {
    struct Failure: Error, CustomStringConvertible {
        var description: String
    }

    /// The largest file that is read, in bytes.
    static let limit = 16 << 20

    static func read(_ path: String) throws(Failure) -> [UInt8] {
        let descriptor = unsafe open(path, O_RDONLY)
        guard descriptor >= 0 else { throw failure("cannot read", path: path) }
        defer { close(descriptor) }
        var content: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = unsafe RedlockPlatform.read(descriptor, &buffer, buffer.count)
            guard count >= 0 else { throw failure("cannot read", path: path) }
            guard count > 0 else { return content }
            content += buffer[..<count]
            guard content.count <= limit else { throw Failure(description: "\(path) has more than \(limit) bytes") }
        }
    }

    static func text(_ path: String) throws(Failure) -> String { String(decoding: try read(path), as: UTF8.self) }

    /// Writes a temporary file and renames it, so that the file is never half-written.
    static func write(_ text: String, to path: String) throws(Failure) {
        let temporary = path + ".partial"
        let descriptor = unsafe open(temporary, O_WRONLY | O_CREAT | O_TRUNC, 0o644)
        guard descriptor >= 0 else { throw failure("cannot write", path: path) }
        var bytes = Array(text.utf8)[...]
        while !bytes.isEmpty {
            let count = unsafe bytes.withUnsafeBytes {
                unsafe RedlockPlatform.write(descriptor, $0.baseAddress, $0.count)
            }
            guard count > 0 else {
                let failure = failure("cannot write", path: path)
                close(descriptor)
                unsafe unlink(temporary)
                throw failure
            }
            bytes = bytes.dropFirst(count)
        }
        close(descriptor)
        guard unsafe rename(temporary, path) == 0 else {
            let failure = failure("cannot write", path: path)
            unsafe unlink(temporary)
            throw failure
        }
    }

    /// Makes a folder, unless it exists. Throws if no file can be written there.
    static func makeFolder(_ path: String) throws(Failure) {
        guard unsafe mkdir(path, 0o755) == 0 || errno == EEXIST, unsafe access(path + "/.", W_OK) == 0 else {
            throw failure("cannot create the folder", path: path)
        }
    }

    /// Deletes the files of a folder that have such a name.
    static func remove(in folder: String, where matches: (String) -> Bool) {
        for name in Folder.names(in: folder) ?? [] where matches(name) { unsafe unlink("\(folder)/\(name)") }
    }

    private static func failure(_ what: String, path: String) -> Failure {
        Failure(description: "\(what) \(path): \(describeError(errno))")
    }
}

extension Arguments {
    /// Writes the file that an option names, if it is given.
    func write(_ text: @autoclosure () -> String, toFileOf option: String) throws {
        if let path = value(option) { try File.write(text(), to: path) }
    }
}
