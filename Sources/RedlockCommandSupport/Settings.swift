internal import RedlockPlatform

/// Defaults for options: the variables of the environment, and then those of a file with `NAME=value` lines.
///
/// systemd (`EnvironmentFile`) and Docker (`--env-file`) read the same format.
struct Settings {
    private static let limitBytes = 65_536

    private var file: [String: [UInt8]] = [:]

    /// - Parameter isNeeded: Whether it is an error if the file does not exist.
    init(file path: String, isNeeded: Bool, for options: [Option]) throws(UsageError) {
        let name = path.withoutCredentials
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else {
            guard isNeeded || errno != ENOENT else { return }
            throw UsageError("\(name): \(describeError(errno))")
        }
        defer { close(descriptor) }
        var status = stat()
        var bytes = [UInt8](repeating: 0, count: Self.limitBytes + 1)
        let count = unsafe read(descriptor, &bytes, bytes.count)
        guard unsafe fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            (0...Self.limitBytes).contains(count)
        else {
            throw UsageError("\(name) must be a file of at most \(Self.limitBytes) bytes")
        }
        for (index, line) in bytes[..<count].split(separator: 0x0a, omittingEmptySubsequences: false).enumerated() {
            try add(line.drop { $0 <= 0x20 }, position: "line \(index + 1) of \(name)")
        }
        let hasPassword = file.contains { variable, value in
            options.contains { $0.variable == variable && $0.hasPassword(String(decoding: value, as: UTF8.self)) }
        }
        if status.st_mode & S_IROTH != 0, hasPassword {
            Console.complain(
                "redlock: every user can read the credentials in \(name); set the file's group to the one your jobs run as, and use chmod 640"
            )
        }
    }

    private mutating func add(_ line: ArraySlice<UInt8>, position: String) throws(UsageError) {
        guard let first = line.first, first != UInt8(ascii: "#") else { return }
        let parts = line.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        // The message does not repeat the line, because it may contain a password.
        guard parts.count == 2, parts[0].allSatisfy({ (0x41...0x5a).contains($0) || $0 == UInt8(ascii: "_") }) else {
            throw UsageError("\(position) must have the form NAME=value, as in REDLOCK_NODES=redis://a,redis://b")
        }
        // Read as a part of the value, a comment would silently change the key prefix.
        guard parts[1].firstRange(of: " #".utf8) == nil else {
            throw UsageError("\(position) has a comment after its value; move the comment to its own line")
        }
        var value = parts[1]
        while let last = value.last, last <= 0x20 { value.removeLast() }
        if value.count > 1, value.first == value.last, "\"'".utf8.contains(value.last ?? 0) {
            value = value.dropFirst().dropLast()
        }
        file[String(decoding: parts[0], as: UTF8.self)] = Array(value)
    }

    var names: [String] { file.keys.sorted() }

    /// Nil if the variable is not set, or is empty.
    subscript(name: String) -> [UInt8]? { Self.ofEnvironment(name) ?? file[name].flatMap { $0.isEmpty ? nil : $0 } }

    static func ofEnvironment(_ name: String) -> [UInt8]? {
        guard let value = unsafe getenv(name), case let count = unsafe strlen(value), count > 0 else { return nil }
        return unsafe [UInt8](UnsafeRawBufferPointer(start: value, count: count))
    }
}
