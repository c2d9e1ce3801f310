import RedlockCore
internal import RedlockNodeModel

// Defects of fencing tokens, in the library or on the servers.

extension Mutant {
    static var fencingMutants: [Mutant] {
        var counters = without(
            .maximumOfCounters, "each node counts its grants, and the highest count is the token",
            killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() })
        counters.defects.countsGrants = true
        var resource = Mutant(
            "resource-accepts-lower", "the protected resource does not compare the tokens", killedBy: [.outOfOrderWrite]
        )
        resource.resourceAcceptsLower = true
        resource.workload = { $0.fence(writingLate: true) }
        return [
            counters,
            without(
                .numberEqualIsAcceptance, "a node that already has the number counts as having accepted it",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence(equalProposals: true) }),
            without(
                .oneAcceptanceIsEnough, "one acceptance is enough for a token",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() }),
            without(
                .fencingFromClock, "the token is the client's clock time",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() }),
            onNode(
                "node-accepts-lower", "a node accepts lower numbers",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence() }, { $0.acceptsLowerNumbers = true }),
            onNode(
                "raise-not-checked-against-token", "a number is raised even if another client has the lock",
                killedBy: [.ownership],
                workload: { $0.fence(losingConnections: true) }, { $0.raisesNumbersWithoutCheck = true }),
            without(
                .anyNumberIsBelieved, "any reported number is adopted",
                killedBy: [.fencingRange, .liveness], workload: { $0.plantNumbers() }),
            onNode(
                "numbers-expire", "numbers expire by the node's clock", killedBy: [.fencingOrder, .outOfOrderWrite],
                workload: { $0.fence(settingNodeClocks: true) }, { $0.expiresNumbers = true }),
            onNode(
                "forgets-without-floor", "old numbers are deleted without a floor",
                killedBy: [.fencingOrder, .outOfOrderWrite], workload: { $0.fence(forgettingNumbers: true) },
                { $0.forgetsWithoutLowWaterMark = true }),
            resource,
        ]
    }
}
