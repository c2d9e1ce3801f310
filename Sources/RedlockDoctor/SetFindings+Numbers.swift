import PrintableText
import RedlockCore

// Findings about the fencing numbers of the named resources. Whether a number is plausible depends on the numbers of
// the other nodes.

extension SetFindings {
    static func numbers(_ reports: [NodeReport], _ expected: Expectations, spare: Int) -> [Finding] {
        expected.resources.indices.flatMap { numbers(of: $0, reports, expected, spare) }
            + reports.flatMap { floor($0, expected) }
    }

    private static func numbers(
        of index: Int, _ reports: [NodeReport], _ expected: Expectations, _ spare: Int
    ) -> [Finding] {
        let resource = expected.resources[index].printable
        let key = Command.numberKey(of: expected.resources[index])
        let servers = reports.compactMap { report in report.server.map { (node: report.node, server: $0) } }
        let found = servers.filter { $0.server.numbers.indices.contains(index) }
        let highest = found.map { $0.server.highest(index) }
        let plausible = Rules().highestPlausible(among: highest, spare: spare)
        var findings: [Finding] = []
        for (node, server) in found {
            let seen: String
            switch server.numbers[index] {
            case .missing: continue
            case .number(let number):
                if number <= plausible { continue }
                seen = "the fencing number of '\(resource)' is \(number), which no clock can have proposed"
            case .malformed(let what):
                seen = "the fencing number of '\(resource)' is not a number: \(what)"
            case .refused(let text):
                findings.append(refused(key.printable, text, node))
                continue
            }
            let command = plausible > 0 ? "SET \(key.shellWord) \(plausible)" : "DEL \(key.shellWord)"
            // An attempt under way may rest on what this node had, and not have reached the others yet.
            let rest =
                " Before that, run the doctor again after the longest ttl\(found.count < reports.count ? ", when all nodes answer" : ""),"
                + " and go on with its command only if the bad number is still the same."
            findings.append(
                Finding(
                    .problem, .badNumber, seen: "\(seen)",
                    risk: "With fencing, {its vote for this lock fails|their votes for this lock fail}.",
                    change:
                        "Set it to the highest plausible number of the other nodes.\(rest) On {this node|these nodes}:\nredis-cli \(command)",
                    nodes: [node]))
        }
        return findings
    }

    private static func floor(_ report: NodeReport, _ expected: Expectations) -> [Finding] {
        let seen: String
        switch report.server?.floor {
        case nil, .missing: return []
        case .number(let number):
            if number <= Limits.fencingProposal { return [] }
            seen = "the floor of the fencing numbers is \(number), which no clock can have reached"
        case .malformed(let what): seen = "the floor of the fencing numbers is not a number: \(what)"
        case .refused(let text): return [refused(Command.floorKey, text, report.node)]
        }
        return [
            Finding(
                .problem, .badFloor, seen: "\(seen)",
                risk: "With fencing, {its|their} votes for locks without a number fail.",
                change:
                    "Set it to the current time in µs, on {this node|these nodes}:\nredis-cli SET \(Command.floorKey) \(expected.wallClock)",
                nodes: [report.node])
        ]
    }

    private static func refused(_ key: String, _ text: String, _ node: String) -> Finding {
        Finding(
            .warning, .numberDenied, seen: "'\(key)' cannot be read: \(text)",
            risk: "With fencing, votes that need it fail.",
            change: "Grant the key ~\(key) to {its user|their users}. docs/operations.md has the whole rule.",
            nodes: [node])
    }
}

extension ServerReport {
    /// The lower bound for the next proposal for the resource, as far as the stored value is a number.
    fileprivate func highest(_ index: Int) -> Int64 {
        switch numbers[index] {
        case .number(let number): return number
        case .missing:
            guard case .number(let number) = floor else { return 0 }
            return number
        case .malformed, .refused: return 0
        }
    }
}
