import RedlockCore

// One mutant for each condition of the quarantine, the reclaim and the primary check, and the runs that expose these
// mutants.

extension Mutant {
    static var quarantineMutants: [Mutant] {
        [
            patched(
                "quarantine-off", summary: "a node that may have lost locks grants at once", killedBy: twoHolders,
                workload: { $0.loseDataTwice() }),
            patched(
                "quarantine-too-short", summary: "the quarantine lasts for half of its time", killedBy: twoHolders,
                workload: { $0.exposeHolder() }),
            patched(
                "attempt-outlasts-quarantine", summary: "an attempt may take as long as its validity",
                killedBy: [.quarantine],
                workload: { $0.delayGrant() }),
            patched(
                "first-use-believed", summary: "a server that looks new to a new client grants at once",
                killedBy: twoHolders,
                workload: { $0.exposeHolderToNewProcess() }),
            patched(
                "any-probe-confirms", summary: "a primary counts as confirmed although its replica has left",
                killedBy: twoHolders,
                workload: { $0.switchOverTwice() }),
            patched(
                "marker-not-shared", summary: "each process begins a quarantine of its own",
                killedBy: [.recovery, .liveness],
                workload: { $0.failOverUnderFleet() }),
            patched(
                "lost-marker-ignored", summary: "a lost marker does not start a quarantine", killedBy: [.quarantine],
                workload: { $0.flushBetweenLocks() }),
            patched(
                "without-confirmation", summary: "an open connection is trusted forever", killedBy: twoHolders,
                workload: { $0.switchOverTwice() }),
            patched(
                "failed-dial-confirms", summary: "a confirmation counts although its new connection has failed",
                killedBy: twoHolders,
                workload: { $0.cutHolderOffWithOldPrimary() }),
            patched(
                "renewals-quarantined", summary: "renewals do not count in a quarantine", killedBy: [.retention],
                workload: { $0.loseDataTwice() }),
            patched(
                "without-reclaim", summary: "a holder does not restore a lost key", killedBy: [.retention],
                workload: { $0.loseDataTwice() }),
            patched(
                "lazy-reclaim", summary: "a holder that notices a loss of data waits for its next regular renewal",
                killedBy: twoHolders,
                workload: { $0.wipeBesideSlightFaults() }),
            patched(
                "late-reclaim", summary: "a holder reclaims after the quarantine", killedBy: [.repair],
                workload: { $0.pauseHolderThroughQuarantine() }),
            patched(
                "missing-key-is-a-timeout", summary: "a holder continues although its key is gone after the quarantine",
                killedBy: [.lossNotice],
                workload: { $0.pauseHolderThroughQuarantine() }),
            patched(
                "empty-disk-is-durable",
                summary: "a server that is declared durable pauses briefly even without its marker",
                killedBy: twoHolders, workload: { $0.exposeHolderOnDurableNode() }),
            patched(
                "restart-ends-quarantine", summary: "the brief pause of a durable server replaces a running quarantine",
                killedBy: twoHolders, workload: { $0.exposeHolderOnDurableNode() }),
            patched(
                "reliance-ignored", summary: "a holder relies on its whole TTL, however short the quarantine is",
                killedBy: twoHolders, workload: { $0.exposeHolder(withTTL: "2m") }),
            patched(
                "renewal-ignores-reliance", summary: "a renewal is valid for longer than the quarantine covers",
                killedBy: twoHolders, workload: { $0.exposeHolder(withTTL: "2m") }),
            patched(
                "eviction-ignored", summary: "an eviction does not start a quarantine", killedBy: twoHolders,
                workload: { $0.evictKeyOfPausedHolder() }),
            patched(
                "write-error-ignored", summary: "the quarantine runs while the node refuses writes",
                killedBy: twoHolders,
                workload: { $0.refuseWritesThroughQuarantine() }),
            patched(
                "reclaim-anywhere", summary: "a holder reclaims on a node that never had its key", killedBy: twoHolders,
                workload: { $0.restartTheNodeOfARival() }),
            patched(
                "reclaim-without-loss", summary: "a holder reclaims a key that an operator has deleted",
                killedBy: [.repair],
                workload: { $0.breakLock() }),
        ]
    }
}
