import RedlockCore
internal import RedlockNodeModel

// Simulates a node that has reached `maxmemory`: the node evicts keys or rejects writes.

extension Cluster {
    /// Puts a shortage of memory in force. The node evicts at once, if it runs.
    mutating func limitMemory(
        _ node: Int, shortage: (policy: Fault.EvictionPolicy, perMille: Int64), timeline: inout Timeline
    ) {
        nodes[node].shortages.append(shortage)
        if nodes[node].power == .up, nodes[node].pauses == 0 { evictIfNeeded(node, timeline: &timeline) }
    }

    /// Frees memory before a command, like Redis. If there is too little memory, keys are evicted by the policy until
    /// there is enough. If nothing is left to evict, a command that needs memory is refused.
    mutating func evictIfNeeded(_ node: Int, timeline: inout Timeline) {
        nodes[node].stored.isOutOfMemory = false
        // A replica does not evict; its primary does.
        guard let (policy, perMille) = nodes[node].shortages.last, !nodes[node].stored.isReplica,
            nodes[node].memoryRandom.chance(perMille: perMille)
        else { return }
        repeat {
            guard let victim = victim(on: node, policy: policy) else {
                nodes[node].stored.isOutOfMemory = true
                timeline.mark(.outOfMemory)
                return
            }
            timeline.mark(.evicted)
            nodes[node].evictions += 1
            let isCounted = nodes[node].store == .redis
            if isCounted { timeline.record(.evicted(node: node)) }
            loseKeys(node, isSeen: isCounted, timeline: &timeline) { $0.evict(victim, at: $1) }
            // A node without any spare memory evicts everything that the policy allows.
        } while perMille == 1_000
    }

    /// Whether the library's Redis transport finds, after a lock command, that the count of evictions differs from that
    /// of the connection's last probe.
    func showsEviction(to connection: Connection) -> Bool {
        let node = connection.node
        return options.toleratesAmnesia && nodes[node].store == .redis
            && connection.evictions != nodes[node].visibleEvictions
    }

    /// What that transport makes of an answer: an error, if an eviction could explain the answer.
    func checked(_ answer: Answer, to command: Command, over connection: Connection) -> Answer {
        guard showsEviction(to: connection) else { return answer }
        return switch (command.verb, answer) {
        case (.acquire, .granted), (.acquire, .tooLow), (.extend, .missing), (.extend, .refused):
            .failed(.other, "the server is evicting keys")
        default: answer
        }
    }

    private mutating func victim(on node: Int, policy: Fault.EvictionPolicy) -> SimulatedNode.Victim? {
        let candidates = nodes[node].evictable(policy)
        guard !candidates.isEmpty else { return nil }
        if policy == .volatileTTL { return candidates.min { nodes[node].expiry(of: $0) < nodes[node].expiry(of: $1) } }
        // LRU and LFU depend on more than locks, so any key may be evicted.
        return nodes[node].memoryRandom.choose(candidates)
    }
}

extension SimulatedNode {
    /// The object of an eviction: a lock, a fencing counter, or the low-water mark of all counters.
    enum Victim: Sendable {
        case key(Int)
        case counter(Int)
        case lowWaterMark
    }

    /// The count that clients can read.
    var visibleEvictions: Int64? { store == .redis && silences == 0 ? evictions : nil }

    func evictable(_ policy: Fault.EvictionPolicy) -> [Victim] {
        guard policy != .noEviction else { return [] }
        var victims: [Victim] = keys.indices.filter { key($0) != nil }.map { .key($0) }
        guard policy.evictsCounters else { return victims }
        victims += counters.indices.filter { counters[$0] > 0 }.map { .counter($0) }
        if stored.lowWaterMark > 0 { victims.append(.lowWaterMark) }
        return victims
    }

    func expiry(of victim: Victim) -> Int64 {
        guard case .key(let resource) = victim else { return .max }
        return key(resource)?.expiresAt ?? .max
    }

    mutating func evict(_ victim: Victim, at time: Int64) {
        switch victim {
        case .key(let resource): change(at: time) { $0.forget(resource) }
        case .counter(let resource): change(at: time) { $0.forgetCounter(resource) }
        case .lowWaterMark: change(at: time) { $0.forgetLowWaterMark() }
        }
    }
}
