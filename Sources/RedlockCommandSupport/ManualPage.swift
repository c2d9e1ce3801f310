/// The source of a page for man(1), in the macros of man(7).
struct ManualPage {
    private(set) var text: String

    /// Creates a page of section 1.
    ///
    /// - Parameters:
    ///   - name: The name by which `man` finds the page.
    ///   - summary: What the subject does, in a line. `apropos` searches it.
    ///   - source: The program and its version, for the page's foot.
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

    /// A word in bold type, and its explanation below it with a margin.
    mutating func entry(_ word: String, explanation: String) {
        text += ".TP\n\\fB\(Self.escaped(word))\\fR\n" + Self.filled(explanation)
    }

    /// Text whose lines and spaces stay as they are.
    mutating func verbatim(_ words: String) {
        let lines = words.split(separator: "\n", omittingEmptySubsequences: false).map { Self.line(String($0)) }
        text += ".nf\n" + lines.joined(separator: "\n") + "\n.fi\n"
    }

    /// Wraps lines of the source, because tools complain about long ones.
    private static func filled(_ words: String) -> String {
        Page.wrapped(words, columns: 72).map { line($0) + "\n" }.joined()
    }

    private static func line(_ text: String) -> String {
        // A line that begins with one of these characters would be a request.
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
