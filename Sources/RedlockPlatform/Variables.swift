/// The settings that the `redlock` command and the library share. Each is read from the environment, or else from a
/// configuration file with `NAME=value` lines.
///
/// systemd (`EnvironmentFile`) and Docker (`--env-file`) read the same format.
package struct Variables {
    /// The default path of the configuration file.
    package static let usualFile = "/etc/redlock.conf"
    /// The environment variable that overrides the path of the configuration file.
    package static let fileVariable = "REDLOCK_CONFIG"
    private static let limitBytes = 65_536

    /// The path of the configuration file, for error messages.
    package let fileName: String
    private let environment: (String) -> [UInt8]?
    private var file: [String: [UInt8]] = [:]
    private var isFilePublic = false

    /// Reads the configuration file, and checks its syntax and variable names.
    ///
    /// - Parameters:
    ///   - path: The configuration file, if an option specifies one. A specified file must exist; the default file is
    ///     optional.
    ///   - known: The names of all valid variables. Any other name in the file is an error, so that mistakes are
    ///     noticed.
    package init(
        file path: String? = nil, known: Set<String>, environment: @escaping (String) -> [UInt8]? = Self.ofProcess
    ) throws(SettingError) {
        let givenPath = path ?? environment(Self.fileVariable).map { String(decoding: $0, as: UTF8.self) }
        let path = givenPath ?? Self.usualFile
        self.environment = environment
        fileName = path.withoutCredentials
        try readFile(path, isNeeded: givenPath != nil)
        if let unknown = file.keys.sorted().first(where: { !known.contains($0) }) {
            throw SettingError(
                "\(unknown) in \(fileName) is not a known setting; expected \(known.sorted().alternatives)")
        }
    }

    private mutating func readFile(_ path: String, isNeeded: Bool) throws(SettingError) {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else {
            guard isNeeded || errno != ENOENT else { return }
            throw SettingError("\(fileName): \(describeError(errno))")
        }
        defer { close(descriptor) }
        var status = stat()
        var bytes = [UInt8](repeating: 0, count: Self.limitBytes + 1)
        let count = unsafe read(descriptor, &bytes, bytes.count)
        guard unsafe fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            (0...Self.limitBytes).contains(count)
        else {
            throw SettingError("\(fileName) must be a file of at most \(Self.limitBytes) bytes")
        }
        for (index, line) in bytes[..<count].split(separator: 0x0a, omittingEmptySubsequences: false).enumerated() {
            try add(line.drop { $0 <= 0x20 }, position: "line \(index + 1) of \(fileName)")
        }
        isFilePublic = status.st_mode & S_IROTH != 0
    }

    private mutating func add(_ line: ArraySlice<UInt8>, position: String) throws(SettingError) {
        guard let first = line.first, first != UInt8(ascii: "#") else { return }
        let parts = line.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        // The line may contain a password, so the error message does not quote it.
        guard parts.count == 2, parts[0].allSatisfy({ (0x41...0x5a).contains($0) || $0 == UInt8(ascii: "_") }) else {
            throw SettingError("\(position) must have the form NAME=value, as in REDLOCK_NODES=redis://a,redis://b")
        }
        // Reject a comment after the value. Otherwise the comment would become part of the value, and could silently
        // change a setting such as the key prefix.
        guard parts[1].firstRange(of: " #".utf8) == nil else {
            throw SettingError("\(position) has a comment after its value; move the comment to its own line")
        }
        var value = parts[1]
        while let last = value.last, last <= 0x20 { value.removeLast() }
        if value.count > 1, let quote = value.first, value.last == quote, "\"'".utf8.contains(quote) {
            value = value.dropFirst().dropLast()
        }
        file[String(decoding: parts[0], as: UTF8.self)] = Array(value)
    }

    /// The variable's value from the environment, or else from the file; nil if the variable is unset or empty.
    package subscript(name: String) -> SettingText? {
        (environment(name) ?? file[name]).flatMap { $0.isEmpty ? nil : SettingText($0, source: name) }
    }

    /// Returns the variable's value in the configuration file if that file is world-readable; otherwise nil.
    package func publicValue(of name: String) -> String? {
        isFilePublic ? file[name].map { String(decoding: $0, as: UTF8.self) } : nil
    }

    package static func ofProcess(_ name: String) -> [UInt8]? {
        guard let value = unsafe getenv(name), case let count = unsafe strlen(value), count > 0 else { return nil }
        return unsafe [UInt8](UnsafeRawBufferPointer(start: value, count: count))
    }
}
