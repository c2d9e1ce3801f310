// The copy of the core in which each mutation is behind a switch.

extension Mutation {
    /// The variable with the numbers of the mutations that are switched on, separated by commas.
    package static let switchVariable = "REDLOCK_MUTATION"
    /// The variable with the path of a file. A program appends the number of each mutation that would have changed something.
    package static let logVariable = "REDLOCK_MUTATION_LOG"

    /// The text of a file with its mutations, each behind the switch of its number. All lines keep their numbers.
    package static func rewrite(_ text: String, with mutations: [(number: Int, mutation: Mutation)]) -> String {
        var lines = text.utf8.split(separator: 0x0a, omittingEmptySubsequences: false).map { [UInt8]($0) }
        let edits = mutations.flatMap { number, mutation in mutation.edits(number).map { (mutation.line - 1, $0) } }
        // From the end, so that the columns of the others stay right.
        for (line, edit) in edits.sorted(by: { $0.1.order > $1.1.order }) {
            lines[line].replaceSubrange(edit.columns, with: edit.text.utf8)
        }
        return String(decoding: [UInt8](lines.joined(separator: [0x0a])), as: UTF8.self)
    }

    /// The numbers of the wrong values that an error at this place of a rewritten line may come from.
    ///
    /// - Parameter column: Counted from 0.
    package static func swaps(at column: Int, of line: Substring) -> [Int] {
        let column = line.utf8.index(line.startIndex, offsetBy: column, limitedBy: line.endIndex) ?? line.endIndex
        let swaps = line.matches(of: /swapped\((\d+), ([^,]+),\s/)
        let inside = swaps.filter { $0.range.contains(column) }
        // Otherwise it is the right value that cannot be read here, such as the left side of an assignment.
        let before = swaps.filter { $0.range.upperBound <= column && !line[$0.range.upperBound..<column].contains(")") }
        return ([inside, before, swaps].first { !$0.isEmpty } ?? []).compactMap { Int($0.1) }
    }

    private struct Edit {
        let columns: Range<Int>
        let text: String
        /// Of edits at one column, the beginning of the widest comes first, and its end last.
        let order: (column: Int, width: Int, number: Int)
    }

    private func edits(_ number: Int) -> [Edit] {
        func around(_ before: String, _ after: String) -> [Edit] {
            let (start, end) = (columns.lowerBound, columns.upperBound)
            return [
                Edit(columns: start..<start, text: before, order: (start, -columns.count, -number)),
                Edit(columns: end..<end, text: after, order: (end, columns.count, number)),
            ]
        }
        return switch change {
        case .operation, .extreme: [Edit(columns: columns, text: symbol(number), order: (columns.lowerBound, 0, 0))]
        case .condition(let value): around("forced(\(number), to: \(value), ", ")")
        case .number: around("raised(\(number), ", ")")
        case .truth: around("flipped(\(number), ", ")")
        case .value(let other): around("swapped(\(number), \(other), ", ")")
        case .dropped: around("if !isMutated(\(number)) { ", " }")
        }
    }

    /// Each mutation of an operator gets an operator of its own with the same precedence, so no operand has to be parsed.
    private func symbol(_ number: Int) -> String {
        if case .extreme = change { return "extreme\(number)" }
        return String(String(number).utf8.map { Character(Unicode.Scalar(0x2295 + UInt16($0 - 0x30))!) })
    }

    private func declaration(_ number: Int) -> String {
        let name = symbol(number)
        func function(_ signature: String, _ one: String, _ other: String, differs: String = "true") -> String {
            "func \(name) \(signature) { isMutated(\(number), differs: \(differs)) ? (\(other)) : (\(one)) }\n"
        }
        switch change {
        case .extreme(let one, let other):
            let (one, other) = ("all.\(one)()!", "all.\(other)()!")
            return function("<T: Comparable>(_ all: T...) -> T", one, other, differs: "\(one) != \(other)")
        case .operation(let one, let other) where one == "&&" || one == "||":
            return "infix operator \(name): Logical\(one == "&&" ? "Con" : "Dis")junctionPrecedence\n"
                + function("(a: Bool, b: @autoclosure () -> Bool) -> Bool", "a \(one) b()", "a \(other) b()")
        case .operation(let one, let other) where one == "+" || one == "-":
            let signatures = [
                "<T: BinaryInteger>(a: T, b: T) -> T", "(a: Nanoseconds, b: Nanoseconds) -> Nanoseconds",
                "(a: Instant, b: Nanoseconds) -> Instant",
            ]
            return "infix operator \(name): AdditionPrecedence\n"
                + signatures.map { function($0, "a \(one) b", "a \(other) b") }.joined()
        case .operation(let one, let other) where one == "==" || one == "!=":
            return "infix operator \(name): ComparisonPrecedence\n"
                + function("<T: Equatable>(a: T, b: T) -> Bool", "a \(one) b", "a \(other) b")
                + function("<T>(a: T?, b: _OptionalNilComparisonType) -> Bool", "a \(one) nil", "a \(other) nil")
        case .operation(let one, let other):
            return "infix operator \(name): ComparisonPrecedence\n"
                + function("<T: Comparable>(a: T, b: T) -> Bool", "a \(one) b", "a \(other) b", differs: "a == b")
        case .condition, .number, .truth, .dropped, .value: return ""
        }
    }

    /// The file that the rewritten files need. Each mutation's number is its index.
    package static func support(for mutations: [Mutation]) -> String {
        """
        import Glibc

        private enum Switch { case off, on, unlogged }
        private let log = getenv("\(logVariable)").map { open($0, O_WRONLY | O_CREAT | O_APPEND, 0o644) } ?? -1
        nonisolated(unsafe) private let switches = {
            let switches = UnsafeMutablePointer<Switch>.allocate(capacity: \(mutations.count))
            switches.initialize(repeating: log < 0 ? .off : .unlogged, count: \(mutations.count))
            let chosen = getenv("\(switchVariable)").map { String(cString: $0) } ?? ""
            for number in chosen.split(separator: ",") { switches[Int(number)!] = .on }
            return switches
        }()

        func isMutated(_ number: Int, differs: @autoclosure () -> Bool = true) -> Bool {
            switch switches[number] {
            case .on: return true
            case .unlogged where differs():
                switches[number] = .off
                _ = write(log, "\\(number)\\n", "\\(number)\\n".utf8.count)
                return false
            case .off, .unlogged: return false
            }
        }
        func forced(_ number: Int, to value: Bool, _ condition: Bool) -> Bool {
            isMutated(number, differs: condition != value) ? value : condition
        }
        func raised<T: BinaryInteger>(_ number: Int, _ value: T) -> T { isMutated(number) ? value + 1 : value }
        func flipped(_ number: Int, _ value: Bool) -> Bool { value != isMutated(number) }
        func swapped<T: Equatable>(_ number: Int, _ other: T, _ value: T) -> T {
            isMutated(number, differs: other != value) ? other : value
        }

        """ + mutations.indices.map { mutations[$0].declaration($0) }.joined()
    }
}
