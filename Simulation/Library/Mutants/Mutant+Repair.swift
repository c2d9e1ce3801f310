import RedlockCore

extension Mutant {
    static var repairMutants: [Mutant] {
        [
            patched(
                "repair-wins-extension", summary: "a repair counts as a vote for the current extension",
                killedBy: twoHolders, workload: { $0.silenceNodes() }),
            patched(
                "repair-after-loss", summary: "nodes are repaired for a lost lease", killedBy: [.repair],
                workload: {
                    $0.silenceNodes()
                    // Pause the holders, so that a holder resumes with its lease expired and a repair due at the same
                    // time.
                    $0.pauseHolders()
                }),
            patched(
                "repair-while-failing", summary: "nodes are repaired although the last extension failed",
                killedBy: [.repair], workload: { $0.failRenewalBeforeRepair() }),
            patched(
                "repair-with-whole-ttl", summary: "a repaired key gets the whole ttl instead of the remaining time",
                killedBy: [.repair]),
            patched(
                "repaired-not-released", summary: "nodes that got the key by a repair get no release",
                killedBy: [.orphanKey]),
            patched(
                "retry-in-the-past", summary: "the next attempt is due before the failed one", killedBy: [.progress],
                workload: { $0.restartAllDuringJobs() }),
            patched(
                "repair-replaces", summary: "a repair overwrites another client's key", killedBy: [.ownership]),
        ]
    }

}
