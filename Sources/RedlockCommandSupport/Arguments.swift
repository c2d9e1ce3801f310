internal import RedlockIO
internal import RedlockPlatform
package import RedlockSettings
internal import RedlockText

/// An error in the command-line arguments. The message explains the correct usage.
package struct UsageError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }
}

/// Command-line arguments, parsed into options and operands in the style of `getopt_long`.
///
/// Operands and option values are stored as bytes, because resource names, file names and key prefixes need not be
/// valid UTF-8.
package struct Arguments: Sendable {
    package private(set) var operands: [[UInt8]] = []
    package let declared: [Option]
    private var found: [(name: String, value: [UInt8])] = []
    /// Maps an option's name to the variable that supplied its value, from the environment or the configuration file.
    private var variables: [String: String] = [:]

    package enum Order: Sendable {
        /// Options may appear between and after operands, up to a `--`.
        case mixed
        /// Option parsing stops at the first operand. For subcommands that pass the remaining arguments to another
        /// program.
        case optionsFirst
    }

    package init(_ words: ArraySlice<[UInt8]>, options: [Option], order: Order = .mixed) throws(UsageError) {
        declared = options
        var words = words
        while let word = words.popFirst() {
            if word == Self.separator {
                // With `optionsFirst`, keep the `--`, so that the subcommand can tell where the other program's
                // arguments begin.
                operands += order == .optionsFirst ? [word] + words : Array(words)
                break
            }
            guard word.first == Self.dash, word.count > 1 else {
                operands.append(word)
                guard order == .mixed else {
                    operands += words
                    break
                }
                continue
            }
            if word[1] == Self.dash {
                try parseLongOption(word, words: &words)
            } else {
                try parseShortOptions(word, words: &words)
            }
        }
        // Reject operands that are node URLs. Skip this check for `optionsFirst`, where the operands may be another
        // program's arguments.
        if order == .mixed { try Self.refuseURLs(operands) }
    }

    /// Throws if any word is a node URL. Otherwise the URL could be mistaken for a resource name: its password would be
    /// stored and printed, and the node would be missing from the node list.
    package static func refuseURLs(_ words: [[UInt8]], as role: String = "an argument") throws(UsageError) {
        guard let scheme = words.compactMap(\.nodeScheme).first else { return }
        throw UsageError("\(role) is a node URL (\(scheme)://…); put --node before each URL, or set REDLOCK_NODES")
    }

    private static let dash = UInt8(ascii: "-")
    private static let equals = UInt8(ascii: "=")
    private static let separator = [dash, dash]

    /// Parses `--name`, `--name=VALUE` or `--name VALUE`.
    private mutating func parseLongOption(_ word: [UInt8], words: inout ArraySlice<[UInt8]>) throws(UsageError) {
        let parts = word.split(separator: Self.equals, maxSplits: 1, omittingEmptySubsequences: false)
        let spelling = String(decoding: parts[0], as: UTF8.self)
        let option = try Self.option(spelling, among: declared)
        try record(option, spelling: spelling, attached: parts.count == 2 ? parts[1] : nil, words: &words)
    }

    /// Parses `-n`, `-nv`, `-w5`, `-nw5` or `-w 5`.
    private mutating func parseShortOptions(_ word: [UInt8], words: inout ArraySlice<[UInt8]>) throws(UsageError) {
        let text = String(decoding: word, as: UTF8.self)
        let name = text.dropFirst().prefix { $0 != "=" }
        // Reject a long option written with one dash, which would otherwise be parsed as short options and a value.
        if name.count > 1, declared.contains(where: { $0.name == name }) {
            throw UsageError("unknown option -\(name.withoutCredentials); did you mean --\(name.withoutCredentials)?")
        }
        var rest = word.dropFirst()
        while let letter = rest.first {
            // Short options are ASCII. For any other byte, decode the whole character so that the error message can
            // show it.
            let character =
                letter < 0x80 ? Character(UnicodeScalar(letter)) : String(decoding: rest, as: UTF8.self).first!
            let spelling = "-\(character)"
            // An error names only the letter, because the rest may be a password, as in mysql's `-pSECRET`.
            let option = try Self.option(spelling, among: declared)
            rest = rest.dropFirst()
            // Accept `-w=5` as `-w5`. If the option is a flag, `record` rejects the value, as it does for `--flag=5`.
            let assigns = rest.first == Self.equals
            if option.value != nil || assigns {
                let value = assigns ? rest.dropFirst() : rest
                return try record(option, spelling: spelling, attached: rest.isEmpty ? nil : value, words: &words)
            }
            found.append((option.name, []))
        }
    }

    private mutating func record(
        _ option: Option, spelling: String, attached: ArraySlice<UInt8>?, words: inout ArraySlice<[UInt8]>
    ) throws(UsageError) {
        guard let kind = option.value else {
            guard attached == nil else { throw UsageError("--\(option.name) takes no value") }
            return found.append((option.name, []))
        }
        let value: [UInt8]
        if let attached {
            value = Array(attached)
        } else if let next = words.first, next != Self.separator {
            words.removeFirst()
            value = next
        } else {
            throw UsageError("\(spelling) needs a value: \(spelling) \(kind.placeholder)")
        }
        if !option.takesURL { try Self.refuseURLs([value], as: "the value of \(source(of: option.name))") }
        if case .bytes = kind { return found.append((option.name, value)) }
        guard var text = String(validating: value, as: UTF8.self) else {
            // The error message omits the value, which may contain a password.
            throw UsageError("\(source(of: option.name)) is not valid UTF-8")
        }
        if option.variable != nil { text = SettingText(value, source: spelling).text }
        found.append((option.name, Array(text.utf8)))
        if case .choice(_, let choices) = kind, !choices.contains(text) {
            throw UsageError(
                "\(source(of: option.name)) is '\(text.withoutCredentials)'; it must be \(choices.alternatives)")
        }
    }

    /// Finds an option by its long name, its letter, or an unambiguous prefix of its long name, as `getopt_long` does.
    static func option(_ word: String, among options: [Option]) throws(UsageError) -> Option {
        if let exact = options.first(where: { $0.spellings.contains(word) }) {
            if let replacement = exact.replacement {
                throw UsageError("unknown option \(word.withoutCredentials); \(replacement)")
            }
            return exact
        }
        let candidates =
            word.hasPrefix("--") && word != "--"
            ? options.filter { $0.replacement == nil && "--\($0.name)".hasPrefix(word) } : []
        guard candidates.count <= 1 else {
            throw UsageError("\(word) is ambiguous: it could be \(candidates.map { "--\($0.name)" }.alternatives)")
        }
        guard let candidate = candidates.first else {
            throw UsageError("unknown option \(word.withoutCredentials)")
        }
        return candidate
    }
}

// MARK: - Defaults

extension Arguments {
    /// Fills in options that are not on the command line from their variables, in the environment or the configuration
    /// file.
    ///
    /// - Parameter known: The variable names of all subcommands. Any other variable in the file is reported as a
    ///   mistake.
    mutating func addDefaults(known: Set<String>) throws(UsageError) {
        guard declared.contains(where: { $0.name == "config" }) else { return }
        let settings: Variables
        do { settings = try Variables(file: value("config"), known: known) } catch {
            throw UsageError(error.description)
        }
        let isExposed = declared.contains { option in
            option.variable.flatMap(settings.publicValue).map(option.hasPassword) ?? false
        }
        if isExposed {
            Console.complain(
                "redlock: every user can read the credentials in \(settings.fileName); set the file's group to the one your jobs run as, and use chmod 640"
            )
        }
        for option in declared where !has(option.name) {
            guard let variable = option.variable, let value = settings[variable] else { continue }
            variables[option.name] = variable
            var rest: ArraySlice<[UInt8]> = []
            try record(option, spelling: variable, attached: value.bytes[...], words: &rest)
        }
    }

    /// Returns the source of an option's value, for error messages: `--name`, or the variable that supplied the value.
    package func source(of name: String) -> String { variables[name] ?? "--\(name)" }
}

// MARK: - Values

extension Arguments {
    package func has(_ name: String) -> Bool { !allBytes(name).isEmpty }

    /// The option's value as text. If the option is repeated, the last value is used.
    package func value(_ name: String) -> String? { values(name).last }

    package func values(_ name: String) -> [String] { allBytes(name).map { String(decoding: $0, as: UTF8.self) } }

    /// The option's value as bytes. If the option is repeated, the last value is used.
    package func bytes(_ name: String) -> [UInt8]? { allBytes(name).last }

    /// All values of an option, in command-line order.
    package func allBytes(_ name: String) -> [[UInt8]] {
        requireDeclared(name)
        return found.filter { $0.name == name }.map(\.value)
    }

    private func requireDeclared(_ name: String) {
        precondition(declared.contains { $0.name == name }, "the option --\(name) is not declared")
    }

    /// The option's value and its source; nil if the option is not given, or if the subcommand has no such option.
    package func setting(_ name: String) -> SettingText? {
        found.last { $0.name == name }.map { SettingText($0.value, source: source(of: name)) }
    }

    /// Parses the option's value as an integer; nil if the option is not given.
    package func number(_ name: String, _ range: ClosedRange<Int>) throws(UsageError) -> Int? {
        requireDeclared(name)
        do { return try setting(name)?.number(in: range) } catch { throw UsageError(error.description) }
    }

    package func number(_ name: String, _ range: ClosedRange<Int>, otherwise: Int) throws(UsageError) -> Int {
        try number(name, range) ?? otherwise
    }

    /// Parses the option's value as a duration; nil if the option is not given. See ``SettingText/time(in:)`` for the
    /// syntax.
    package func time(_ name: String, _ range: ClosedRange<Duration>? = nil) throws(UsageError) -> Duration? {
        requireDeclared(name)
        do { return try setting(name)?.time(in: range) } catch { throw UsageError(error.description) }
    }

    /// Returns the operands as text. Throws if there are more than `limit` operands.
    package func words(atMost limit: Int) throws(UsageError) -> [String] {
        let words = operands.map { String(decoding: $0, as: UTF8.self) }
        guard words.count <= limit else { throw UsageError("unexpected argument '\(words[limit].withoutCredentials)'") }
        return words
    }
}
