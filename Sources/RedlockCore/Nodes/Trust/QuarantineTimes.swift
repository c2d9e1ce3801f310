/// Who asks for a lock. It decides how long the quarantine is.
package struct Workload: Hashable, Sendable {
    /// Somebody waits for the answer, and the work is usually short.
    package static let request = Workload(isJob: false)
    /// Work that had better be late than run twice.
    package static let job = Workload(isJob: true)
    /// No workload has a longer quarantine.
    static let longestJob = job.outlasting(.forever)

    let isJob: Bool
    /// The TTL of the lost locks that it waits for, if that is above the default TTL; otherwise zero. Every request stores it, hence one byte.
    fileprivate var ttlSeconds: UInt8 = 0

    /// The workload for a new lock with this TTL.
    ///
    /// Other holders of the lock probably have the same TTL. The rule: *a job's quarantine and recovery outlast its own TTL, up to a TTL of
    /// 60 s.* Without that limit, a TTL of an hour would stop jobs for an hour after every restart.
    package func outlasting(_ ttl: Nanoseconds) -> Workload {
        guard isJob, ttl > Settings.defaultTTL else { return self }
        return Workload(isJob: true, ttlSeconds: UInt8(min(ttl, .seconds(60)).secondsRoundedUp))
    }
}

/// The times that one client applies to a node that may have lost locks. See ``DataLossTracker`` for the rule.
package struct QuarantineTimes: Hashable, Sendable {
    /// The quarantine of a server with no sign of earlier use. No attempt lasts longer, and a holder notices a loss within this time.
    package var shortest: Nanoseconds
    package var request: Nanoseconds
    package var job: Nanoseconds
    /// After this time, the leases that a node may have lost are over, and its grants count like those of any other node.
    package var recovery: Nanoseconds
    /// Whether the user has chosen the quarantine. Then only the recovery follows the TTL.
    package var isFixed = false

    /// 36 s are the default TTL, the time for which a deposed primary may go on renewing (``PrimaryCheck``), and the drift.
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
        isFixed = true
    }

    /// The quarantine that outlasts every lease with this TTL: the TTL, 1% for the drift, and 5 s for a deposed primary; in whole seconds.
    package static func needed(toOutlast ttl: Nanoseconds) -> Nanoseconds {
        .seconds((ttl + ttl / 100).secondsRoundedUp + 5)
    }

    /// The times for a workload whose TTL may be above the default.
    package func raised(for workload: Workload) -> QuarantineTimes {
        guard workload.ttlSeconds > 0 else { return self }
        let length = Self.needed(toOutlast: .seconds(Int64(workload.ttlSeconds)))
        var times = self
        times.job = isFixed ? job : max(job, length)
        times.recovery = max(recovery, length)
        return times
    }

    package func length(after cause: DataLossMarker.Cause, for workload: Workload) -> Nanoseconds {
        switch cause {
        case .declaredEmpty: .zero
        case .firstUse: shortest
        case .lostData: workload.isJob ? raised(for: workload).job : request
        case .restored: raised(for: workload).recovery
        }
    }

    /// The time within which a holder must notice a loss and reclaim. Other clients may have the default, whatever this one has.
    package var reaction: Nanoseconds { min(shortest, Self.standard.shortest) }
}
