// Where a line can read the wrong variable. If a guess is wrong, the compiler refuses it, and the mutation is left out.

extension Mutation {
    /// All mutations that put one value instead of another of its type, in the order of the files and their lines.
    package static func wrongValues(in texts: [(file: String, text: String)]) -> [Mutation] {
        let names = TypedNames(texts.map(\.text))
        return texts.flatMap { wrongValues(in: $0.text, file: $0.file, names) }
    }

    private static func wrongValues(in text: String, file: String, _ names: TypedNames) -> [Mutation] {
        let lines = SourceLine.lines(of: text)
        let paths = lines.map { Path.all(in: $0, names) }
        let variables = Set(paths.joined().map(\.text))
        var mutations: [Mutation] = []
        // Aliases: pairs of a constant and the variable that it is a copy of.
        var (declaration, seen, aliases) = ("", [Path](), Set<Set<String>>())
        for (line, paths) in zip(lines, paths) {
            if line.declaration != declaration { (declaration, seen, aliases) = (line.declaration, [], []) }
            for path in paths where path.isRead {
                if !line.isPrecondition {
                    // A property that reads itself would never return.
                    let rivals = rivals(of: path, after: seen, variables, names).filter {
                        $0 != declaration && !line.text.contains("var \($0):") && !aliases.contains([$0, path.text])
                    }
                    mutations += rivals.map { Mutation(.value($0), path.columns, of: line, in: file) }
                }
                seen.append(path)
            }
            seen += paths.filter { !$0.isRead }
            if let copy = line.text.wholeMatch(of: /let (\w+) = ([\w.]+)/) {
                aliases.insert([String(copy.1), String(copy.2)])
            }
            // Whoever has the moment has the present time at hand.
            seen += ["moment", "batch"].filter { line.text.contains("\($0): ") }.map { Path(text: "\($0).now") }
        }
        return mutations
    }

    /// What is written by mistake: the value that the function has named last, the present time, the property that is declared next to
    /// the right one, or a variable of the same name.
    private static func rivals(of path: Path, after seen: [Path], _ variables: Set<String>, _ names: TypedNames)
        -> [String]
    {
        let alike = seen.filter { $0.text != path.text && names.shareType($0.name, path.name) }
        var rivals = [alike.last, alike.last { $0.name == "now" }].compactMap { $0?.text }
        if !path.owner.isEmpty {
            rivals += names.neighbours(of: path.name).prefix(2).map { String(path.owner + $0) }
            if path.name != "now", variables.contains(String(path.name)) { rivals.append(String(path.name)) }
        }
        return Set(rivals).sorted()
    }
}

/// A variable with its members, such as `entry.sentAt` or `sessions[node].dialledAt`.
private struct Path {
    let text: String
    var columns = 0..<0
    var isRead = false

    var name: Substring { text.split(separator: ".").last ?? "" }
    /// What comes before the name, with the dot.
    var owner: Substring { text.dropLast(name.count) }

    static func all(in line: SourceLine, _ names: TypedNames) -> [Path] {
        guard line.words.contains(where: names.contains) else { return [] }
        let code = String(decoding: line.masked[..<line.code.upperBound].map { $0 < 0x80 ? $0 : 0x22 }, as: UTF8.self)
        return code.ranges(of: /[\w$]+(?:\[\w+\])?(?:\.\w+(?:\[\w+\])?)*/).compactMap { range in
            var path = code[range]
            var after = code[range.upperBound...]
            // A method or a property that only reads belongs to no variable.
            if let dot = path.lastIndex(of: "."), readers.contains(path[dot...]) {
                (path, after) = (path[..<dot], code[dot...])
            }
            guard names.contains(Path(text: String(path)).name) else { return nil }
            let before = code[..<range.lowerBound]
            // The label of an argument or a parameter is no variable.
            let isLabel = after.starts(with: /:\s(?![A-Z])|\s\w+:\s/)
            guard path.first?.isUppercase == false, before.last != ".", after.first != "(", !isLabel else { return nil }
            let isDeclared = before.contains(/\b(?:let|var|for|case) [\w(), .]*$/)
            let isRead = !isDeclared && before.last != "&" && !after.starts(with: /[:?]|(?:[\w, ]*\))?\s[+-]?=\s/)
            return Path(text: String(path), columns: before.count..<before.count + path.count, isRead: isRead)
        }
    }

    private static let readers: Set<Substring> = [
        ".contains", ".count", ".filter", ".intersection", ".isEmpty", ".nanoseconds", ".subtracting", ".union",
    ]
}
