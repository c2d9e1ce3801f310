import RedlockCore

// Mutants that break the rules of fencing tokens, in the library or on the servers.

extension Mutant {
    static var fencingMutants: [Mutant] {
        var resource = Mutant(
            "resource-accepts-lower", summary: "the protected resource does not compare the tokens",
            killedBy: [.outOfOrderWrite]
        )
        resource.resourceAcceptsLower = true
        resource.workload = { $0.fence(writingLate: true) }
        return [
            patched(
                "fencing-max-of-counters", summary: "each node counts its grants, and the highest count is the token",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() }),
            patched(
                "number-equal-is-acceptance",
                summary: "a node that already has the token counts as having accepted it",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence(equalProposals: true) }),
            patched(
                "one-acceptance-is-enough", summary: "a token is issued after only one node accepts it",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() }),
            patched(
                "fencing-from-clock", summary: "the token is the client's clock time",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() }),
            patched(
                "node-accepts-lower", summary: "a node accepts lower tokens",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() }),
            patched(
                "raise-not-checked-against-token", summary: "a counter is raised even if another client has the lock",
                killedBy: [.ownership],
                workload: { $0.become(PackageResources.raise_after_expiry_sim) }),
            patched(
                "any-number-is-believed", summary: "any reported counter is adopted",
                killedBy: [.fencingRange, .liveness], workload: { $0.plantBadCounters() }),
            patched(
                "numbers-expire", summary: "counters expire by the node's clock",
                killedBy: [.fencingOrder, .outOfOrderWrite],
                workload: { $0.fence(settingNodeClocks: true) }),
            patched(
                "forgets-without-low-water-mark", summary: "old counters are deleted without a low-water mark",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence(forgettingCounters: true) }),
            patched(
                "expires-without-low-water-mark", summary: "counters expire, and the low-water mark stays behind",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.expireCounters() }),
            resource,
        ]
    }
}
