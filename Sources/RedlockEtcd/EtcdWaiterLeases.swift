internal import RedlockCore

/// The etcd leases of one connection's queue entries, indexed by their TTL in seconds. All other times are in
/// nanoseconds.
///
/// A write for each renewal would fill etcd's history. The rule: *all entries share a lease, which is kept alive
/// whenever a command needs it for longer. A lease is abandoned once it has an entry that no command has renewed.* So an
/// entry whose removal has failed expires too. The other entries move to the next lease when they are renewed.
struct EtcdWaiterLeases {
    private static let second: Int64 = 1_000_000_000

    private struct Lease {
        let id: Int64
        /// The time before which the lease does not expire.
        var end: Int64
        var isGranted = false
        /// The time at which the grant or keep-alive in flight was sent.
        var askedAt: Int64?
    }

    private var leases: [Int64: Lease] = [:]
    /// The entries that may exist, by key, with the TTL of their lease and the end of their lifetime.
    private var entries: [[UInt8]: (seconds: Int64, end: Int64)] = [:]

    /// Returns the TTL of the lease for an entry. With the default lifetime, one lease serves all entries, and needs a
    /// keep-alive every 1.5 s.
    static func seconds(for entry: WaitQueue.Entry) -> Int64 { max((Int64(entry.milliseconds) + 999) / 1_000, 3) + 1 }

    /// Returns the lease for a command that was queued at `time`; nil if none lasts until a keep-alive can reach it.
    func id(for entry: WaitQueue.Entry, givenAt time: Int64) -> Int64? {
        leases[Self.seconds(for: entry)].flatMap { $0.isGranted && time + Self.second < $0.end ? $0.id : nil }
    }

    /// Returns the request that makes a lease last for this entry's lifetime; nil if it does, or a request is in flight.
    mutating func request(for entry: WaitQueue.Entry, givenAt time: Int64, at now: Int64) -> EtcdQueue.Request? {
        let seconds = Self.seconds(for: entry)
        if let lease = leases[seconds], lease.askedAt != nil || lease.end >= time + Self.lifetime(of: entry) {
            return nil
        }
        let lapsed = entries.filter { $0.value.seconds == seconds && $0.value.end < now }.keys
        for key in lapsed { entries[key] = nil }
        if lapsed.isEmpty, let id = id(for: entry, givenAt: time) {
            leases[seconds]?.askedAt = now
            return .keepAlive(id: id, seconds: seconds)
        }
        var generator = SystemRandomNumberGenerator()
        let id = EtcdLease.makeID(seconds: seconds, using: &generator)
        leases[seconds] = Lease(id: id, end: now, askedAt: now)
        return .grantForWaiters(id: id, seconds: seconds)
    }

    /// The time for which a lease must last. It is long enough for ``id(for:givenAt:)``.
    private static func lifetime(of entry: WaitQueue.Entry) -> Int64 {
        max(Int64(entry.milliseconds) * 1_000_000, 2 * second)
    }

    /// Records the result of a grant or a keep-alive.
    mutating func endRequest(id: Int64, seconds: Int64, isAlive: Bool) {
        guard let lease = leases[seconds], lease.id == id, let start = lease.askedAt else { return }
        leases[seconds] = isAlive ? Lease(id: id, end: start + seconds * Self.second, isGranted: true) : nil
    }

    /// Records what a command that was queued at `time` has done to its entry.
    mutating func record(_ answer: Answer, for place: EtcdPlace, givenAt time: Int64) {
        switch answer {
        case .granted, .tooLow: entries[place.entryKey] = nil
        case _ where place.entry.staysInQueue:
            entries[place.entryKey] = (Self.seconds(for: place.entry), time + Self.lifetime(of: place.entry))
        case .failed: break
        default: entries[place.entryKey] = nil
        }
    }

    mutating func forgetAll() { leases = [:] }
}
