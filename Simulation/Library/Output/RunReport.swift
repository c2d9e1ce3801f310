import RedlockCommandSupport
package import RedlockJSON

/// The report on one simulated or live run. The report states first what happened, and then whether a bug or a broken
/// assumption caused it.
package struct RunReport: Sendable {
    /// The most skipped steps that a report names.
    private static let skippedStepLimit = 5

    package let schedule: FaultSchedule
    package let outcome: Outcome
    package let trace: [TraceRecord]
    /// Whether the trace is only a part of a long run.
    var isTraceCut = false
    /// The command line that repeats the run.
    let command: String

    package init(_ schedule: FaultSchedule, outcome: Outcome, trace: [TraceRecord], command: String) {
        self.schedule = schedule
        self.outcome = outcome
        self.trace = trace
        self.command = command
    }

    private var measured: Measurements { outcome.measurements }

    /// What went wrong, the worst first, as a title.
    package var headline: String {
        let waits = schedule.options.load.map { $0.wait > 0 } == true
        let findings = [
            (!measured.overlaps.isEmpty, "two clients held the lock for \(Format.measured(measured.overlapTime))"),
            (measured.staleWrites > 0, "the resource accepted \(Format.count(measured.staleWrites, "stale write"))"),
            (measured.fencedWrites > 0, "the resource refused \(Format.count(measured.fencedWrites, "late write"))"),
            (
                measured.lostLocks > 0,
                "a \(holder) lost the lock\(measured.lostLocks > 1 ? " \(measured.lostLocks) times" : "")"
            ),
            (measured.failedRequests > 0, "\(Format.count(measured.failedRequests, "request")) failed"),
            (measured.longestWithoutGrant >= Format.second, "no lock was granted for \(outage)"),
            (
                waits && measured.declinedRequests > 0,
                "\(Format.count(measured.declinedRequests, "request")) timed out behind a holder"
            ),
            (
                !waits && measured.unansweredRequests > schedule.options.clients && schedule.options.load != nil,
                "\(measured.unansweredRequests) requests were still pending when the run ended"
            ),
            (measured.requests == 0, "no client made a request"),
        ].filter(\.0).map(\.1)
        let hasSurvived = holder != "holder" && measured.lostLocks == 0 && !measured.latencies.isEmpty
        let parts =
            (findings.isEmpty ? ["no second holder, no lost lock and no failed request"] : findings)
            + (hasSurvived ? ["the \(holder) survived"] : [])
        return parts.joined(separator: "; ").capitalizedFirst
    }

    private var outage: String {
        Format.measured(measured.longestWithoutGrant) + (measured.outage.isUnfinished ? ", until the run ended" : "")
    }

    private var holder: String {
        schedule.options.load.flatMap { [.job: "job", .leader: "leader"][$0.kind] } ?? "holder"
    }

    /// The measurements, as rows of a name and a value.
    var table: [[String]] {
        func note(_ text: String, if count: Int) -> String { count > 0 ? " (\(text))" : "" }
        let latencies = [("median", 50), ("p99", 99), ("longest", 100)].compactMap { name, percentile in
            measured.latency(percentile: percentile).map { "\(name) \(Format.measured($0))" }
        }
        return [
            [
                "two holders",
                Format.count(measured.overlaps.count, "time")
                    + note("\(Format.measured(measured.overlapTime)) in all", if: measured.overlaps.count),
            ],
            [
                "stale writes",
                "\(measured.staleWrites)" + note("fencing refused \(measured.fencedWrites)", if: measured.fencedWrites),
            ],
            ["\(holder)s stopped", "\(measured.lostLocks) of \(Format.grouped(measured.latencies.count))"],
            ["requests failed", "\(Format.grouped(measured.failedRequests)) of \(Format.grouped(measured.requests))"],
            [
                "other requests",
                "\(Format.grouped(measured.latencies.count)) granted, \(Format.grouped(measured.declinedRequests)) found the lock "
                    + "taken, \(Format.grouped(measured.unansweredRequests)) left waiting",
            ],
            ["longest without a grant", outage],
            ["time to acquire", latencies.isEmpty ? "no grant" : latencies.joined(separator: ", ")],
        ]
    }

    /// The first loss, the worst violation and the skipped steps, as sentences.
    var incidents: [String] {
        let loss = outcome.firstLoss.map { ($0.at, "\(client: $0.client) lost its lock: \($0.text)") }
        let events = [loss, outcome.headline.map { ($0.at, $0.message) }].compactMap { $0 }.sorted { $0.0 < $1.0 }
        let causes = [smallQuorum, outcome.headline?.excuse?.evidence].compactMap { $0 }.map { "Cause: \($0)." }
        return events.map { "At \(Format.seconds($0)), \($1)." } + causes + skippedSteps
    }

    private var smallQuorum: String? {
        guard !measured.overlaps.isEmpty, let quorum = schedule.options.textbook.quorum,
            quorum < schedule.options.quorum
        else { return nil }
        return "two quorums of \(quorum) out of \(schedule.options.nodes) nodes need not share a node"
    }

    private var skippedSteps: [String] {
        let shown = outcome.skippedSteps.prefix(Self.skippedStepLimit).map {
            "At \(Format.seconds($0.at)), \(client: $0.client) \($0.text)."
        }
        return shown
            + (shown.count < outcome.skippedSteps.count
                ? ["In all, \(outcome.skippedSteps.count) steps were skipped."] : [])
    }

    /// A bug, or outside the guarantee, and why.
    package var verdict: String {
        guard schedule.options.lock == .library else {
            return outcome.verdict == .held
                ? "Safe in this run: no second holder, and no stale write."
                : "Not safe in this run: there was a second holder or a stale write."
        }
        guard let violation = outcome.headline else {
            return "Within the guarantee: the lock never had a second holder."
        }
        guard let excuse = violation.excuse else {
            return
                "A bug: the check \(violation.oracle.rawValue) failed, although all assumptions of the guarantee held."
        }
        return "Outside the guarantee: \(excuse.assumption.breachDescription)"
    }

    /// The lines between the headline and the verdict.
    package var details: [String] {
        Columns.aligned(table, left: 2).map { "  " + $0 } + [""] + incidents.flatMap { Page.wrapped($0) }
    }

    package var json: JSON {
        func time(_ nanoseconds: Int64) -> JSON { .number(nanoseconds / 1_000) }
        let violations = outcome.violations.map { violation in
            JSON.record([
                "oracle": .string(violation.oracle.rawValue), "at_us": time(violation.at),
                "message": .string(violation.message),
                "broken_assumption": violation.excuse.map { .string($0.assumption.rawValue) },
                "evidence": violation.excuse.map { .string($0.evidence) },
            ])
        }
        return .record([
            "schema": "redlock-sim/run", "version": 2, "command": .string(command),
            "overlaps": JSON(measured.overlaps.count), "overlap_us": time(measured.overlapTime),
            "stale_writes": JSON(measured.staleWrites), "lost_locks": JSON(measured.lostLocks),
            "requests": JSON(measured.requests), "grants": JSON(outcome.grants),
            "failed_requests": JSON(measured.failedRequests),
            "declined_requests": JSON(measured.declinedRequests),
            "unanswered_requests": JSON(measured.unansweredRequests), "skipped_steps": JSON(outcome.skippedSteps.count),
            "longest_without_grant_us": time(measured.longestWithoutGrant),
            "latency_p50_us": measured.latency(percentile: 50).map(time),
            "latency_p99_us": measured.latency(percentile: 99).map(time),
            "verdict": .string(outcome.verdict.rawValue), "violations": .array(violations),
            "grants_per_client": .array(outcome.grantsPerClient.map { JSON($0) }), "attempts": JSON(outcome.attempts),
            "renewals": JSON(outcome.extensions), "events": JSON(outcome.events), "duration_us": time(outcome.duration),
            "least_margin": outcome.leastMargin.map { JSON($0) }, "hash": .string(String(outcome.hash, radix: 16)),
        ])
    }
}
