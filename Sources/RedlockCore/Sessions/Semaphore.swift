/// Tracks which permits of a semaphore are free, according to the nodes that refused an attempt.
///
/// If each node only counted its holders, different quorums could admit more holders than there are permits. So each
/// permit is a separate exclusive lock, and an attempt asks for one specific permit.
///
/// The rule: *the next attempt asks for a permit with the highest number of "free" reports. A request may overtake
/// earlier waiters only if a free permit remains for each of them.*
struct FreePermits: Sendable {
    /// For each permit, the number of nodes that report it free. Empty before the first report.
    private var counts: [UInt8] = []
    /// The permits that were taken on a quorum in earlier attempts. They are never counted as free.
    var held: [UInt16] = []

    /// Adds one node's report, which has a flag for each permit: true if the permit is free.
    mutating func add(_ isFree: [Bool]) {
        if counts.isEmpty { counts = Array(repeating: 0, count: isFree.count) }
        for permit in isFree.indices where isFree[permit] && !held.contains(UInt16(permit)) { counts[permit] += 1 }
    }

    /// Whether some permit may be free on a quorum. `unknown` is the number of nodes that have not refused.
    func mayHaveQuorum(_ quorum: Quorum, unknown: Int) -> Bool {
        counts.contains { $0 > 0 && Int($0) + unknown >= quorum.least }
    }

    /// Returns the permits that are free on the largest number of nodes. Permits in ``held`` never count as free.
    /// Returns all `count` permits if none counts as free.
    func best(of count: UInt16) -> [UInt16] {
        let most = counts.max() ?? 0
        return (0..<count).filter { most == 0 || counts[Int($0)] == most }
    }
}

/// The permits that this process holds or is acquiring. Tracked so that two local requests do not compete for the same
/// permit.
struct LocalPermits: Sendable {
    /// The permits in use, by semaphore key. `ofSession` has the same permits by session index. Never iterate over
    /// these dictionaries, because their order differs between runs.
    private var inUse: [[UInt8]: Set<UInt16>] = [:]
    private var ofSession: [Int: (key: [UInt8], permit: UInt16)] = [:]
    /// The permit released most recently. A worker that acquires again prefers this permit, which is probably still
    /// free.
    private var lastReleased: (key: [UInt8], permit: UInt16)?

    /// Chooses a candidate permit that no other session of this process uses, or a random candidate if all are in use.
    mutating func choose(among candidates: [UInt16], of key: [UInt8], for index: Int, random: UInt64) -> UInt16 {
        let used = inUse[key] ?? []
        let unused = candidates.filter { !used.contains($0) }
        guard !unused.isEmpty else { return candidates[Int(random % UInt64(candidates.count))] }
        let released = lastReleased?.key == key ? lastReleased.take()?.permit : nil
        let permit = unused.first { $0 == released } ?? unused[Int(random % UInt64(unused.count))]
        inUse[key, default: []].insert(permit)
        ofSession[index] = (key, permit)
        return permit
    }

    /// Marks a session's permit as unused. Call this when an attempt has failed or the session has ended.
    mutating func giveBack(_ index: Int) {
        guard let (key, permit) = ofSession.removeValue(forKey: index) else { return }
        inUse[key]?.remove(permit)
        if inUse[key]?.isEmpty == true { inUse[key] = nil }
    }

    mutating func recordRelease(of request: AcquireRequest) {
        if case .permit(let permit, _) = request.mode { lastReleased = (request.key, permit) }
    }
}
