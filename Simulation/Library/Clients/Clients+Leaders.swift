import RedlockCore

// With ``SimulationOptions/hasFollowers``, each process follows the leader of each resource. A leader announces the
// number of its client.

extension Clients {
    mutating func beginFollowing(_ client: Int, network: inout Network, timeline: inout Timeline) {
        for resource in 0..<options.resources where options.hasFollowers {
            let key = ResourceKey(bytes: SimulatedNode.key(of: resource))
            feed(.follow(key), to: client, network: &network, timeline: &timeline)
        }
    }

    /// Renews a new lease at once, which writes its announcement, as the library does.
    mutating func announce(_ worker: Int, number: UInt32, network: inout Network, timeline: inout Timeline) {
        guard workers[worker].requests == number, let ttl = workers[worker].request?.ttl else { return }
        extend(worker, ttl: ttl.count, network: &network, timeline: &timeline)
    }

    func record(_ leadership: Leadership, of key: ResourceKey, client: Int, timeline: inout Timeline) {
        let resource = SimulatedNode.resource(of: key.bytes)
        let attempt = leadership.leader.flatMap { attempts.number(of: $0.ownerID) } ?? -1
        timeline.record(.toldOfLeader(client: client, resource: resource, leadership, attempt: attempt))
        let words = leadership == .noLeader ? "no leader" : leadership == .unknown ? "no answer" : "a leader"
        timeline.trace(.answer, client: client, resource: resource, attempt: attempt, "its follower has \(words)")
    }
}
