import RedlockCommandSupport
import RedlockPlatform

/// The simulator's inputs and outputs, which may be pipes or standard streams.
enum File {
    struct Failure: Error, CustomStringConvertible {
        var description: String
    }

    /// The largest file that is read, in bytes.
    static let limit = 16 << 20

    /// Reads a file or a pipe.
    static func text(_ path: String) throws(Failure) -> String {
        guard let file = unsafe fopen(path, "re") else { throw failure("cannot read", path: path) }
        defer { unsafe fclose(file) }
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: limit + 1) {
            unsafe $1 = fread($0.baseAddress!, 1, limit + 1, file)
        }
        guard unsafe ferror(file) == 0 else { throw failure("cannot read", path: path) }
        guard bytes.count <= limit else { throw Failure(description: "\(path) is larger than \(limit) bytes") }
        do { return String(decoding: try bytes.savedText(), as: UTF8.self) } catch {
            throw Failure(description: "\(path) \(error)")
        }
    }

    /// Writes in place, as a shell's `>` does, so that links, pipes and devices stay what they are.
    static func write(_ text: String, to path: String) throws(Failure) { try write(to: path) { $0(text) } }

    /// Writes the pieces of text that `body` passes to its argument, without keeping them in memory.
    static func write<Value>(to path: String, _ body: (@escaping (String) -> Void) -> Value) throws(Failure) -> Value {
        let descriptor = unsafe standardStream(at: path).map(dup) ?? open(path, O_WRONLY | O_CREAT | O_TRUNC, 0o644)
        guard descriptor >= 0, let file = unsafe fdopen(descriptor, "w") else {
            throw failure("cannot write", path: path)
        }
        let value = body { _ = unsafe fwrite($0, 1, $0.utf8.count, file) }
        let isWritten = unsafe ferror(file) == 0
        guard unsafe fclose(file) == 0, isWritten else { throw failure("cannot write", path: path) }
        return value
    }

    /// Standard output or error, if the path leads there. Opening it again would truncate a log to which it is
    /// redirected.
    private static func standardStream(at path: String) -> Int32? {
        var file = stat()
        var stream = stat()
        guard unsafe stat(path, &file) == 0 else { return nil }
        return [STDOUT_FILENO, STDERR_FILENO].first {
            unsafe fstat($0, &stream) == 0 && (stream.st_dev, stream.st_ino) == (file.st_dev, file.st_ino)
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
        for name in Files.names(in: folder) ?? [] where matches(name) { unsafe unlink("\(folder)/\(name)") }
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
