/// The etcd leases of one connection, indexed by the TTL of their keys in seconds. All other times are in nanoseconds.
struct EtcdLeases {
    private struct Lease {
        var context: EtcdCommandPlan.Context
        /// Only commands that were queued before this time, in nanoseconds, may use the etcd lease.
        let end: Int64
    }

    private var granted: [Int64: Lease] = [:]
    private var asked: [Int64: Lease] = [:]
    /// The highest revision that the cluster has reported.
    private var revision: Int64

    init(revision: Int64) {
        self.revision = revision
    }

    /// The number of etcd lease grants in flight.
    var askedCount: Int { asked.count }

    func isAsked(_ seconds: Int64) -> Bool { asked[seconds] != nil }

    /// Returns the etcd lease for a command that was queued at `time`; nil if no granted lease is recent enough.
    ///
    /// The lease's age is measured at `time`, not now, so a command can use a lease that etcd was slow to grant. That
    /// is safe, because a key's TTL counts from when the command was queued.
    func context(for seconds: Int64, givenAt time: Int64) -> EtcdCommandPlan.Context? {
        granted[seconds].flatMap { time < $0.end ? $0.context : nil }
    }

    /// Records that a new etcd lease is being requested, and returns the ID for that lease.
    mutating func ask(_ seconds: Int64, at now: Int64) -> Int64 {
        var generator = SystemRandomNumberGenerator()
        let id = EtcdLease.makeID(seconds: seconds, using: &generator)
        asked[seconds] = Lease(
            context: EtcdCommandPlan.Context(lease: id, revision: revision),
            end: now + EtcdLease.sharing * 1_000_000_000)
        return id
    }

    mutating func endGrant(_ seconds: Int64, isGranted: Bool, date: Int64? = nil) {
        guard var lease = asked.removeValue(forKey: seconds), isGranted else { return }
        lease.context.date = date
        granted[seconds] = lease
    }

    /// Records the cluster's latest revision, and copies it to the etcd leases that new commands may still use (see
    /// ``EtcdLease/sharing``).
    ///
    /// A renewal may move a key to an etcd lease only if the key has not changed since that lease's revision. Older
    /// leases are not updated, because a new key could then move to one of them and expire too early.
    mutating func observe(revision: Int64, at now: Int64) {
        self.revision = max(self.revision, revision)
        for (seconds, lease) in granted where now < lease.end { granted[seconds]?.context.revision = self.revision }
        for (seconds, lease) in asked where now < lease.end { asked[seconds]?.context.revision = self.revision }
    }

    /// Discards the etcd leases that are too old for commands queued at `time` or later.
    mutating func forget(endingBy time: Int64) { granted = granted.filter { time < $0.value.end } }
}
