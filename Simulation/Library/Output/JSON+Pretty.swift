package import RedlockJSON

extension JSON {
    /// The value pretty-printed with an indent of two spaces. An array or object that fits on one line is not split.
    package var pretty: String { indented(by: "") + "\n" }

    private func indented(by margin: String) -> String {
        let line = text
        guard line.utf8.count > 100 else { return line }
        let inner = margin + "  "
        switch self {
        case .array(let elements):
            let lines = elements.map { inner + $0.indented(by: inner) }
            return "[\n\(lines.joined(separator: ",\n"))\n\(margin)]"
        case .object(let members):
            let lines = members.map { "\(inner)\(JSON.string($0.key).text): \($0.value.indented(by: inner))" }
            return "{\n\(lines.joined(separator: ",\n"))\n\(margin)}"
        default:
            return line
        }
    }
}
