internal import RedlockCore

/// Keeps a log short during an outage.
///
/// An outage fails every request, renewal and release, and a line for each would bury the cause. The rule: *a failed
/// operation begins an incident, in which only the first failure with each cause keeps its severity; the others become
/// `debug`. The incident is over once the same operation has succeeded, and has not failed for a quiet period.* No
/// event is dropped, so metrics still see every failure.
///
/// Each operation has an incident of its own, because a server that is out of memory still renews locks.
struct Incidents {
    /// The time without a failure after which an incident can end.
    ///
    /// Without this delay, nodes that fail only some requests would begin and end an incident many times a second.
    static let quietPeriod = Nanoseconds.seconds(5)
    /// The time after which a failure is reported again while its incident lasts.
    static let reminderInterval = Nanoseconds.seconds(300)
    /// The maximum number of causes that one incident reports, because a server may invent any number of errors.
    static let causesPerIncident = 16

    fileprivate enum Operation: String {
        case requests, renewals, releases
    }

    /// The error's code, and the first word of each node's error reply, such as `OOM`.
    private struct Cause: Hashable {
        let code: RedlockError.Code?
        let replies: Set<Substring>

        init(_ event: Redlock.Event) {
            code = event.code
            replies = Set(event.votes.filter { $0.kind == .errorReply }.compactMap { $0.detail?.prefix { $0 != " " } })
        }
    }

    private struct Incident {
        var failures = 0
        var lastFailure = Instant.distantPast
        /// Whether the operation has succeeded since its last failure.
        var hasSucceeded = false
        var reportedAt: [Cause: Instant] = [:]

        func isOver(at now: Instant) -> Bool { hasSucceeded && lastFailure + quietPeriod <= now }

        /// Counts a failure, and returns whether to report it.
        mutating func recordFailure(_ cause: Cause, at now: Instant) -> Bool {
            // The previous incident ended while the client was idle. The next `recovered` also counts its failures.
            if isOver(at: now) { reportedAt = [:] }
            failures += 1
            lastFailure = now
            hasSucceeded = false
            reportedAt = reportedAt.filter { now < $0.value + reminderInterval }
            guard reportedAt[cause] == nil, reportedAt.count < causesPerIncident else { return false }
            reportedAt[cause] = now
            return true
        }
    }

    private var open: [Operation: Incident] = [:]

    /// Records an event, and lowers its severity if it repeats a failure. Returns the event `recovered` if this event
    /// ends an incident.
    mutating func record(_ event: inout Redlock.Event, at time: @autoclosure () -> Instant) -> Redlock.Event? {
        guard let operation = event.operation, !open.isEmpty || event.severity >= .warning else { return nil }
        let now = time()
        guard event.severity < .warning else {
            if !open[operation, default: Incident()].recordFailure(Cause(event), at: now) { event.severity = .debug }
            return nil
        }
        open[operation]?.hasSucceeded = true
        guard let incident = open[operation], incident.isOver(at: now) else { return nil }
        open[operation] = nil
        var end = Redlock.Event(kind: .recovered)
        end.reason = "\(operation.rawValue) succeed again; \(incident.failures) had failed"
        return end
    }
}

extension Redlock.Event {
    /// The operation whose success or failure this event reports; nil if the event says nothing about the nodes.
    fileprivate var operation: Incidents.Operation? {
        switch kind {
        case .acquired: .requests
        case .refused where severity == .error: .requests
        // Contention counts as a success, because the nodes have answered.
        case .refused, .retry: code == .heldByAnother && attempt != nil ? .requests : nil
        case .renewed, .renewalFailed: .renewals
        case .released, .releaseFailed: .releases
        default: nil
        }
    }
}
