import RedlockCore
import RedlockPlatform

// Findings about the fencing counters of the named resources. Whether a counter is plausible depends on the counters of
// the other nodes.
//
// The advice names no value to set. What the doctor has read may be incomplete, and is old when the operator acts; a counter that
// is too low repeats a token. Only a grant of the lock gives one that is safe.

extension SetFindings {
    static func counters(_ reports: [NodeReport], expected: Expectations, lists: [NodeSet]) -> [Finding] {
        expected.resources.indices.flatMap { counters(of: $0, reports: reports, expected: expected, lists: lists) }
            + lowWaterMarks(reports, expected: expected, lists: lists)
    }

    private static let procedure =
        "Do not delete it. Follow docs/operations/maintenance.md#correcting-a-fencing-counter"

    private static func counters(
        of index: Int, reports: [NodeReport], expected: Expectations, lists: [NodeSet]
    ) -> [Finding] {
        let key = Command.counterKey(of: expected.resources[index])
        let plausible = highestPlausible(among: reports, lists: lists) { $0.effectiveCounter(at: index) }
        return reports.compactMap { report in
            guard let stored = report.server?.counter(at: index) else { return nil }
            if case .refused(let text) = stored { return refused(key.printable, text: text, node: report.node) }
            guard let fault = stored.fault(above: plausible) else { return nil }
            return Finding(
                .problem, code: .badNumber,
                seen: "the fencing counter of '\(expected.resources[index].printable)' \(fault)",
                risk: "With fencing, its vote for this lock fails.",
                change:
                    "\(procedure) Its key is:\n\(key.shellWord)",
                nodes: [report.node])
        }
    }

    private static func lowWaterMarks(_ reports: [NodeReport], expected: Expectations, lists: [NodeSet])
        -> [Finding]
    {
        let amongLowWaterMarks = highestPlausible(among: reports, lists: lists) { $0.lowWaterMark?.value }
        return reports.compactMap { report in
            guard let stored = report.server?.lowWaterMark else { return nil }
            if case .refused(let text) = stored {
                return refused(Command.lowWaterMarkKey, text: text, node: report.node)
            }
            // Where the low-water mark stands for a missing counter, clients compare it with the counters of the other nodes.
            let plausible = expected.resources.indices.filter { report.server?.counter(at: $0) == .missing }
                .map { index in highestPlausible(among: reports, lists: lists) { $0.effectiveCounter(at: index) } }
                .reduce(amongLowWaterMarks, min)
            guard let fault = stored.fault(above: plausible) else { return nil }
            return Finding(
                .problem, code: .badLowWaterMark, seen: "the low-water mark of the fencing counters \(fault)",
                risk: "With fencing, its votes for locks without a number fail.",
                change: procedure, nodes: [report.node])
        }
    }

    /// The highest counter that clients trust. As in a client, a counter is confirmed only by those that nodes of the same list store.
    ///
    /// - Parameter counter: Nil if the server has shown none.
    private static func highestPlausible(
        among reports: [NodeReport], lists: [NodeSet], counter: (ServerReport) -> Int64?
    ) -> Int64 {
        lists.reduce(0) { highest, list in
            let stored = list.compactMap { reports[$0].server.flatMap(counter) }.filter {
                $0 < Limits.highestFencingToken
            }
            // The counters of other stores are not read, and may confirm any.
            let unread = list.count { reports[$0].server?.counters.isEmpty == true }
            let spare = max(list.count - Rules.quorum(of: list.count) - unread, 0)
            return max(highest, Rules.highestPlausible(among: stored, spare: spare))
        }
    }

    private static func refused(_ key: String, text: String, node: String) -> Finding {
        Finding(
            .warning, code: .numberDenied, seen: "'\(key)' cannot be read: \(text)",
            risk: "With fencing, votes that need it fail.",
            change: text.hasPrefix("NOPERM")
                ? "Grant the key ~\(key) to its user. docs/operations/checklist.md has the whole rule."
                : "Run the doctor again when it serves commands.",
            nodes: [node])
    }
}

extension StoredCounter {
    fileprivate var value: Int64? { if case .number(let number) = self { number } else { nil } }

    /// What is wrong with it; nil if nothing is.
    fileprivate func fault(above plausible: Int64) -> String? {
        switch self {
        case .number(let number) where number >= Limits.highestFencingToken:
            "is \(number), which leaves no higher number"
        case .number(let number) where number > plausible:
            "is \(number), which is implausibly high, and too few nodes confirm it"
        case .malformed(let what): "is not a number that nodes store: \(what)"
        case .number, .missing, .refused: nil
        }
    }
}

extension ServerReport {
    /// Nil if the node was not asked.
    fileprivate func counter(at index: Int) -> StoredCounter? {
        counters.indices.contains(index) ? counters[index] : nil
    }

    /// What a proposal must exceed, if that is a number.
    fileprivate func effectiveCounter(at index: Int) -> Int64? {
        (counter(at: index) == .missing ? lowWaterMark : counter(at: index))?.value
    }
}
