internal import RedlockPlatform

extension ChildProcess {
    /// The reason why a program was not started.
    package struct SpawnError: Error, CustomStringConvertible {
        /// One line. It names the interpreter of a script if the interpreter is the problem.
        package let description: String
        /// The `errno`.
        package let number: Int32

        /// Whether the system has no descriptor, process or memory left. That is no fault of the program.
        package var isOutOfResources: Bool { [EMFILE, ENFILE, EAGAIN, ENOMEM].contains(number) }

        package init(program: [UInt8], number: Int32) {
            self.number = number
            let name = program.isEmpty ? "''" : String(decoding: program, as: UTF8.self).printable
            // The system reports a problem of the interpreter as one of the file itself.
            let isAboutFile = [ENOENT, EACCES, ENOTDIR, ELOOP].contains(number)
            if isAboutFile, let fault = Interpreter.fault(of: program) {
                description = fault.description
                return
            }
            description =
                switch number {
                case ENOENT: "\(name) was not found"
                case EACCES: "\(name) may not be executed"
                default: "\(name) cannot be started: \(unsafe String(cString: strerror(number)))"
                }
        }
    }
}

/// The program that runs a file: the word behind `#!` of a script, or the loader of a dynamically linked program.
private enum Interpreter {
    /// The number of bytes to read from the beginning of a file; the name of the interpreter is there. The kernel
    /// reads 256 bytes of a `#!` line.
    private static let readBytes = 4_096
    private static let lineBytes = 256
    /// The largest number of interpreters that are followed. An interpreter may be a script again; the kernel follows
    /// five.
    private static let longestChain = 5

    /// A file and the problem with its interpreter.
    struct Fault: CustomStringConvertible {
        let file: [UInt8]
        let interpreter: [UInt8]
        let isMissing: Bool

        var description: String {
            let (file, interpreter) = (
                String(decoding: file, as: UTF8.self).printable, String(decoding: interpreter, as: UTF8.self).printable
            )
            let what = isMissing ? "was not found" : "may not be executed"
            let hint =
                self.interpreter.last == UInt8(ascii: "\r") ? "; the first line ends with a carriage return" : ""
            return "\(file) cannot be executed: its interpreter \(interpreter) \(what)\(hint)"
        }
    }

    /// The problem with a program's interpreter. Nil if a shell would not find the program, if it has no interpreter,
    /// or if its interpreter can be executed.
    static func fault(of program: [UInt8]) -> Fault? {
        for path in paths(of: program) {
            guard var start = beginning(of: path) else { continue }
            var file = path
            for _ in 0..<longestChain {
                guard let interpreter = script(start) ?? loader(start), !interpreter.isEmpty else { return nil }
                switch mode(of: interpreter) {
                case nil: return Fault(file: file, interpreter: interpreter, isMissing: true)
                case let mode? where mode & S_IFMT != S_IFREG || mode & 0o111 == 0:
                    return Fault(file: file, interpreter: interpreter, isMissing: false)
                default: break
                }
                guard let next = beginning(of: interpreter) else { return nil }
                file = interpreter
                start = next
            }
            return nil
        }
        return nil
    }

    /// The paths at which a shell would look, in order.
    private static func paths(of program: [UInt8]) -> [[UInt8]] {
        let slash = UInt8(ascii: "/")
        guard !program.contains(slash) else { return [program] }
        let path = unsafe getenv("PATH").map { unsafe [UInt8](UnsafeRawBufferPointer(start: $0, count: strlen($0))) }
        return (path ?? [UInt8]("/bin:/usr/bin".utf8))
            .split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
            .map { $0.isEmpty ? program : $0 + [slash] + program }
    }

    /// The kind and permissions of a file; nil if it does not exist.
    private static func mode(of path: [UInt8]) -> mode_t? {
        var status = stat()
        return unsafe stat(terminated(path), &status) == 0 ? status.st_mode : nil
    }

    private static func beginning(of path: [UInt8]) -> [UInt8]? {
        let descriptor = unsafe open(terminated(path), O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: readBytes)
        let count = unsafe read(descriptor, &bytes, bytes.count)
        return count < 0 ? nil : Array(bytes.prefix(count))
    }

    private static func terminated(_ path: [UInt8]) -> [CChar] {
        path.map { CChar(bitPattern: $0) } + [0]
    }

    private static func script(_ start: [UInt8]) -> [UInt8]? {
        guard start.starts(with: "#!".utf8) else { return nil }
        let line = start.prefix(lineBytes).dropFirst(2).prefix { $0 != UInt8(ascii: "\n") }
        let isBlank = { (byte: UInt8) in byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") }
        return Array(line.drop(while: isBlank).prefix { !isBlank($0) })
    }

    /// The PT_INTERP segment of a 32-bit or 64-bit ELF file in this machine's byte order. The content of the file
    /// cannot be trusted.
    private static func loader(_ start: [UInt8]) -> [UInt8]? {
        guard start.starts(with: [0x7f] + [UInt8]("ELF".utf8)), start.count > 64 else { return nil }
        let is64 = start[4] == 2
        /// The number at this offset; nil if it is beyond the bytes that were read.
        func number(at offset: Int, bytes: Int) -> Int? {
            guard (0...start.count - bytes).contains(offset) else { return nil }
            return Int(exactly: start[offset..<offset + bytes].reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) })
        }
        let wordBytes = is64 ? 8 : 4
        guard let table = number(at: is64 ? 32 : 28, bytes: wordBytes), table <= start.count,
            let size = number(at: is64 ? 54 : 42, bytes: 2), let count = number(at: is64 ? 56 : 44, bytes: 2)
        else { return nil }
        let interpreterSegment = 3
        for index in 0..<count {
            // No overflow: both numbers have two bytes.
            let entry = table + index * size
            guard let kind = number(at: entry, bytes: 4) else { return nil }
            guard kind == interpreterSegment else { continue }
            guard let offset = number(at: entry + (is64 ? 8 : 4), bytes: wordBytes), offset < start.count else {
                return nil
            }
            return Array(start[offset...].prefix { $0 != 0 })
        }
        return nil
    }
}
