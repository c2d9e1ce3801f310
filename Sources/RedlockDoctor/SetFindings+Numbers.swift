import PrintableText
import RedlockCore

// Findings about the fencing numbers of the named resources. Whether a number is plausible depends on the numbers of
// the other nodes.
//
// A correction lowers a number, so it can make a token lower than the one before it. docs/fencing.md has the conditions under which
// it does not.

extension SetFindings {
    static func numbers(_ reports: [NodeReport], _ expected: Expectations, spare: Int) -> [Finding] {
        expected.resources.indices.flatMap { numbers(of: $0, reports, expected, spare) }
            + floors(reports, expected, spare)
    }

    private static func numbers(
        of index: Int, _ reports: [NodeReport], _ expected: Expectations, _ spare: Int
    ) -> [Finding] {
        let key = Command.numberKey(of: expected.resources[index])
        let evidence = Evidence(reports.map { $0.server?.height(index) }, spare: spare)
        return reports.compactMap { report in
            guard let server = report.server, server.numbers.indices.contains(index) else { return nil }
            let stored = server.numbers[index]
            if case .refused(let text) = stored { return refused(key.printable, text, report.node) }
            guard let fault = evidence.fault(of: stored) else { return nil }
            // The node's own floor may be higher than anything that the others have.
            let number = max(
                evidence.plausible, server.fallback(index).flatMap { $0 <= Limits.fencingProposal ? $0 : nil } ?? 0)
            return Finding(
                .problem, .badNumber, seen: "the fencing number of '\(expected.resources[index].printable)' \(fault)",
                risk: "With fencing, {its vote for this lock fails|their votes for this lock fail}.",
                change: evidence.advice(
                    "Set it to the highest plausible number of the other nodes, but only if a run of the doctor at least the longest ttl before this one reported the same bad number.",
                    replacing: stored, at: key, with: number),
                nodes: [report.node])
        }
    }

    private static func floors(_ reports: [NodeReport], _ expected: Expectations, _ spare: Int) -> [Finding] {
        let evidence = Evidence(reports.map { $0.server?.floor?.height(otherwise: 0) }, spare: spare)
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
    /// The highest number that is not bad.
    let plausible: Int64
    private let isComplete: Bool
    /// Whether more nodes are bad than may fail, so that the others may all have missed the last token.
    private let isBeyondRepair: Bool

    /// - Parameter heights: One for each node; nil if it is unknown.
    init(_ heights: [Int64?], spare: Int) {
        let known = heights.compactMap { $0 }
        let plausible = Rules().highestPlausible(among: known, spare: spare)
        self.plausible = plausible
        isComplete = known.count == heights.count
        isBeyondRepair = known.count { $0 > plausible } > spare
    }

    /// What is wrong with a value; nil if nothing is.
    func fault(of stored: StoredNumber) -> String? {
        switch stored {
        case .number(let number) where number > plausible: "is \(number), which no clock can have reached"
        case .malformed(let what): "is not a number: \(what)"
        case .number, .missing, .refused: nil
        }
    }

    func advice(_ rule: Wording, replacing stored: StoredNumber, at key: [UInt8], with number: Int64) -> Wording {
        guard isComplete else {
            return
                "Leave it until the doctor can read it on all nodes, because another may have the last token. See docs/fencing.md."
        }
        let warning =
            isBeyondRepair
            ? " The last token may be lost: if the protected resource has seen a higher number, set that one." : ""
        var command = "SET \(key.shellWord) \(number)"
        // The node still accepts numbers above this one, so a client may have raised it before the command is run.
        if case .number(let bad) = stored, bad < Limits.fencingNumber {
            let script = "return tonumber(redis.call('get',KEYS[1]))==\(bad) and redis.call('set',KEYS[1],ARGV[1])"
            command = "EVAL \"\(script)\" 1 \(key.shellWord) \(number)"
        }
        return "\(rule)\(warning) On {this node|these nodes}:\nredis-cli \(command)"
    }
}

extension StoredNumber {
    /// What a proposal must exceed; nil if that is unknown. A value that is no number may have replaced any number, so it
    /// counts as too high, and confirms what other nodes have.
    fileprivate func height(otherwise fallback: Int64?) -> Int64? {
        switch self {
        case .number(let number): number
        case .missing: fallback
        case .malformed: Limits.fencingNumber
        case .refused: nil
        }
    }
}

extension ServerReport {
    fileprivate func height(_ index: Int) -> Int64? {
        numbers.indices.contains(index) ? numbers[index].height(otherwise: fallback(index)) : nil
    }

    /// What the scripts take in place of a missing number: the floor, or a higher number under the earlier name.
    fileprivate func fallback(_ index: Int) -> Int64? {
        guard let floor = floor?.height(otherwise: 0) else { return nil }
        guard case .number(let earlier) = earlierNumbers[index], earlier <= Limits.fencingProposal else { return floor }
        return max(floor, earlier)
    }
}
