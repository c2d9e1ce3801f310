import CommandSupport
import Platform
import PrintableText

/// The file of `--nodes-file`: what REDLOCK_NODES would hold, and comments in lines that begin with `#`.
enum NodesFile {
    private static let limitBytes = 65_536

    /// The list in the file. Prints a warning if every user can read a password there.
    static func list(at path: String) throws(UsageError) -> String {
        let name = "--nodes-file \(path.withoutCredentials)"
        var failure: UsageError { UsageError("\(name): \(unsafe String(cString: strerror(errno)))") }
        let file = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { throw failure }
        defer { close(file) }
        var status = stat()
        guard let bytes = content(of: file), unsafe fstat(file, &status) == 0 else { throw failure }
        let lines = bytes.split { $0 == 0x0a || $0 == 0x0d }.filter {
            $0.first { $0 > 0x20 } != UInt8(ascii: "#")
        }
        guard bytes.count <= limitBytes, let list = String(validating: lines.joined(separator: [0x0a]), as: UTF8.self)
        else {
            throw UsageError(
                "\(name) must be UTF-8 text of at most \(limitBytes) bytes, with a node's URL on each line")
        }
        if status.st_mode & S_IROTH != 0, list.contains("@") {
            Console.complain("redlock: every user can read the credentials in \(path.printable); use chmod 600")
        }
        return list
    }

    /// Reads to the end, or beyond the limit; nil after an error. A pipe may keep it waiting, so it heeds signals.
    private static func content(of file: Int32) -> [UInt8]? {
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: limitBytes)
        var entry = pollfd(fd: file, events: Int16(POLLIN), revents: 0)
        while bytes.count <= limitBytes {
            MainLoop.shared.heedPendingSignal()
            guard unsafe poll(&entry, 1, 50) == 1 else { continue }
            let count = unsafe read(file, &piece, limitBytes)
            guard count > 0 else { return count == 0 ? bytes : nil }
            bytes += piece[..<count]
        }
        return bytes
    }
}
