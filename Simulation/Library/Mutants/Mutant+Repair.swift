import RedlockCore
internal import RedlockNodeModel

extension Mutant {
    static var repairMutants: [Mutant] {
        [
            without(
                .repairWinsExtension, "a repair counts as a vote for the current extension",
                killedBy: [.quorumMargin, .overlap], workload: { $0.silenceNodes() }),
            without(
                .repairAfterLoss, "nodes are repaired for a lost lease", killedBy: [.repair],
                workload: {
                    $0.silenceNodes()
                    // A holder that wakes up finds at the same time that the lease is over and that the repair is due.
                    $0.pauseHolders()
                }),
            without(
                .repairWhileFailing, "nodes are repaired although the last extension failed", killedBy: [.repair],
                workload: { $0.silenceNodes() }),
            without(
                .repairWithWholeTTL, "a repaired key gets the whole ttl instead of the remaining time",
                killedBy: [.repair]),
            without(
                .repairedNotReleased, "nodes that got the key by a repair get no release",
                killedBy: [.orphanKey]),
            without(
                .staleDeadline, "the engine stays due for a risk that it has reported", killedBy: [.progress],
                workload: { $0.cutHoldersOff() }),
            without(
                .retryInThePast, "the next attempt is due before the failed one", killedBy: [.progress],
                workload: { $0.restartAllDuringJobs() }),
            onNode(
                "repair-replaces", "a repair overwrites another client's key", killedBy: [.ownership],
                { $0.repairsOverOthers = true }),
        ]
    }

    private static func longHolds(_ name: String, _ summary: String, _ defect: Defect? = nil) -> Mutant {
        var mutant = Mutant(name, summary, killedBy: [])
        mutant.defect = defect
        mutant.workload = { $0.restartInTurn() }
        return mutant
    }

    /// Variants for comparisons: not broken, but without a part of the library, or in the runs of another mutant. No
    /// oracle should fail.
    package static var variants: [Mutant] {
        [
            without(.withoutRepair, "no node is repaired", killedBy: []),
            longHolds("long-holds", "nothing is broken; long holds while nodes restart in turn"),
            longHolds(
                "long-holds-without-repair", "no node is repaired; long holds while nodes restart in turn",
                .withoutRepair),
        ]
    }
}
