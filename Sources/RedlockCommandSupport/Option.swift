/// An option of a subcommand: `--name`, `--name VALUE`, `--name=VALUE`, `-n`, `-n VALUE`, `-nVALUE`.
package struct Option: Sendable {
    /// The value of an option, with its placeholder in the help.
    package enum Value: Sendable {
        /// Any UTF-8 text.
        case text(String)
        /// Any bytes.
        case bytes(String)
        /// One of the listed words.
        case choice(String, [String])
        /// A file or a folder to read.
        case input(String)
        /// A file to write. It is checked before the work begins.
        case output(String)
        /// A folder to write files into. It is checked before the work begins.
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
    /// Nil for a flag.
    package let value: Value?
    package let help: String
    /// The text to write instead of an option that does not exist; nil for an existing option.
    let replacement: String?
    /// The heading under which the help lists it.
    var group = ""
    /// Another long name, as flock(1) has it.
    var alias: String?
    /// Whether the help leaves it out.
    var isHidden = false
    /// The environment variable that gives the value if the option is missing.
    var variable: String?
    /// Whether a value of the variable contains a password.
    var hasPassword: @Sendable (String) -> Bool = { _ in false }

    /// Other options refuse a node's URL.
    var takesURL: Bool { value?.placeholder == "URL" }

    package init(_ name: String, short: Character? = nil, value: Value, help: String) {
        self.init(name, short: short, value: value, help: help, replacement: nil)
    }

    /// Creates a flag.
    package init(_ name: String, short: Character? = nil, help: String) {
        self.init(name, short: short, value: nil, help: help, replacement: nil)
    }

    /// Declares an option that similar programs have and this one does not. Help and completion leave it out.
    ///
    /// - Parameter replacement: The end of the error message, from "write …" on.
    package static func missing(_ name: String, short: Character? = nil, replacement: String) -> Option {
        Option(name, short: short, value: nil, help: "", replacement: replacement)
    }

    private init(_ name: String, short: Character?, value: Value?, help: String, replacement: String?) {
        self.name = name
        self.short = short
        self.value = value
        self.help = help
        self.replacement = replacement
    }

    package static let help = Option("help", short: "h", help: "print this help")

    /// The same option, for maintainers only.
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

    /// The same option, with a default from the ``Variables``.
    package func orVariable(_ variable: String, hasPassword: @escaping @Sendable (String) -> Bool = { _ in false })
        -> Option
    {
        var option = self
        option.variable = variable
        option.hasPassword = hasPassword
        return option
    }

    /// The help, with the alias and the variable.
    var fullHelp: String { help + (alias.map { "; also --\($0)" } ?? "") + (variable.map { " [\($0)]" } ?? "") }

    /// The option as the help shows it.
    var label: String {
        (short.map { "-\($0), " } ?? "") + "--" + name + (value.map { " \($0.placeholder)" } ?? "")
    }

    /// The spellings of the option on a command line.
    var spellings: [String] {
        ["--\(name)"] + (alias.map { ["--\($0)"] } ?? []) + (short.map { ["-\($0)"] } ?? [])
    }
}

extension [Option] {
    /// The same options, which the help lists under this heading.
    package func under(_ heading: String) -> [Option] {
        map { option in
            var option = option
            option.group = heading
            return option
        }
    }
}
