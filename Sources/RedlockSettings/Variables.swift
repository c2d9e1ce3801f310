internal import RedlockPlatform
internal import RedlockText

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
        let givenPath = path ?? environment(Self.fileVariable).map { SettingText($0, source: Self.fileVariable).text }
        let path = givenPath ?? Self.usualFile
        self.environment = environment
        fileName = path.withoutCredentials
        if unsafe givenPath != nil || access(path, F_OK) == 0 || errno != ENOENT { try readFile(path) }
        if let unknown = file.keys.sorted().first(where: { !known.contains($0) }) {
            throw SettingError(
                "\(unknown) in \(fileName) is not a known setting; expected \(known.sorted().alternatives)")
        }
    }

    private mutating func readFile(_ path: String) throws(SettingError) {
        let content: ArraySlice<UInt8>
        do { content = try Files.bytes(of: path, limit: Self.limitBytes).savedText() } catch {
            throw SettingError("\(fileName) \(error)")
        }
        let lines = content.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        for (index, line) in lines.enumerated() { try add(line.trimmed, position: "line \(index + 1) of \(fileName)") }
        var status = stat()
        isFilePublic = unsafe stat(path, &status) == 0 && status.st_mode & S_IROTH != 0
    }

    /// Reads one line. No error quotes it, because it may contain a password.
    private mutating func add(_ line: ArraySlice<UInt8>, position: String) throws(SettingError) {
        func error(_ problem: String) -> SettingError { SettingError("\(position) \(problem)") }
        guard !line.contains(UInt8(ascii: "\r")) else {
            throw error("has a carriage return in it; save the file with LF or CR LF line ends")
        }
        guard let first = line.first, first != UInt8(ascii: "#") else { return }
        let parts = line.trimmingPrefix("export ".utf8).split(
            separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        let name = String(decoding: parts[0].trimmed, as: UTF8.self)
        guard parts.count == 2, name.allSatisfy({ ("A"..."Z").contains($0) || $0 == "_" }) else {
            throw error(
                "must have the form NAME=value, with the name in capitals and the value on one line, as in REDLOCK_NODES=redis://a,redis://b"
            )
        }
        guard !parts[1].hasComment else {
            throw error("has a comment after its value; move the comment to its own line")
        }
        // With a space before `=`, spaces after it are not part of the value.
        let value = Array((parts[0] != parts[0].trimmed ? parts[1].trimmed : parts[1]).unquoted)
        // A shell would use the last line. But the reader may expect the lines to add up, as --node does.
        guard file[name, default: value] == value else {
            throw error("sets \(name) again; keep one line. A list has commas")
        }
        file[name] = value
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
