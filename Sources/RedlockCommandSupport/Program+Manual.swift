internal import RedlockText

extension Program {
    /// The `manual` subcommand, which prints the source of man pages. Omitted from the help, because it is needed only
    /// to install the program.
    var manualSubcommand: Subcommand {
        Subcommand(
            "manual", operands: "[SUBCOMMAND]", summary: "prints the source of a man page",
            options: [.init("list", help: "print the names of all pages instead")],
            notes: "To read a page: \(name) manual run | man -l -",
            run: { arguments in
                let subject = try arguments.words(atMost: 1).first
                if arguments.has("list") {
                    Console.say(([name] + all.map(pageName)).joined(separator: "\n"))
                } else if let subject {
                    Console.say(manual(of: try subcommand(subject)))
                } else {
                    Console.say(manual)
                }
                return 0
            })
    }

    private func pageName(_ subcommand: Subcommand) -> String { "\(name)-\(subcommand.name)" }

    private func page(_ name: String, summary: String) -> ManualPage {
        ManualPage(name, summary: summary, source: "\(self.name) \(version)", date: versionDate)
    }

    /// The program's main man page, which refers to the pages of the subcommands.
    private var manual: String {
        var page = page(name, summary: summary)
        page.section("SYNOPSIS")
        page.paragraph("\(name) SUBCOMMAND [options] [...]")
        page.section("SUBCOMMANDS")
        for subcommand in all { page.entry("\(pageName(subcommand))(1)", explanation: subcommand.summary) }
        page.notes(notes)
        return page.text
    }

    /// Returns the man page of a subcommand.
    private func manual(of subcommand: Subcommand) -> String {
        var page = page(pageName(subcommand), summary: subcommand.summary)
        page.section("SYNOPSIS")
        page.paragraph(subcommand.usage(of: name))
        page.section("DESCRIPTION")
        page.paragraph(subcommand.sentence)
        page.section("OPTIONS")
        for option in subcommand.options { page.entry(option.label, explanation: option.explanation) }
        page.notes(subcommand.notes)
        page.section("SEE ALSO")
        page.paragraph("\(name)(1)")
        return page.text
    }
}

extension Option {
    /// The option's help text, followed by the allowed values if the option takes one of a fixed set.
    fileprivate var explanation: String {
        guard case .choice(let placeholder, let choices) = value else { return fullHelp }
        return "\(fullHelp); \(placeholder) is \(choices.alternatives)"
    }
}
