/// Builds the source of a manual page, using the macros of man(7).
struct ManualPage {
    private(set) var text: String

    /// Creates a page in section 1 of the manual.
    ///
    /// - Parameters:
    ///   - name: The name by which `man` finds the page.
    ///   - summary: A one-line description, which `apropos` searches.
    ///   - source: The program and its version, for the page footer.
    ///   - date: The date of that version, as `2026-02-03`.
    init(_ name: String, summary: String, source: String, date: String) {
        let title = Self.escaped(name.uppercased())
        text = """
            .TH "\(title)" 1 "\(date)" "\(Self.escaped(source))" "User Commands"
            .SH NAME
            \(Self.escaped(name)) \\- \(Self.escaped(summary))

            """
    }

    mutating func section(_ name: String) {
        text += ".SH \"\(Self.escaped(name))\"\n"
    }

    mutating func paragraph(_ words: String) {
        text += Self.filled(words)
    }

    /// Appends a term in bold, followed by its indented explanation.
    mutating func entry(_ word: String, explanation: String) {
        text += ".TP\n\\fB\(Self.escaped(word))\\fR\n" + Self.filled(explanation)
    }

    /// Appends the section NOTES, unless `words` is empty. Line breaks and spaces are preserved.
    mutating func notes(_ words: String) {
        guard !words.isEmpty else { return }
        section("NOTES")
        let lines = words.split(separator: "\n", omittingEmptySubsequences: false).map { Self.line(String($0)) }
        text += ".nf\n" + lines.joined(separator: "\n") + "\n.fi\n"
    }

    /// Wraps the source text at 72 columns, because man page tools warn about long lines.
    private static func filled(_ words: String) -> String {
        Page.wrapped(words, columns: 72).map { line($0) + "\n" }.joined()
    }

    private static func line(_ text: String) -> String {
        // Escape a leading period or apostrophe, because roff would interpret the line as a formatting command.
        let isRequest = text.hasPrefix(".") || text.hasPrefix("'")
        return (isRequest ? "\\&" : "") + escaped(text)
    }

    /// Escapes characters that the formatter would replace by typographic ones, so that examples can be copied.
    static func escaped(_ text: String) -> String {
        text.reduce(into: "") { result, character in
            switch character {
            case "\\": result += "\\e"
            case "-": result += "\\-"
            case "'": result += "\\(aq"
            case "`": result += "\\(ga"
            case "^": result += "\\(ha"
            case "~": result += "\\(ti"
            case "\"": result += "\\(dq"
            default: result.append(character)
            }
        }
    }
}
