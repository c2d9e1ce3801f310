/// An option of a subcommand: `--name`, `--name VALUE`, `--name=VALUE`, `-n`, `-n VALUE`, `-nVALUE`.
package struct Option: Sendable {
    /// The kind of value that an option takes. The first associated value is the placeholder shown in the help.
    package enum Value: Sendable {
        /// Any UTF-8 text.
        case text(String)
        /// Any bytes, even invalid UTF-8.
        case bytes(String)
        /// One of the listed words.
        case choice(String, [String])
        /// A file or a folder to read.
        case input(String)
        /// A file to write.
        case output(String)
        /// A folder to write files into.
        case outputFolder(String)

        var placeholder: String {
            switch self {
            case .text(let word), .bytes(let word), .choice(let word, _), .input(let word), .output(let word),
                .outputFolder(let word):
                word
            }
        }
    }

    package let name: String
    package let short: Character?
    /// The kind of value that the option takes; nil for a flag.
    package let value: Value?
    package let help: String
    /// The advice to print if a user passes this unsupported option, such as "use --time-limit". Nil if the option is
    /// supported.
    let replacement: String?
    /// The heading under which the help lists this option.
    var group = ""
    /// An alternative long name, such as the one that flock(1) uses.
    var alias: String?
    /// Whether the option is omitted from the help.
    var isHidden = false
    /// The environment variable that supplies the value if the option is not on the command line.
    var variable: String?
    /// Tests whether a value of the option's environment variable contains a password.
    var hasPassword: @Sendable (String) -> Bool = { _ in false }

    /// Whether the option's value is a URL. All other options reject a node URL as their value.
    var takesURL: Bool { value?.placeholder == "URL" || mayBeURL }
    private var mayBeURL = false

    /// This option, for a text that may be the URL of a server.
    package var allowingURL: Option {
        var option = self
        option.mayBeURL = true
        return option
    }

    package init(_ name: String, short: Character? = nil, value: Value, help: String) {
        self.init(name, short: short, value: value, help: help, replacement: nil)
    }

    /// Creates a flag.
    package init(_ name: String, short: Character? = nil, help: String) {
        self.init(name, short: short, value: nil, help: help, replacement: nil)
    }

    /// Declares an unsupported option that users may know from similar programs, so that the error message can suggest
    /// an alternative. Help and completion omit the option.
    ///
    /// - Parameter replacement: The advice at the end of the error message, such as "use --time-limit".
    package static func missing(_ name: String, short: Character? = nil, replacement: String) -> Option {
        Option(name, short: short, value: nil, help: "", replacement: replacement).hidden()
    }

    private init(_ name: String, short: Character?, value: Value?, help: String, replacement: String?) {
        self.name = name
        self.short = short
        self.value = value
        self.help = help
        self.replacement = replacement
    }

    package static let help = Option("help", short: "h", help: "print this help")

    /// Returns a copy of the option that is omitted from the help. For options meant only for maintainers.
    package func hidden() -> Option {
        var option = self
        option.isHidden = true
        return option
    }

    package func also(_ alias: String) -> Option {
        var option = self
        option.alias = alias
        return option
    }

    /// Returns a copy of the option whose default comes from `variable`, in the environment or the configuration file
    /// (see ``Variables``).
    package func orVariable(_ variable: String, hasPassword: @escaping @Sendable (String) -> Bool = { _ in false })
        -> Option
    {
        var option = self
        option.variable = variable
        option.hasPassword = hasPassword
        return option
    }

    /// The help text, followed by the option's alias and environment variable.
    var fullHelp: String { help + (alias.map { "; also --\($0)" } ?? "") + (variable.map { " [\($0)]" } ?? "") }

    /// The option's syntax as shown in the help, such as `-w, --wait TIME`.
    var label: String {
        (short.map { "-\($0), " } ?? "") + "--" + name + (value.map { " \($0.placeholder)" } ?? "")
    }

    /// The spellings of the option on a command line.
    var spellings: [String] {
        ["--\(name)"] + (alias.map { ["--\($0)"] } ?? []) + (short.map { ["-\($0)"] } ?? [])
    }
}

extension [Option] {
    /// Returns copies of these options, with `heading` as their section in the help.
    package func under(_ heading: String) -> [Option] {
        map { option in
            var option = option
            option.group = heading
            return option
        }
    }
}
