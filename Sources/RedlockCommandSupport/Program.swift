internal import RedlockJSON
internal import RedlockText

/// A command-line program with subcommands. Dispatches to the requested subcommand, and provides help, version, shell
/// completion and usage errors.
package struct Program: Sendable {
    /// The exit code for wrong arguments, from sysexits.h.
    package static let usageCode: Int32 = 64

    package let name: String
    /// A description of the program in a few words.
    package let summary: String
    package let version: String
    /// The program's own subcommands, not including the built-in `help`, `completion` and `version`.
    package let subcommands: [Subcommand]
    /// Subcommands for the program's developers, which are omitted from the help, the manual and the completions.
    private let unlisted: [Subcommand]
    /// The notes at the end of the help.
    package let notes: String
    /// Checks the arguments of every subcommand before it runs.
    private let check: @Sendable (Arguments) throws -> Void

    package init(
        _ name: String, summary: String, version: String, notes: String = "", subcommands: [Subcommand],
        unlisted: [Subcommand] = [], check: @escaping @Sendable (Arguments) throws -> Void = { _ in }
    ) {
        self.name = name
        self.summary = summary
        self.version = version
        self.notes = notes
        self.subcommands = subcommands
        self.unlisted = unlisted
        self.check = check
    }

    /// Runs the requested subcommand, and returns its exit code.
    ///
    /// - Parameter words: The command-line arguments, without the program's name.
    /// - Parameter siblings: The subcommands of an enclosing program. The configuration file may contain their settings
    ///   too.
    /// - Throws: The errors of the subcommand, except ``UsageError``, which is printed.
    package func run(_ words: [[UInt8]], siblings: [Subcommand] = []) async throws -> Int32 {
        guard let first = words.first.map({ String(decoding: $0, as: UTF8.self) }) else {
            Console.complain(overview)
            return Self.usageCode
        }
        let alias = ["--help": "help", "-h": "help", "--version": "version"][first] ?? first
        var found: Subcommand?
        do {
            let subcommand = try subcommand(alias)
            found = subcommand
            var arguments = try Arguments(
                words.dropFirst(), options: subcommand.options + subcommand.unlisted, order: subcommand.order)
            guard !arguments.has("help") else {
                Console.say(subcommand.help(of: name))
                return 0
            }
            try arguments.addDefaults(known: Set((subcommands + siblings).flatMap(\.options).compactMap(\.variable)))
            try check(arguments)
            return try await subcommand.run(arguments)
        } catch let error as UsageError {
            complain(error, about: found, words: words)
            return Self.usageCode
        }
    }

    /// Wraps this program as a subcommand of another program, as in `redlock admin`.
    package func asSubcommand(_ word: String, beside siblings: [Subcommand]) -> Subcommand {
        Subcommand(
            word, operands: "SUBCOMMAND [options] [...]", summary: summary, order: .optionsFirst,
            choices: subcommands.map(\.name),
            notes: Page.table(subcommands.map { ($0.name, $0.summary) })
                + "\n\n`\(name) help SUBCOMMAND` shows the details.",
            run: { try await run($0.operands, siblings: siblings) })
    }

    var all: [Subcommand] {
        subcommands + [
            Subcommand(
                "completion", operands: "bash | zsh | fish", summary: "prints a completion script for a shell",
                choices: ["bash", "zsh", "fish"],
                notes: """
                    For this shell only: source <(\(name) completion bash)
                    In fish: \(name) completion fish | source
                    To install permanently, save the script as:
                      bash: ~/.local/share/bash-completion/completions/\(name)
                      zsh: _\(name) in a directory of $fpath
                      fish: ~/.config/fish/completions/\(name).fish
                    """,
                run: { arguments in
                    switch try arguments.words(atMost: 1).first {
                    case "bash": Console.say(bashCompletion)
                    case "zsh": Console.say(zshCompletion)
                    case "fish": Console.say(fishCompletion)
                    case let other:
                        throw UsageError(
                            "expected a shell: bash, zsh or fish\(other.map { ", not '\($0.withoutCredentials)'" } ?? "")"
                        )
                    }
                    return 0
                }),
            Subcommand(
                "help", operands: "[SUBCOMMAND]", summary: "prints the help for a subcommand",
                choices: subcommands.map(\.name) + ["completion", "version"],
                run: { arguments in
                    guard let subject = try arguments.words(atMost: 1).first else {
                        Console.say(overview)
                        return 0
                    }
                    Console.say(try subcommand(subject).help(of: name))
                    return 0
                }),
            Subcommand(
                "version", summary: "prints the version",
                run: { arguments in
                    _ = try arguments.words(atMost: 0)
                    Console.say("\(name) \(version)")
                    return 0
                }),
        ]
    }

    func subcommand(_ name: String) throws(UsageError) -> Subcommand {
        guard let subcommand = (all + unlisted + [manualSubcommand]).first(where: { $0.name == name }) else {
            if let parent = subcommands.first(where: { $0.order == .optionsFirst && $0.choices.contains(name) }) {
                throw UsageError("write `\(self.name) \(parent.name) \(name)`")
            }
            throw UsageError("unknown subcommand '\(name.withoutCredentials)'; expected \(names)")
        }
        return subcommand
    }

    private var names: String { (subcommands.map(\.name) + ["completion", "help", "version"]).alternatives }

    var overview: String {
        let rows = all.map { (left: $0.name, right: $0.summary) }
        return """
            \(name) - \(summary)

            usage: \(name) SUBCOMMAND [options] [...]

            \(Page.table(rows))

            `\(name) help SUBCOMMAND` shows the details.
            """ + (notes.isEmpty ? "" : "\n" + notes)
    }
}

// MARK: - Mistakes

extension Program {
    /// Prints a usage error and a pointer to the help. The output is JSON if `--json` was given.
    private func complain(_ error: UsageError, about subcommand: Subcommand?, words: [[UInt8]]) {
        let place = ([name] + (subcommand.map { [$0.name] } ?? [])).joined(separator: " ")
        // For an error in the `help` subcommand itself, point to the overview of all subcommands.
        let subject = subcommand.map { $0.name == "help" ? "" : " " + $0.name } ?? ""
        let help = "`\(name) help\(subject)` shows the details"
        guard let subcommand, Self.wantsJSON(subcommand, words: words) else {
            let label = Console.styled("\(place):", style: .bad, on: .errors)
            return Console.complain("\(label) \(error)\n\(help)")
        }
        var object = JSON(event: "failed")
        object.add("code", value: "invalidArgument")
        object.add("message", value: "\(error)")
        object.add("hint", value: help)
        Console.complain(object.text)
    }

    /// Whether the flag `--json` was given. The command line may be unparsable, so each word before a `--` is checked
    /// separately.
    private static func wantsJSON(_ subcommand: Subcommand, words: [[UInt8]]) -> Bool {
        words.map { String(decoding: $0, as: UTF8.self) }.prefix { $0 != "--" }.contains { word in
            guard let option = try? Arguments.option(word, among: subcommand.options) else { return false }
            return option.name == "json" && option.value == nil
        }
    }
}
