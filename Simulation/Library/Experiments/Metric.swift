/// A kind of failure that a run may show, such as two holders or a stale write. An experiment counts the runs that show
/// each symptom.
struct Symptom: Sendable {
    let column: String
    let title: String
    let isShown: @Sendable (Outcome) -> Bool

    /// Those that a timeline is drawn for. The worst comes first.
    static let all = [bug, overlap, staleWrite, fencedWrite, lostLock, failedRequest, unfinishedOutage]

    static let bug = Symptom(column: "runs_with_bug", title: "a bug") { $0.verdict == .violated }
    static let overlap = Symptom(column: "runs_with_overlap", title: "two holders") {
        !$0.measurements.overlaps.isEmpty
    }
    static let staleWrite = Symptom(column: "runs_with_stale_write", title: "a stale write") {
        $0.measurements.staleWrites > 0
    }
    static let fencedWrite = Symptom(column: "runs_with_fenced_write", title: "a write refused by fencing") {
        $0.measurements.fencedWrites > 0
    }
    static let lostLock = Symptom(column: "runs_with_lost_lock", title: "a lost lock") { $0.measurements.lostLocks > 0 }
    static let unfinishedOutage = Symptom(column: "runs_ending_in_outage", title: "an outage until the end") {
        $0.measurements.outage.isUnfinished
    }
    static let failedRequest = Symptom(column: "runs_with_failed_request", title: "a failed request") {
        $0.measurements.failedRequests > 0
    }
}

/// A quantity of a run. An experiment gives its mean over the runs.
struct Metric: Sendable {
    let column: String
    let title: String
    let unit: String
    var limit = Double.infinity
    /// Nil if the run does not have it.
    let value: @Sendable (Outcome, Load?) -> Double?

    static let availability = shareOfRequests(column: "availability_percent", title: "availability") {
        $0.latencies.count - $0.overdueGrants + $0.declinedRequests + $0.pendingRequests
    }
    /// In a chart, an availability of 99 % looks like one of 99.9 %.
    static let unavailability = Metric(
        column: "unavailability_percent", title: "requests failed or overdue", unit: "%", limit: 100
    ) {
        availability.value($0, $1).map { 100 - $0 }
    }
    static let granted = shareOfRequests(column: "granted_percent", title: "requests granted") { $0.latencies.count }
    static let heldTime = Metric(column: "held_percent", title: "time with a holder", unit: "%", limit: 100) {
        outcome, load in
        load.flatMap { $0.kind == .requests ? nil : 100 * Double(outcome.measurements.heldTime) / Double($0.end) }
    }
    static let outage = Metric(column: "longest_without_grant_s", title: "longest without a grant", unit: "s") {
        outcome, _ in
        Double(outcome.measurements.longestWithoutGrant) / 1e9
    }

    static let all = [
        availability, unavailability, granted, heldTime, outage, latency(percentile: 50), latency(percentile: 99),
        Metric(column: "overlap_s", title: "time with two holders", unit: "s") { outcome, _ in
            Double(outcome.measurements.overlapTime) / 1e9
        },
        count("overlaps") { $0.overlaps.count }, count("stale writes") { $0.staleWrites },
        count("lost locks") { $0.lostLocks }, count("grants") { $0.latencies.count },
        count("failed requests") { $0.failedRequests }, count("declined requests") { $0.declinedRequests },
    ]

    static func latency(percentile: Int) -> Metric {
        Metric(column: "latency_p\(percentile)_ms", title: "time to acquire p\(percentile)", unit: "ms") { outcome, _ in
            outcome.measurements.latency(percentile: percentile).map { Double($0) / 1e6 }
        }
    }

    /// Only a workload with a rate has it. Otherwise clients ask less often the worse things are.
    private static func shareOfRequests(
        column: String, title: String, _ count: @escaping @Sendable (Measurements) -> Int
    ) -> Metric {
        Metric(column: column, title: title, unit: "%", limit: 100) { outcome, load in
            guard outcome.measurements.requests > 0, load?.interval != nil else { return nil }
            return 100 * Double(count(outcome.measurements)) / Double(outcome.measurements.requests)
        }
    }

    private static func count(_ title: String, _ value: @escaping @Sendable (Measurements) -> Int) -> Metric {
        Metric(column: title.replacing(" ", with: "_"), title: title, unit: "per run") { outcome, _ in
            Double(value(outcome.measurements))
        }
    }
}
