/// The kind of caller that asks for a lock: a request or a job. The workload determines the length of the quarantine.
package struct Workload: Hashable, Sendable {
    /// An ordinary lock request: a caller is waiting for the result, and the work is usually short.
    package static let request = Workload(isJob: false)
    /// A job: work that should be delayed rather than run twice.
    package static let job = Workload(isJob: true)
    /// A job with an unlimited TTL, which gets the longest possible quarantine.
    static let longestJob = job.outlasting(.forever)

    let isJob: Bool
    /// The job's TTL in seconds, capped at 60. Zero for an ordinary request, or if the TTL does not exceed the default.
    /// The type is small because every request stores this value.
    fileprivate var ttlSeconds: UInt8 = 0

    /// Returns this workload, adjusted for a lock with this TTL.
    ///
    /// The quarantine should outlast any lease that a node has lost. Such a lease probably had the same TTL as this
    /// job. The rule: *quarantine and recovery outlast the job's TTL, up to a TTL of 60 s.* Without that limit, a TTL
    /// of an hour would stop jobs for an hour after every restart.
    package func outlasting(_ ttl: Nanoseconds) -> Workload {
        guard isJob, ttl > Settings.defaultTTL else { return self }
        return Workload(isJob: true, ttlSeconds: UInt8(min(ttl, .seconds(60)).secondsRoundedUp))
    }
}

/// The quarantine and recovery times that this client applies to a node that may have lost locks. See
/// ``DataLossTracker`` for the rule.
package struct QuarantineTimes: Hashable, Sendable {
    /// The shortest quarantine, which applies to a server that shows no sign of earlier use. An attempt must finish
    /// within this time, and a holder must notice a data loss within this time.
    package var shortest: Nanoseconds
    package var request: Nanoseconds
    package var job: Nanoseconds
    /// The length of the recovery after a data loss. After this time, every lease that the node may have lost has
    /// expired, so the node's grants count like those of any other node.
    package var recovery: Nanoseconds
    /// Whether the user has set the quarantine explicitly. If so, a long TTL lengthens only the recovery.
    package var isFixed = false

    /// The default times. The 36 s cover the default TTL (30 s), clock drift (1 s), and 5 s in which an old primary may
    /// still accept renewals after a failover (``PrimaryCheck``).
    package static let standard = QuarantineTimes(short: .seconds(3), long: .seconds(36))

    package init(short: Nanoseconds, long: Nanoseconds) {
        shortest = short
        request = short
        job = long
        recovery = long
    }

    /// Uses the same quarantine length for all workloads and servers.
    package init(all length: Nanoseconds) {
        self.init(short: length, long: length)
        recovery = max(length, Self.standard.recovery)
        isFixed = true
    }

    /// The quarantine that outlasts every lease with this TTL, rounded up to whole seconds. It adds 1% for clock drift,
    /// and 5 s in which an old primary may keep renewing after a failover.
    package static func needed(toOutlast ttl: Nanoseconds) -> Nanoseconds {
        .seconds((ttl + ttl / 100).secondsRoundedUp + 5)
    }

    /// Returns these times, lengthened if the workload's TTL is above the default.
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

    /// Returns the end of a quarantine for another workload.
    package func end(of quarantine: Quarantine, for workload: Workload) -> Instant {
        let cause: DataLossMarker.Cause = if case .dataLoss(let cause) = quarantine.reason { cause } else { .lostData }
        return quarantine.since + length(after: cause, for: workload)
    }

    /// The time within which a holder must notice a data loss and reclaim its key. It is at most 3 s, because other
    /// clients may use the default quarantine, which can end that soon.
    package var reaction: Nanoseconds { min(shortest, Self.standard.shortest) }
}
