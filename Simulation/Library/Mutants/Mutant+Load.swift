extension Mutant {
    static var loadMutants: [Mutant] {
        var fromDecision = Mutant(
            "timeout-from-decision", summary: "a node timeout counts from the decision, and not from the write",
            killedBy: [.load])
        fromDecision.ignoresLateWrites = true
        fromDecision.workload = { $0.become(PackageResources.slow_turns_sim) }
        return [
            fromDecision,
            patched(
                "no-in-flight-limit", summary: "every command is sent at once, however many are in flight",
                killedBy: [.load],
                workload: { $0.become(PackageResources.burst_sim) }),
            patched(
                "no-spreading", summary: "leases that were acquired together extend together", killedBy: [.load],
                workload: { $0.become(PackageResources.many_leases_sim) }),
            patched(
                "acquires-first", summary: "extensions wait behind acquires", killedBy: [.load],
                workload: { $0.become(PackageResources.extension_in_burst_sim) }),
            patched(
                "extensions-first", summary: "acquires wait behind all extensions, even those that are not urgent",
                killedBy: [.load],
                workload: { $0.become(PackageResources.acquires_beside_leases_sim) }),
            patched(
                "extensions-never-urgent", summary: "extensions take turns with acquires until their leases are lost",
                killedBy: [.load], workload: { $0.become(PackageResources.urgent_extensions_sim) }),
            patched(
                "late-grant-counts", summary: "a late grant counts, however long ago its server was confirmed",
                killedBy: [.quarantine], workload: { $0.become(PackageResources.late_grant_of_old_primary_sim) }),
            patched(
                "release-not-repeated", summary: "a release that got an error is not retried",
                killedBy: [.orphanKey], workload: { $0.become(PackageResources.refused_release_sim) }),
        ]
    }
}
