import PrintableText
import RedlockCore

// Findings about the fencing numbers of the named resources. Whether a number is plausible depends on the numbers of
// the other nodes.
//
// A correction lowers a number, so it can make a token lower than the one before it. docs/fencing.md has the conditions under which
// it does not.

extension SetFindings {
    static func numbers(_ reports: [NodeReport], _ expected: Expectations, lists: [NodeSet]) -> [Finding] {
        expected.resources.indices.flatMap { numbers(of: $0, reports, expected, lists) }
            + floors(reports, expected, lists)
    }

    private static func numbers(
        of index: Int, _ reports: [NodeReport], _ expected: Expectations, _ lists: [NodeSet]
    ) -> [Finding] {
        let key = Command.numberKey(of: expected.resources[index])
        let evidence = Evidence(reports.map { $0.server?.height(index) }, lists: lists)
        return reports.compactMap { report in
            guard let server = report.server, server.numbers.indices.contains(index) else { return nil }
            let stored = server.numbers[index]
            if case .refused(let text) = stored { return refused(key.printable, text, report.node) }
            guard let fault = evidence.fault(of: stored) else { return nil }
            // The node's own floor may be higher than anything that the others have.
            let number = max(
                evidence.plausible,
                server.fallback(index)?.value.flatMap { $0 <= Limits.fencingProposal ? $0 : nil } ?? 0)
            return Finding(
                .problem, .badNumber, seen: "the fencing number of '\(expected.resources[index].printable)' \(fault)",
                risk: "With fencing, {its vote for this lock fails|their votes for this lock fail}.",
                change: evidence.advice(
                    "Set it to the highest plausible number of the other nodes, but only if a run of the doctor at least the longest ttl before this one reported the same bad number.",
                    replacing: stored, at: key, with: number),
                nodes: [report.node])
        }
    }

    private static func floors(_ reports: [NodeReport], _ expected: Expectations, _ lists: [NodeSet]) -> [Finding] {
        let evidence = Evidence(reports.map { $0.server?.floorHeight }, lists: lists)
        return reports.compactMap { report in
            guard let stored = report.server?.floor else { return nil }
            if case .refused(let text) = stored { return refused(Command.floorKey, text, report.node) }
            guard let fault = evidence.fault(of: stored) else { return nil }
            return Finding(
                .problem, .badFloor, seen: "the floor of the fencing numbers \(fault)",
                risk: "With fencing, {its|their} votes for locks without a number fail.",
                change: evidence.advice(
                    "Set it to the current time in µs, or to the highest plausible floor if that is higher.",
                    replacing: stored, at: [UInt8](Command.floorKey.utf8),
                    with: max(expected.wallClock, evidence.plausible)),
                nodes: [report.node])
        }
    }

    private static func refused(_ key: String, _ text: String, _ node: String) -> Finding {
        Finding(
            .warning, .numberDenied, seen: "'\(key)' cannot be read: \(text)",
            risk: "With fencing, votes that need it fail.",
            change: text.hasPrefix("NOPERM")
                ? "Grant the key ~\(key) to {its user|their users}. docs/operations.md has the whole rule."
                : "Run the doctor again when {it serves|they serve} commands.",
            nodes: [node])
    }
}

/// What all nodes together say about one fencing number, or about the floor.
private struct Evidence {
    /// The highest number that clients believe.
    let plausible: Int64
    /// Whether every token is at or below a number of clocks on some node, and so at or below ``plausible``.
    private let isConclusive: Bool

    /// - Parameter heights: What each node has; nil if it is unknown.
    init(_ heights: [StoredNumber?], lists: [NodeSet]) {
        let numbers = lists.map { list in (quorum: Rules().quorum(of: list.count), all: list.map { heights[$0]?.value })
        }
        plausible = numbers.reduce(0) {
            max($0, Rules().highestPlausible(among: $1.all.compactMap { $0 }, spare: $1.all.count - $1.quorum))
        }
        let isComplete = heights.allSatisfy { if case .refused = $0 { false } else { $0 != nil } }
        // Then each quorum has a node with a number of clocks.
        isConclusive =
            isComplete
            && numbers.allSatisfy { list in list.all.count { $0 ?? .max > Limits.fencingProposal } < list.quorum }
    }

    /// What is wrong with a value; nil if nothing is.
    func fault(of stored: StoredNumber) -> String? {
        switch stored {
        case .number(let number) where number > plausible:
            "is \(number), which no clock can have reached, and too few nodes confirm"
        case .malformed(let what): "is not a number that nodes store: \(what)"
        case .number, .missing, .refused: nil
        }
    }

    func advice(_ rule: Wording, replacing stored: StoredNumber, at key: [UInt8], with number: Int64) -> Wording {
        guard isConclusive else {
            return
                "The nodes do not show what the last token was: one cannot be read, or too many have no number of a clock. If that lasts, see “Correcting a number” in docs/fencing.md."
        }
        // It compares first, so it does no harm on another node, a second time, or after a client has raised the number.
        let limit = Limits.fencingNumber
        let value =
            "math.min(tonumber(string.match(tostring(redis.pcall('get',KEYS[1])),'^%d+$')) or \(limit),\(limit))"
        let script =
            "return redis.call('exists',KEYS[1])==1 and \(value)==\(min(stored.value ?? limit, limit)) and redis.call('set',KEYS[1],ARGV[1])"
        return
            "\(rule) If the command answers (nil), the value has changed: begin again. On {this node|these nodes}:\nredis-cli EVAL \"\(script)\" 1 \(key.shellWord) \(number)"
    }
}

extension StoredNumber {
    fileprivate var value: Int64? { if case .number(let number) = self { number } else { nil } }
}

extension ServerReport {
    /// What the scripts compare a proposal with; nil if the node was not asked.
    fileprivate func height(_ index: Int) -> StoredNumber? {
        guard numbers.indices.contains(index) else { return nil }
        return numbers[index] == .missing ? fallback(index) : numbers[index]
    }

    /// What takes the place of a missing number: the floor, or a higher number under the earlier name.
    fileprivate func fallback(_ index: Int) -> StoredNumber? {
        guard let floor = floorHeight?.value, let earlier = earlierNumbers[index].value,
            earlier <= Limits.fencingProposal
        else { return floorHeight }
        return .number(max(floor, earlier))
    }

    fileprivate var floorHeight: StoredNumber? { floor == .missing ? .number(0) : floor }
}
