internal import RedlockCore

/// Keeps a log short during an outage.
///
/// An outage fails every request, renewal and release, and a line for each would bury the cause. The rule: *the first
/// failure of an operation begins an incident and keeps its severity; its repetitions become `debug`. The incident is
/// over once the same operation has succeeded, and has not failed for a quiet period.* No event is dropped, so metrics
/// still see every failure.
///
/// Each operation has an incident of its own, because a server that is out of memory still renews locks.
struct Incidents {
    /// Without this delay, nodes that fail only some requests would begin and end an incident many times a second.
    static let quietPeriod = Nanoseconds.seconds(5)
    /// The time after which a failure is reported again while its incident lasts.
    static let reminderInterval = Nanoseconds.seconds(300)

    fileprivate enum Operation: String {
        case requests, renewals, releases
    }

    private struct Incident {
        var failures = 0
        var lastFailure = Instant.distantPast
        /// Whether the operation has succeeded since its last failure.
        var hasSucceeded = false
        var reportedAt: [RedlockError.Code?: Instant] = [:]

        func isOver(at now: Instant) -> Bool { hasSucceeded && lastFailure + quietPeriod <= now }

        /// Counts a failure, and returns whether to report it.
        mutating func recordFailure(_ code: RedlockError.Code?, at now: Instant) -> Bool {
            if isOver(at: now) { self = Incident() }
            failures += 1
            lastFailure = now
            hasSucceeded = false
            guard reportedAt[code, default: .distantPast] + reminderInterval <= now else { return false }
            reportedAt[code] = now
            return true
        }
    }

    private var open: [Operation: Incident] = [:]

    /// Records an event, and lowers its severity if it repeats a failure. Returns the event `recovered` if this event
    /// ends an incident.
    mutating func record(_ event: inout Redlock.Event, at now: Instant) -> Redlock.Event? {
        guard let operation = event.operation else { return nil }
        guard event.severity < .warning else {
            if !open[operation, default: Incident()].recordFailure(event.code, at: now) { event.severity = .debug }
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
        // It is a success if the nodes have answered that the lock is held.
        case .refused, .retry: severity == .error || code == .heldByAnother && attempt != nil ? .requests : nil
        case .renewed, .renewalFailed: .renewals
        case .released, .releaseFailed: .releases
        default: nil
        }
    }
}
