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

    /// One of the permits that are free on most nodes; any permit if nothing is known.
    func choose(of count: UInt16, random: UInt64) -> UInt16 {
        let most = counts.max() ?? 0
        let choice = most > 0 ? counts.indices.filter { counts[$0] == most } : Array(0..<Int(count))
        return UInt16(choice[Int(random % UInt64(choice.count))])
    }
}

/// The permit that this process released last. A worker that asks again finds it free at its first try.
struct ReleasedPermit: Sendable {
    private var last: (key: [UInt8], mode: Mode)?

    mutating func remember(_ request: AcquireRequest) {
        if case .permit = request.mode { last = (request.key, request.mode) }
    }

    /// Returns it once, if it is a permit of this semaphore.
    mutating func take(for key: [UInt8], of count: UInt16) -> UInt16? {
        guard case .permit(let permit, of: count)? = last?.mode, last?.key == key else { return nil }
        last = nil
        return permit
    }
}
