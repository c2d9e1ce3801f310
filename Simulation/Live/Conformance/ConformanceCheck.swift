internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation
internal import RedlockText

/// Runs ``Rule``s against one lock library.
package struct ConformanceCheck: Sendable {
    /// A longer stall of the machine makes a run inconclusive, in nanoseconds. Steps whose order decides a failure are
    /// at least this far apart.
    private static let longestStall = 200 * Format.millisecond
    /// How often a rule is tried while its result is inconclusive.
    private static let tries = 3

    package struct Entry: Sendable {
        package let rule: Rule
        package let finding: Finding
        /// Nil if the rule was not run to its end.
        var run: LiveResult?
    }

    /// The shell command that starts the adapter; nil for this library.
    let adapter: String?
    let nodes: Int
    private let isInterrupted: @Sendable () -> Bool

    package init(adapter: String?, nodes: Int, isInterrupted: @escaping @Sendable () -> Bool) {
        self.adapter = adapter
        self.nodes = nodes
        self.isInterrupted = isInterrupted
    }

    /// Blocks until all rules have a result.
    ///
    /// - Parameter progress: Gets the number of rules that are done.
    /// - Throws: ``LiveError`` if the first rule cannot be run, as with an adapter that does not start.
    package func run(_ rules: [Rule], jobs: Int, progress: @escaping @Sendable (Int) -> Void) throws
        -> ConformanceReport
    {
        let keyFormat = try KeyFormat(rehearsing: setup("nodes \(nodes)", keyFormat: KeyFormat()))
        let entries = Locked([0: try check(rules[0], keyFormat: keyFormat, tries: Self.tries)])
        onThreads(jobs, count: rules.count - 1) { index in
            progress(entries.withLock { $0.count })
            let rule = rules[index + 1]
            // A broken lock leaves many rules inconclusive, and repeating them would not change the exit code.
            let hasFailed = entries.withLock { $0.values.contains { $0.finding.result == .failed } }
            let entry: Entry
            do { entry = try check(rule, keyFormat: keyFormat, tries: hasFailed ? 1 : Self.tries) } catch {
                entry = Entry(rule: rule, finding: Finding(.inconclusive, "\(error)"))
            }
            entries.withLock { $0[index + 1] = entry }
        }
        return ConformanceReport(check: self, entries: entries.withLock { $0 }.sorted { $0.key < $1.key }.map(\.value))
    }

    private func check(_ rule: Rule, keyFormat: KeyFormat, tries: Int) throws -> Entry {
        guard nodes >= rule.fewestNodes else {
            return Entry(
                rule: rule, finding: Finding(.notApplicable, "this rule needs at least \(rule.fewestNodes) nodes"))
        }
        var entry = Entry(rule: rule, finding: Finding(.inconclusive, "the check was interrupted"))
        var suspicions: [Mistake] = []
        for _ in 0..<tries where entry.finding.result == .inconclusive && !isInterrupted() {
            let run = try LiveRun(setup(rule.script(NodeCount(count: nodes)), keyFormat: keyFormat)).run()
            guard !run.isInterrupted else { break }
            entry = Entry(rule: rule, finding: try Self.judge(run, by: rule), run: run)
            if let mistake = entry.finding.suspicion { suspicions.append(mistake) }
        }
        guard suspicions.count == Self.tries, let mistake = suspicions.last else { return entry }
        return Entry(rule: rule, finding: Finding(.failed, by: mistake), run: entry.run)
    }

    private func setup(_ script: String, keyFormat: KeyFormat) -> LiveRun.Setup {
        var setup = LiveRun.Setup(FaultSchedule(builtIn: script), program: executablePath)
        if adapter != nil { setup.schedule.options.lock = .adapter }
        setup.adapter = adapter
        setup.keyFormat = keyFormat
        setup.endsOnTime = true
        setup.isInterrupted = isInterrupted
        return setup
    }

    static func judge(_ run: LiveResult, by rule: Rule) throws -> Finding {
        guard run.lateness <= longestStall else {
            return Finding(.inconclusive, "this machine stalled for \(Format.measured(run.lateness))")
        }
        let evidence = Evidence(run)
        var finding = Finding(rule.isRequired ? .passed : .survived)
        do {
            if let mistake = try rule.judge(evidence) {
                finding = Finding(rule.isRequired ? .failed : .notSurvived, by: mistake)
            }
        } catch let undecided as Finding {
            finding = undecided
        }
        return finding.result == .failed ? finding : evidence.findingInEveryRule ?? finding
    }

    /// The command line that checks one rule.
    func command(for rule: Rule) -> String {
        "redlock-sim check\(adapter.map { " --client \(Array($0.utf8).shellWord)" } ?? "") --nodes \(nodes) \(rule.name)"
    }
}
