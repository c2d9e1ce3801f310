/// A subcommand of a program: its name, arguments, help and action. To add a subcommand, pass an instance to
/// ``Program``.
package struct Subcommand: Sendable {
    package let name: String
    /// The operands after the options, as the help shows them: `RESOURCE -- COMMAND [ARGUMENT...]`.
    package let operands: String
    /// A one-line description that starts with a verb, such as "runs a command…". Shown in the list of subcommands, and
    /// at the top of the subcommand's help.
    package let summary: String
    package let options: [Option]
    /// The options omitted from the help: hidden options, and unsupported options that only suggest a replacement.
    let unlisted: [Option]
    package let order: Arguments.Order
    /// The possible values of an operand, for shell completion.
    package let choices: [String]
    /// The notes after the options in the help.
    package let notes: String
    /// Runs the subcommand, and returns the exit code.
    package let run: @Sendable (Arguments) async throws -> Int32

    package init(
        _ name: String, operands: String = "", summary: String, options: [Option] = [],
        order: Arguments.Order = .mixed, choices: [String] = [], notes: String = "",
        run: @escaping @Sendable (Arguments) async throws -> Int32
    ) {
        self.name = name
        self.operands = operands
        self.summary = summary
        self.options = options.filter { !$0.isHidden } + [.help]
        unlisted = options.filter(\.isHidden)
        self.order = order
        self.choices = choices
        self.notes = notes
        self.run = run
    }

    /// Returns the synopsis, such as `redlock list [options] [PREFIX]`.
    func usage(of program: String) -> String {
        [program, name, options.count > 1 ? "[options]" : "", operands].filter { !$0.isEmpty }.joined(separator: " ")
    }

    /// The summary as a sentence.
    var sentence: String { summary.capitalizedFirst + "." }

    /// The help for a terminal of 80 columns.
    func help(of program: String) -> String {
        let tables = options.grouped(by: \.group).map { heading, members in
            (heading.isEmpty ? "" : heading + ":\n") + Page.table(members.map { ($0.label, $0.fullHelp) })
        }
        let head = "usage: \(usage(of: program))\n" + Page.wrapped(sentence).joined(separator: "\n")
        return ([head] + tables + (notes.isEmpty ? [] : [notes])).joined(separator: "\n\n")
    }
}

extension Subcommand {
    /// Creates a subcommand that only prints a help text.
    package init(topic: String, summary: String, text: String) {
        self.init(topic, summary: summary, notes: text) { arguments in
            _ = try arguments.words(atMost: 0)
            Console.say(text)
            return 0
        }
    }
}
