internal import RedlockSimulation

// Conformance rules for faults that Redlock does not promise to survive. In each rule, one client holds and renews the
// lock, while another client waits.

extension Rule {
    static let beyondRedlock = [
        survival("empty-restart", summary: "a majority of the nodes restarts without its data") {
            "restart node \($0.majority) without data"
        },
        survival("failover", summary: "a majority of the nodes fails over to replicas that lack the key") {
            "failover node \($0.majority) for 1s lag 2s"
        },
        survival("clock-jump", summary: "the nodes' clocks jump forward by 6.5 s, with a TTL of 9 s") { _ in
            "skew node all by +6.5s"
        },
        survival("slow-server", summary: "all answers take about a second") { _ in "delay node all by 1s" },
    ]

    private static func survival(_ name: String, summary: String, fault: @escaping @Sendable (NodeCount) -> String)
        -> Rule
    {
        Rule(
            name: name, summary: summary, isRequired: false,
            script: { nodes in
                """
                nodes \(nodes.count)
                clients 3
                ttl 9s
                duration 14s
                at 0s client 1 acquires
                at 1s \(fault(nodes))
                at 1s client 2 acquires wait 13s
                # The wait of client 2 may end with an error.
                at 2.6s client 3 acquires wait 12s
                """
            },
            judge: { run in
                let holder = try run.grant(to: 1, by: 0.9)
                guard run.measurements.overlapTime <= run.tolerance else {
                    return run.overlap("two clients held the lock")
                }
                return holder.heldUntil < run.end ? Mistake("the holder lost its lock", at: holder.heldUntil) : nil
            })
    }
}
