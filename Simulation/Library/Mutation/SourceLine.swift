/// A line of Swift that has code. It relies on the layout of `swift format`, and is no parser.
struct SourceLine {
    /// Counted from 1.
    let number: Int
    let bytes: [UInt8]
    /// The bytes, with quotes instead of the text of strings.
    let masked: [UInt8]
    /// The columns without the indentation and the comment.
    let code: Range<Int>
    /// The name of the function or property that the line belongs to.
    private(set) var declaration = ""
    /// Whether it is in parentheses or brackets that an earlier line opened.
    private(set) var isContinued = false
    /// Whether it is part of a precondition. Those decide nothing, and have tests of their own.
    private(set) var isPrecondition = false

    static func lines(of text: String) -> [SourceLine] {
        var lines: [SourceLine] = []
        var (declaration, depth, isPrecondition) = ("", 0, false)
        for (index, bytes) in text.utf8.split(separator: 0x0a, omittingEmptySubsequences: false).enumerated() {
            guard var line = SourceLine(index + 1, [UInt8](bytes)) else { continue }
            if depth == 0 { isPrecondition = line.text.hasPrefix("precondition") }
            declaration = line.declaredName ?? declaration
            (line.declaration, line.isContinued, line.isPrecondition) = (declaration, depth > 0, isPrecondition)
            depth += line.text.count { "([".contains($0) } - line.text.count { ")]".contains($0) }
            lines.append(line)
        }
        return lines
    }

    private init?(_ number: Int, _ bytes: [UInt8]) {
        let quote = UInt8(ascii: "\"")
        var masked = bytes
        if let first = bytes.firstIndex(of: quote), let last = bytes.lastIndex(of: quote) {
            masked.replaceSubrange(first...last, with: repeatElement(quote, count: last - first + 1))
        }
        let uncommented = masked[..<(masked.firstRange(of: "//".utf8)?.lowerBound ?? masked.count)]
        guard let start = uncommented.firstIndex(where: { $0 != 0x20 }),
            let end = uncommented.lastIndex(where: { $0 != 0x20 })
        else { return nil }
        (self.number, self.bytes, self.masked, code) = (number, bytes, masked, start..<end + 1)
    }

    /// The masked code.
    var text: String { String(decoding: masked[code], as: UTF8.self) }

    var words: [Substring] { text.split { !$0.isLetter && !$0.isNumber && $0 != "_" } }

    private var declaredName: String? {
        let words = words
        let isProperty = code.lowerBound <= 4
        guard let index = words.firstIndex(where: { $0 == "func" || isProperty && ($0 == "var" || $0 == "let") }) else {
            return words.prefix(2).contains("init") && !text.hasPrefix("self") ? "init" : nil
        }
        return words.dropFirst(index + 1).first.map { String($0) }
    }

    /// The columns at which the code has this text.
    func ranges(of text: String) -> [Range<Int>] { masked[code].ranges(of: [UInt8](text.utf8)) }

    /// The columns at which the code has this text outside all parentheses, brackets and braces.
    func outerRanges(of text: String) -> [Range<Int>] { ranges(of: text).filter { depth(at: $0.lowerBound) == 0 } }

    /// How many parentheses, brackets and braces of this line are open before a column.
    func depth(at column: Int) -> Int {
        let before = masked[code].prefix(upTo: column)
        return before.count(where: "([{".utf8.contains) - before.count(where: ")]}".utf8.contains)
    }
}
