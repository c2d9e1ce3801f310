/// A fault of one line in the sources of RedlockCore, of a kind that people make.
///
/// A ``Mutant`` takes away a safeguard that somebody thought of. Mutations are found by a machine, in every line. All of them are
/// compiled into one copy of the core, and a variable of the environment switches one on (mutant schemata: Untch, Offutt and
/// Harrold 1993).
package struct Mutation: Hashable, Sendable {
    package enum Change: Hashable, Sendable {
        /// One operator instead of another.
        case operation(String, to: String)
        /// `max` instead of `min`, or the reverse.
        case extreme(String, to: String)
        /// A condition of `if` or `guard` always has this value.
        case condition(Bool)
        /// A whole number is greater by one.
        case number
        /// `false` instead of `true`, or the reverse.
        case truth
        /// A call or an assignment is left out.
        case dropped
        /// Another variable of the same type is read.
        case value(String)
    }

    package let change: Change
    /// The path below the folder of the core.
    package let file: String
    /// Counted from 1.
    package let line: Int
    /// The changed bytes of the line.
    let columns: Range<Int>
    /// The file, the function, and the line with its change in brackets. It has no number, so it outlives changes of other lines.
    package let name: String

    init(_ change: Change, _ columns: Range<Int>, of line: SourceLine, in file: String) {
        (self.change, self.columns, self.file, self.line) = (change, columns, file, line.number)
        let text = String(decoding: line.bytes[columns], as: UTF8.self)
        let words =
            switch change {
            case .operation(_, let other), .extreme(_, let other), .value(let other): other
            case .condition(let value): "\(value)"
            case .number: "\(text) + 1"
            case .truth: "!\(text)"
            case .dropped: "nothing"
            }
        let before = String(decoding: line.bytes[line.code.lowerBound..<columns.lowerBound], as: UTF8.self)
        let after = String(decoding: line.bytes[columns.upperBound..<line.code.upperBound], as: UTF8.self)
        name = "\(file), \(line.declaration): \(before)⟦\(text) → \(words)⟧\(after)"
    }

    /// Chooses some mutations. The choice depends on their names, so most of it stays the same when the core changes.
    package static func sample(_ count: Int, of mutations: [Mutation], seed: UInt64) -> [Mutation] {
        func rank(_ mutation: Mutation) -> UInt64 {
            // FNV-1a
            let hash = mutation.name.utf8.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
            var random = Randomness(seed: hash ^ seed, .search)
            return random.next()
        }
        let chosen = mutations.indices.map { (rank(mutations[$0]), $0) }.sorted(by: <).prefix(count)
        return chosen.map(\.1).sorted().map { mutations[$0] }
    }
}
