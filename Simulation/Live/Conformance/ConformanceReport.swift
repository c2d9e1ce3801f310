internal import RedlockCommandSupport
internal import RedlockJSON
internal import RedlockSimulation

/// The results of a ``ConformanceCheck``, for a terminal, as web pages and as JSON.
package struct ConformanceReport: Sendable {
    private typealias Entry = ConformanceCheck.Entry

    let check: ConformanceCheck
    let entries: [ConformanceCheck.Entry]

    /// How many required rules have this result.
    package func count(_ result: Finding.Result) -> Int {
        entries.count { $0.isRequired && $0.finding.result == result }
    }

    private var sections: [(title: String, entries: [Entry])] {
        [
            ("Required by Redlock", entries.filter(\.isRequired)),
            ("Beyond Redlock: a correct lock need not survive these", entries.filter { !$0.isRequired }),
        ].filter { !$1.isEmpty }
    }

    private var headline: String {
        let results: [Finding.Result] = [.passed, .failed] + [.inconclusive, .notApplicable].filter { count($0) > 0 }
        return "Required rules: " + results.map { "\(count($0)) \($0.rawValue)" }.joined(separator: ", ")
    }

    package var lines: [String] {
        var lines: [String] = []
        for (title, entries) in sections {
            lines.append(Console.styled(title, style: .strong))
            let rows = Columns.aligned(
                entries.map { [$0.finding.result.rawValue, $0.rule.name, $0.sentence] }, left: 3)
            for (entry, row) in zip(entries, rows) {
                lines.append("  " + (entry.finding.result == .failed ? Console.styled(row, style: .bad) : row))
                if entry.needsAttention { lines.append("      To repeat: \(check.command(for: entry.rule))") }
            }
            lines.append("")
        }
        return lines + [headline + "."]
    }

    /// index.html, results.json, and a timeline for each rule that was run.
    package var files: [(name: String, text: String)] {
        [("index.html", index), ("results.json", json.text + "\n")]
            + entries.compactMap { entry in timeline(of: entry).map { (entry.rule.pageName, $0) } }
    }

    private func timeline(of entry: Entry) -> String? {
        let title = "\(entry.rule.name): \(entry.finding.result.rawValue)"
        let violations = [entry.finding.place].compactMap { $0 }.map {
            TraceRecord(.violation, at: $0.time, resource: $0.lock - 1, text: title)
        }
        return entry.run.map { run in
            RunReport(run.schedule, outcome: run.outcome, trace: run.trace, command: check.command(for: entry.rule))
                .html(
                    title: title,
                    summary: Markup.elements("p", texts: [entry.sentence]), marking: violations)
        }
    }

    private var index: String {
        Markup.page(
            title: headline,
            body: """
                <p>\(Markup.escaped(check.adapter ?? "Redlock for Swift")), on \(Format.count(check.nodes, "node")). Open a rule to see its timeline.</p>
                \(sections.map { "<h2>\($0)</h2>\n" + $1.map(row).joined(separator: "\n") }.joined(separator: "\n"))
                <h2>Legend</h2>
                \(legend)
                <p class="help"><a href="results.json">results.json</a> has the same results.</p>
                <style>
                details { border-bottom: 1px solid var(--faint); padding: .25rem 0; }
                summary { cursor: pointer; }
                .result { display: inline-block; box-sizing: border-box; width: 9.5rem; margin-right: .5rem; padding: 0 .4rem;
                  border-radius: 4px; white-space: nowrap; }
                .rule { display: inline-block; min-width: 9.5rem; }
                .passed, .survived { color: var(--good); }
                .failed { background: var(--bad); color: var(--back); }
                .inconclusive { background: var(--warning); color: var(--back); }
                .notSurvived { color: var(--warning); }
                .notApplicable { color: var(--soft); font-weight: 400; }
                iframe { box-sizing: border-box; width: 100%; height: 52rem; border: 1px solid var(--faint); margin: .5rem 0; }
                </style>
                """)
    }

    private var legend: String {
        Set(entries.map(\.finding.result)).sorted { $0.rawValue < $1.rawValue }
            .map { "<p class=\"help\">\($0.badge) \($0.legend.meaning)</p>" }.joined()
    }

    private func row(_ entry: Entry) -> String {
        let frame = "<iframe src=\"\(entry.rule.pageName)\" title=\"timeline\" loading=\"lazy\"></iframe>"
        return """
            <details><summary>\(entry.finding.result.badge) <code class="rule">\(entry.rule.name)</code> \(Markup.prose(entry.sentence))</summary>
            \(entry.run == nil ? "<p>This rule has no timeline.</p>" : frame)</details>
            """
    }

    private var json: JSON {
        let rules = entries.map { entry in
            JSON.record([
                "name": .string(entry.rule.name), "required": .bool(entry.isRequired),
                "result": .string(entry.finding.result.rawValue), "message": .string(entry.sentence),
                "command": .string(check.command(for: entry.rule)),
            ])
        }
        return .record([
            "schema": "redlock-sim/check", "version": 1, "client": check.adapter.map(JSON.string),
            "nodes": JSON(check.nodes), "rules": .array(rules),
        ])
    }
}

extension Finding.Result {
    /// The symbol tells results apart without their colours.
    fileprivate var legend: (symbol: String, meaning: String) {
        switch self {
        case .passed: ("✓", "The library did what Redlock requires.")
        case .failed: ("✖", "The library broke the rule. A red line in the timeline marks the moment.")
        case .inconclusive: ("?", "The run could not show whether the library follows the rule.")
        case .survived: ("✓", "The lock withstood a fault that Redlock does not cover.")
        case .notSurvived: ("△", "The lock did not withstand the fault. This is a limitation of Redlock, not a bug.")
        case .notApplicable: ("–", "The rule does not apply to this library or to this number of nodes.")
        }
    }

    fileprivate var badge: String { "<b class=\"result \(self)\">\(legend.symbol) \(rawValue)</b>" }
}

extension Rule {
    package var pageName: String { name + ".html" }
}

extension ConformanceCheck.Entry {
    /// A failure always breaks a requirement, even under a fault that the lock need not survive.
    fileprivate var isRequired: Bool { rule.isRequired || finding.result == .failed }
    fileprivate var needsAttention: Bool { [.failed, .inconclusive].contains(finding.result) }

    fileprivate var sentence: String {
        let clauses: [String?] =
            switch finding.result {
            case .passed, .failed: [finding.reason, finding.requirement ?? rule.summary]
            case .survived, .notSurvived: [rule.summary, finding.reason]
            case .inconclusive, .notApplicable: [finding.reason]
            }
        return clauses.compactMap { $0 }.joined(separator: "; ").capitalizedFirst + "."
    }
}
