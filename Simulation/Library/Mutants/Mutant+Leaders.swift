import RedlockCore

// Mutants that break what followers see.

extension Mutant {
    static var leaderMutants: [Mutant] {
        [
            patched(
                "leader-on-any-node", summary: "a follower shows a lease that only one node has", killedBy: [.leader],
                workload: { $0.follow() }),
            patched(
                "outage-has-no-leader", summary: "a follower takes a silent node for one without a key",
                killedBy: [.leader],
                workload: {
                    $0.follow()
                    $0.options.hold = 4 * $0.options.ttl
                    $0.options.autoRenewing = 1_000
                    $0.faults = [Fault(.partition, at: 0, nodes: Array(0..<$0.options.nodes), for: $0.healAt)]
                    $0.faults[0].clients = [0]
                }),
            patched(
                "leader-before-its-value", summary: "a follower shows a leader that has not announced yet",
                killedBy: [.leader], workload: { $0.follow() }),
            patched(
                "release-tells-no-follower", summary: "followers learn of a release only when they poll",
                killedBy: [.leader],
                workload: {
                    $0.follow()
                    $0.faults = []
                }),
            patched(
                "older-term-is-shown", summary: "a follower shows a former leader whose key has come back",
                killedBy: [.termOrder],
                workload: {
                    $0.follow()
                    $0.options.nodes = 1
                    $0.options.nodeRates = []
                    $0.options.hold = $0.options.ttl / 8
                    $0.options.think = $0.options.ttl / 8
                    $0.faults = [Fault(.restore, at: $0.options.ttl, nodes: [0]).with(amount: $0.options.ttl / 2)]
                }),
        ]
    }
}

extension FaultSchedule {
    fileprivate mutating func follow() {
        options.hasFollowers = true
        options.fencedClients = options.clients
    }
}
