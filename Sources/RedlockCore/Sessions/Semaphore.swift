/// On how many of the nodes that refused an attempt each permit of a semaphore is free.
///
/// If each node counted its holders and any quorum would do, there could be more holders than permits. So a permit is an exclusive
/// lock over a quorum, and an attempt asks for one. The rule: *a request passes waiters for the same semaphore while there is a free
/// permit for each, and asks next for a permit that most nodes have called free.*
struct FreePermits: Sendable {
    /// For each permit, the number of nodes that report it free. Empty before the first report.
    private var counts: [UInt8] = []
    /// The permits that the previous attempts found held on a quorum. A minority may still report them free, which is ignored.
    var held: [UInt16] = []

    /// Counts the report of one node, which says for each permit whether it is free.
    mutating func add(_ isFree: [Bool]) {
        if counts.isEmpty { counts = Array(repeating: 0, count: isFree.count) }
        for permit in isFree.indices where isFree[permit] && !held.contains(UInt16(permit)) { counts[permit] += 1 }
    }

    /// Whether a permit may be free on a quorum, given the number of nodes that have not refused.
    func mayHaveQuorum(_ quorum: Quorum, unknown: Int) -> Bool {
        counts.contains { $0 > 0 && Int($0) + unknown >= quorum.least }
    }

    /// The permits that are free on most nodes; all permits if nothing is known.
    func best(of count: UInt16) -> [UInt16] {
        let most = counts.max() ?? 0
        return (0..<count).filter { most == 0 || counts[Int($0)] == most }
    }
}

/// The permits that the requests of this process hold or are asking for, so that they do not compete for the same one.
struct LocalPermits: Sendable {
    /// By the key of the semaphore, and by the index of the request. For look-up only.
    private var inUse: [[UInt8]: Set<UInt16>] = [:]
    private var ofSession: [Int: (key: [UInt8], permit: UInt16)] = [:]
    /// A worker that asks again finds this permit free at its first try.
    private var lastReleased: (key: [UInt8], permit: UInt16)?

    /// Chooses a permit that no other request here uses, or else any candidate.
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

    /// Call it when an attempt has failed, or the request is over.
    mutating func giveBack(_ index: Int) {
        guard let (key, permit) = ofSession.removeValue(forKey: index) else { return }
        inUse[key]?.remove(permit)
        if inUse[key]?.isEmpty == true { inUse[key] = nil }
    }

    mutating func recordRelease(of request: AcquireRequest) {
        if case .permit(let permit, _) = request.mode { lastReleased = (request.key, permit) }
    }
}
