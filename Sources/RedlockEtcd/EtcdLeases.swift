/// The leases of one link, by the TTL of their keys in seconds. Times are in nanoseconds.
struct EtcdLeases {
    private struct Lease {
        var context: EtcdCommandPlan.Context
        /// It serves the commands that were given before this time.
        let end: Int64
    }

    private var granted: [Int64: Lease] = [:]
    private var asked: [Int64: Lease] = [:]
    /// The highest revision that the cluster has reported.
    private var revision: Int64

    init(revision: Int64) {
        self.revision = revision
    }

    /// The number of grants that are under way.
    var askedCount: Int { asked.count }

    func isAsked(_ seconds: Int64) -> Bool { asked[seconds] != nil }

    /// The lease for a command that was given at this time; nil if there is none.
    ///
    /// A key only has to last its TTL from then. So a lease does not become too old for a command that waits, however long its grant takes.
    func context(for seconds: Int64, givenAt time: Int64) -> EtcdCommandPlan.Context? {
        granted[seconds].flatMap { time < $0.end ? $0.context : nil }
    }

    /// Returns the ID for a new lease.
    mutating func ask(_ seconds: Int64, at now: Int64) -> Int64 {
        var generator = SystemRandomNumberGenerator()
        let id = EtcdLease.makeID(seconds: seconds, using: &generator)
        asked[seconds] = Lease(
            context: EtcdCommandPlan.Context(lease: id, revision: revision),
            end: now + EtcdLease.sharing * 1_000_000_000)
        return id
    }

    mutating func endGrant(_ seconds: Int64, isGranted: Bool) {
        if let lease = asked.removeValue(forKey: seconds), isGranted { granted[seconds] = lease }
    }

    /// Notes a revision of the cluster. A lease that has reached its end keeps its old one: later changes may come from later commands,
    /// whose keys must last longer than it does.
    mutating func observe(revision: Int64, at now: Int64) {
        self.revision = max(self.revision, revision)
        for (seconds, lease) in granted where now < lease.end { granted[seconds]?.context.revision = self.revision }
        for (seconds, lease) in asked where now < lease.end { asked[seconds]?.context.revision = self.revision }
    }

    /// Forgets the leases that serve no command from this time on.
    mutating func forget(endingBy time: Int64) { granted = granted.filter { time < $0.value.end } }
}
