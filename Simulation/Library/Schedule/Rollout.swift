import RedlockCore

/// A change of the node list while the clients run, in two stages: from the old list to both lists, and from both lists
/// to only the new list.
///
/// Each client process is restarted at its own time for each stage, with the lists of that stage. The contract: no
/// client uses only the new list until one TTL after the last client has switched to both lists.
package struct Rollout: Hashable, Sendable {
    /// A mistake of the people who roll the list out.
    enum Mistake: Sendable {
        /// Clients go from the old list to the new one at once.
        case leavesOutBoth
        /// The first client is a step behind the others.
        case leavesOneBehind
    }

    package var old: [Int]
    package var new: [Int]
    /// When each client gets both lists, and when it gets the new one alone, in nanoseconds.
    package var bothAt: [Int64]
    package var newAt: [Int64]

    /// The lists of a client's process that starts at this time.
    func lists(of client: Int, at time: Int64, mistake: Mistake? = nil) -> [[Int]] {
        var stage = time < bothAt[client] ? 0 : time < newAt[client] ? 1 : 2
        switch mistake {
        case .leavesOutBoth: if stage == 1 { stage = 2 }
        case .leavesOneBehind: if client == 0 { stage = max(stage - 1, 0) }
        case nil: break
        }
        return stage == 0 ? [old] : stage == 1 ? [old, new] : [new]
    }
}

extension SimulationOptions {
    /// The lists of nodes of a client's process that starts at this time: one, or the old and the new one.
    func lists(of client: Int, at time: Int64, mistake: Rollout.Mistake? = nil) -> [[Int]] {
        rollout?.lists(of: client, at: time, mistake: mistake) ?? [
            client < views.count ? views[client] : Array(0..<nodes)
        ]
    }

    /// The lists of nodes that clients have at any time of the run.
    var allLists: [NodeSet] {
        (rollout.map { [$0.old, $0.new] } ?? [Array(0..<nodes)]).map { NodeSet($0) }
    }

    /// Draws a change of the list: some nodes stay, some leave, and some are added.
    mutating func drawRollout(_ seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .options, index: 4)
        var new = (0..<nodes).filter { _ in random.chance(perMille: 500) }
        let added = Int(random.within(new.isEmpty ? 1...3 : 0...3))
        new += nodes..<(nodes + added)
        let old = Array(0..<nodes)
        nodes += added
        rollOut(from: old, to: new, using: &random)
    }

    mutating func rollOut(from old: [Int], to new: [Int], using random: inout Randomness) {
        func time(after start: Int64) -> Int64 { (start + random.below(ttl)) / 1_000 * 1_000 }
        let bothAt = (0..<clients).map { _ in time(after: ttl) }
        let newAt = (0..<clients).map { _ in time(after: bothAt.max()! + ttl) }
        rollout = Rollout(old: old, new: new, bothAt: bothAt, newAt: newAt)
        keepRollout()
    }

    /// Keeps the contract of a change of the list, whatever the TTL is now.
    mutating func keepRollout() {
        guard let rollout else { return }
        let early = rollout.bothAt.max()! + ttl + ttl / 10 - rollout.newAt.min()!
        if early > 0 { self.rollout!.newAt = rollout.newAt.map { ($0 + early) / 1_000 * 1_000 + 1_000 } }
        // The new nodes do not know the fencing counters of locks that nobody acquires while clients have both lists.
        // The order of their tokens rests on the clients' clocks.
        wallSkew = min(wallSkew, ttl / 4 / 1_000 * 1_000)
    }
}

extension NodeSet {
    init(_ nodes: some Sequence<Int>) {
        self.init()
        for node in nodes { insert(node) }
    }
}

extension FaultSchedule {
    /// Changes the list of nodes in a run without other faults. The lists share one node, or none.
    mutating func changeNodes() {
        var random = Randomness(seed: seed, purpose: .test)
        faults = []
        options.nodes = 5
        options.views = []
        options.nodeRates = []
        options.clients = max(options.clients, 3)
        options.clientRates = []
        options.cancelled = 0
        options.think = options.ttl / 8 + 1
        options.hold = options.ttl * 3
        options.autoRenewing = 1_000
        options.rollOut(from: [0, 1, 2], to: seed % 2 == 0 ? [2, 3, 4] : [3, 4], using: &random)
        // The first client is the last one to get the new list.
        let last = options.rollout!.newAt.max()! + options.ttl * 2
        options.rollout!.newAt[0] = last
        healAt = max(healAt, last + options.ttl)
        endAt = healAt + options.livenessBound
    }
}
