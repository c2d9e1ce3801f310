internal import RedlockCore

/// Keeps a log short during an outage.
///
/// An outage fails every request, renewal and release, and a line for each would bury the cause. The rule: *the first
/// failure of each kind keeps its severity, and its repetitions become `debug`. The first success after a quiet period
/// ends the incident, with one event that counts the failures.* No event is dropped, so metrics still see every failure.
struct Incident {
    /// The time without a failure after which a success ends the incident. Without this delay, nodes that fail only
    /// some requests would begin and end an incident many times a second.
    static let quietPeriod = Nanoseconds.seconds(5)
    /// The time after which a kind of failure is reported again while the incident lasts.
    static let reminderInterval = Nanoseconds.seconds(300)

    private struct Cause: Hashable {
        let kind: Redlock.Event.Kind
        let code: RedlockError.Code?
    }

    private static let operations: KeyValuePairs<Redlock.Event.Kind, String> = [
        .refused: "requests", .renewalFailed: "renewals", .releaseFailed: "releases",
    ]

    /// The times of the first and the last failure; nil if there is no incident.
    private var failures: (first: Instant, last: Instant)?
    private var counts: [Redlock.Event.Kind: Int] = [:]
    private var reportedAt: [Cause: Instant] = [:]

    /// Records an event, and lowers its severity if it repeats a failure. Returns the event `recovered` if this event
    /// ends the incident.
    mutating func record(_ event: inout Redlock.Event, at now: Instant) -> Redlock.Event? {
        if event.severity >= .warning, Self.operations.contains(where: { $0.key == event.kind }) {
            recordFailure(&event, at: now)
        }
        guard let failures, now - failures.last >= Self.quietPeriod, event.showsQuorum else { return nil }
        let totals = Self.operations.compactMap { kind, name in counts[kind].map { "\(name) \($0)" } }
        var end = Redlock.Event(kind: .recovered)
        end.reason =
            "failures within \((failures.last - failures.first).secondsRoundedUp) s: \(totals.joined(separator: ", "))"
        self = Incident()
        return end
    }

    private mutating func recordFailure(_ event: inout Redlock.Event, at now: Instant) {
        failures = (failures?.first ?? now, now)
        counts[event.kind, default: 0] += 1
        let cause = Cause(kind: event.kind, code: event.code)
        if let last = reportedAt[cause], now - last < Self.reminderInterval {
            event.severity = .debug
        } else {
            reportedAt[cause] = now
        }
    }
}

extension Redlock.Event {
    /// Whether a quorum of nodes has just answered.
    fileprivate var showsQuorum: Bool {
        kind == .acquired || kind == .renewed || code == .heldByAnother && attempt != nil
    }
}
