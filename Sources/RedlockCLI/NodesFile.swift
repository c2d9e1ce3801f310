import CommandSupport
import Glibc
import PrintableText

/// The file of `--nodes-file`: what REDLOCK_NODES would hold, and comments in lines that begin with `#`.
enum NodesFile {
    private static let limitBytes = 65_536

    /// The list in the file. Prints a warning if every user can read a password there.
    static func list(at path: String) throws(UsageError) -> String {
        let name = "--nodes-file \(path.withoutCredentials)"
        var failure: UsageError { UsageError("\(name): \(unsafe String(cString: strerror(errno)))") }
        // A pipe can block, and no lock is held yet.
        var signals = RedlockCommand.start.ending
        unsafe pthread_sigmask(SIG_UNBLOCK, &signals, nil)
        defer { unsafe pthread_sigmask(SIG_BLOCK, &signals, nil) }
        guard let file = unsafe fopen(path, "re") else { throw failure }
        defer { unsafe fclose(file) }
        var bytes = [UInt8](repeating: 0, count: limitBytes + 1)
        let count = unsafe fread(&bytes, 1, limitBytes + 1, file)
        var status = stat()
        guard unsafe ferror(file) == 0, unsafe fstat(fileno(file), &status) == 0 else { throw failure }
        let lines = bytes[..<count].split { $0 == 0x0a || $0 == 0x0d }.filter {
            $0.first { $0 > 0x20 } != UInt8(ascii: "#")
        }
        guard count <= limitBytes, let list = String(validating: lines.joined(separator: [0x0a]), as: UTF8.self) else {
            throw UsageError(
                "\(name) must be UTF-8 text of at most \(limitBytes) bytes, with a node's URL on each line")
        }
        if status.st_mode & S_IROTH != 0, list.contains("@") {
            Console.complain("redlock: every user can read the credentials in \(path.printable); use chmod 600")
        }
        return list
    }
}
