// Where a line can be mutated. If a guess is wrong, the compiler refuses it, and the mutation is left out.

extension Mutation {
    /// All mutations of a file, in the order of its lines.
    package static func all(in text: String, file: String) -> [Mutation] {
        let lines = SourceLine.lines(of: text)
        return lines.indices.flatMap { index -> [Mutation] in
            let line = lines[index]
            guard !line.isPrecondition else { return [] }
            var changes = operations(in: line) + constants(in: line) + conditions(in: line)
            if lines.indices.contains(index - 1), lines.indices.contains(index + 1),
                isDroppable(line, after: lines[index - 1], before: lines[index + 1])
            {
                changes.append((.dropped, line.code))
            }
            return changes.map { Mutation($0, $1, of: line, in: file) }
        }
    }

    private typealias Found = [(Change, Range<Int>)]

    private static let operators = [
        ("<", "<="), ("<=", "<"), (">", ">="), (">=", ">"), ("==", "!="), ("!=", "=="), ("&&", "||"), ("||", "&&"),
        ("+", "-"), ("-", "+"),
    ]

    private static func operations(in line: SourceLine) -> Found {
        var found = Found()
        for (one, other) in operators {
            for range in line.ranges(of: "\(one) ") where line.masked[..<range.lowerBound].last == 0x20 {
                guard !line.masked[..<range.lowerBound].suffix(5).elementsEqual("func ".utf8) else { continue }
                found.append((.operation(one, to: other), range.dropLast()))
            }
        }
        for (one, other) in [("min", "max"), ("max", "min")] {
            for range in line.ranges(of: "\(one)(") where isWord(range.dropLast(), in: line) {
                found.append((.extreme(one, to: other), range.dropLast()))
            }
        }
        return found
    }

    private static func constants(in line: SourceLine) -> Found {
        // A pattern takes no expression.
        guard !line.words.contains("case") else { return [] }
        var found: Found = (line.ranges(of: "true") + line.ranges(of: "false")).filter { isWord($0, in: line) }.map {
            (.truth, $0)
        }
        for range in ["+", "-", "*", "/", "<", ">", "==", "<=", ">="].flatMap({ line.ranges(of: " \($0) ") }) {
            let digits = line.masked[range.upperBound...].prefix(while: "0123456789_".utf8.contains).indices
            if !digits.isEmpty, isWord(digits, in: line) { found.append((.number, digits)) }
        }
        return found
    }

    /// Whether the bytes are neither a part of a longer word, nor a member.
    private static func isWord(_ range: Range<Int>, in line: SourceLine) -> Bool {
        [line.masked[..<range.lowerBound].last, line.masked[range.upperBound...].first].allSatisfy {
            $0.map(" ()[],".utf8.contains) ?? true
        }
    }

    /// The conditions on the first line of an `if` or a `guard`. A confirmed node that always fails would be noticed at once.
    private static func conditions(in line: SourceLine) -> Found {
        guard let keyword = ["if ", "guard "].first(where: line.text.hasPrefix) else { return [] }
        let ends = line.outerRanges(of: keyword == "if " ? " {" : " else").prefix(1)
        let commas = line.outerRanges(of: ",").filter { $0.lowerBound < ends.first?.lowerBound ?? .max }
        var start = line.code.lowerBound + keyword.count
        var found = Found()
        for end in commas + ends {
            defer { start = end.upperBound + 1 }
            let condition = line.masked[start..<end.lowerBound]
            guard !["let ", "var ", "case "].contains(where: { condition.starts(with: $0.utf8) }) else { continue }
            found.append((.condition(true), condition.indices))
            if keyword == "if " { found.append((.condition(false), condition.indices)) }
        }
        return found
    }

    private static let keywords: Set<Substring> = [
        "case", "default", "defer", "else", "for", "func", "guard", "if", "indirect", "init", "let", "mutating",
        "package", "private", "fileprivate", "return", "static", "subscript", "switch", "typealias", "var", "while",
        "where", "get", "set", "break",
    ]

    /// Whether the line is a whole statement that only has effects.
    private static func isDroppable(_ line: SourceLine, after previous: SourceLine, before next: SourceLine) -> Bool {
        guard !line.isContinued, line.depth(at: line.code.upperBound) == 0, let word = line.words.first,
            !keywords.contains(word), line.declaration != "init",
            line.text.first.map({ $0.isLetter || "_(".contains($0) }) == true,
            // The formatter indents the lines that continue a statement.
            next.code.lowerBound <= line.code.lowerBound, next.text != "{", !next.text.hasPrefix("else")
        else { return false }
        let opensBlock = previous.text.hasSuffix("{") || previous.text.hasSuffix(":") || previous.text.hasSuffix(" in")
        let isFirst = previous.code.lowerBound < line.code.lowerBound
        guard opensBlock || !isFirst, !previous.text.hasSuffix(",") else { return false }
        if [" = ", " += ", " -= ", " &+= ", " |= "].contains(where: { !line.outerRanges(of: $0).isEmpty }) {
            return true
        }
        // The only statement of a block may be its value.
        let isAlone = isFirst && next.code.lowerBound < line.code.lowerBound
        return !isAlone || ["if ", "for ", "while "].contains(where: previous.text.hasPrefix)
    }
}
