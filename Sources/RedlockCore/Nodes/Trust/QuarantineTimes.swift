/// Who asks for a lock. It decides how long the quarantine is.
package enum Workload: Hashable, Sendable {
    /// Somebody waits for the answer, and the work is usually short.
    case request
    /// Work that had better be late than run twice.
    case job
}

/// The times that one client applies to a node that may have lost locks. See ``NodeMemory`` for the rule.
package struct QuarantineTimes: Hashable, Sendable {
    /// The quarantine of a server with no sign of earlier use. No attempt lasts longer, and a holder notices a loss within this time.
    package var shortest: Nanoseconds
    package var request: Nanoseconds
    package var job: Nanoseconds
    /// After this time, the leases that a node may have lost are over, and its grants count like those of any other node.
    package var recovery: Nanoseconds

    /// 36 s are the default TTL, the time for which a deposed primary may go on renewing (``Confirmation``), and the drift.
    package static let standard = QuarantineTimes(short: .seconds(3), long: .seconds(36))

    package init(short: Nanoseconds, long: Nanoseconds) {
        shortest = short
        request = short
        job = long
        recovery = long
    }

    /// One quarantine for all workloads and servers.
    package init(all length: Nanoseconds) {
        self.init(short: length, long: length)
        recovery = max(length, Self.standard.recovery)
    }

    package func length(after cause: NodeRecord.Cause, for workload: Workload) -> Nanoseconds {
        switch cause {
        case .declaredEmpty: .zero
        case .firstUse: shortest
        case .lostData: workload == .job ? job : request
        case .restored: recovery
        }
    }

    /// The time within which a holder must notice a loss and reclaim. Other clients may have the default, whatever this one has.
    package var reaction: Nanoseconds { min(shortest, Self.standard.shortest) }
}
