/// The names that the core declares for values which are easily confused: instants, durations, sets of nodes and rounds.
///
/// It knows no scopes, so a name has every type that it is declared with anywhere.
struct TypedNames {
    private static let confusable: Set<Substring> = ["Instant", "Nanoseconds", "NodeSet", "UInt32"]

    private var types: [Substring: Set<Substring>] = [:]
    private var neighbours: [Substring: [Substring]] = [:]

    init(_ texts: [String]) {
        for text in texts {
            // The last property of each type, within one declaration at the top level.
            var last: [Substring: Substring] = [:]
            for line in SourceLine.lines(of: text) {
                if line.code.lowerBound == 0 { last = [:] }
                let words = line.words
                for (name, type) in zip(words, words.dropFirst()) where Self.confusable.contains(type) {
                    guard [": ", " = "].contains(where: { line.text.contains("\(name)\($0)\(type)") }) else { continue }
                    types[name, default: []].insert(type)
                    guard line.declaration == name, let other = last.updateValue(name, forKey: type) else { continue }
                    neighbours[name, default: []].append(other)
                    neighbours[other, default: []].append(name)
                }
            }
        }
    }

    func contains(_ name: Substring) -> Bool { types[name] != nil }

    func shareType(_ one: Substring, _ other: Substring) -> Bool {
        types[one, default: []].contains(where: types[other, default: []].contains)
    }

    /// The properties of its type that are declared next to it.
    func neighbours(of name: Substring) -> [Substring] { neighbours[name] ?? [] }
}
