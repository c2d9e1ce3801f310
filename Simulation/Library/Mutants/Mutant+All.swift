import RedlockCore

extension Mutant {

    package static var all: [Mutant] {
        rulesMutants + repairMutants + nodeMutants + clockMutants + fencingMutants + rolloutMutants + useMutants
            + loadMutants + ticketMutants + leaderMutants
    }

    package static func named(_ name: String) -> Mutant? { known.first { $0.name == name } }

    /// The mutant names that a schedule may use.
    static var names: [String] { known.map(\.name) }

    private static var known: [Mutant] { all + [canary] }

    /// The oracles that show that a second holder is possible.
    static let twoHolders: [Oracle] = [.validity, .quarantine, .quorumMargin, .overlap]

    /// Fails in every run.
    package static var canary: Mutant {
        var mutant = Mutant("canary", summary: "fails in every run, whatever happens", killedBy: [.canary])
        mutant.isCanary = true
        return mutant
    }

    /// A mutant that changes the code of the library. Its patches are in ``Patch/path``.
    static func patched(
        _ name: String, summary: String, killedBy oracles: [Oracle],
        workload: @escaping @Sendable (inout FaultSchedule) -> Void = { _ in }
    ) -> Mutant {
        var mutant = Mutant(name, summary: summary, killedBy: oracles)
        mutant.isPatch = true
        mutant.workload = workload
        return mutant
    }

    private static var rulesMutants: [Mutant] {
        [
            patched(
                "majority-of-union",
                summary: "while the list of nodes changes, more than half of all nodes count as a quorum",
                killedBy: twoHolders, workload: { $0.changeNodes() }),
            patched(
                "quorum-half", summary: "half of the nodes count as a quorum", killedBy: twoHolders),
            patched(
                "validity-ignores-elapsed", summary: "the duration of the acquire is not subtracted from the validity",
                killedBy: twoHolders, workload: { $0.slowReplies() }),
            patched(
                "start-after-replies", summary: "the start time is read after three quarters of the replies",
                killedBy: twoHolders, workload: { $0.slowReplies() }),
            patched(
                "start-a-little-late", summary: "the start time is read after an eighth of the time until the replies",
                killedBy: twoHolders, workload: { $0.slowReplies() }),
            patched(
                "no-drift", summary: "clock drift is ignored", killedBy: twoHolders,
                workload: { $0.spreadClocks() }),
            patched(
                "one-owner-id", summary: "one owner ID for all attempts of a request", killedBy: [.ownerIDReuse]),
            patched(
                "extension-without-quorum", summary: "one vote is enough for an extension",
                killedBy: twoHolders,
                // The clock watch is off because it ends a lease whose key is gone from a needed node, even after such
                // an extension.
                workload: {
                    $0.cutHoldersOff()
                    $0.options.watchesClocks = false
                }),
            patched(
                "no-release-on-failure", summary: "a failed attempt sends no releases",
                killedBy: [.orphanKey, .liveness]),
            patched(
                "release-where-granted", summary: "only nodes that granted get a release", killedBy: [.orphanKey]),
            patched(
                "no-jitter", summary: "the pause between attempts is not random", killedBy: [.liveness],
                workload: {
                    // A wait queue would break the tie.
                    $0.options.stores = [.postgresql]
                    $0.splitVotes()
                }),
            patched(
                "lapsed-lease-extended", summary: "an expired lease can be extended", killedBy: [.resurrection],
                workload: { $0.pauseHolders() }),
            patched(
                "clock-watch-off", summary: "clock jumps are not noticed", killedBy: [.lossNotice],
                workload: { $0.jumpMajorities() }),
            patched(
                "lost-key-ignored", summary: "a lease stays valid although no quorum has its key",
                killedBy: [.lossNotice], workload: { $0.strobeBetweenProbes() }),
            patched(
                "missing-still-confirmed", summary: "a node that reported a missing key still counts as confirmed",
                killedBy: [.lossNotice],
                workload: { $0.strobeTheOnlyNodeInReach() }),
        ] + waitingMutants + quarantineMutants
    }

    private static var waitingMutants: [Mutant] {
        [
            patched(
                "no-check-after-subscribing", summary: "a release between the refusal and the subscription is missed",
                killedBy: [.lostWakeUp, .liveness], workload: { $0.waitInPeace() }),
            patched(
                "no-fallback", summary: "a waiter without messages never retries",
                killedBy: [.lostWakeUp, .liveness],
                workload: { $0.waitForForeigners() }),
            patched(
                "fallback-polls", summary: "a waiter without messages tries every 5 ms", killedBy: [.polling],
                workload: { $0.waitInPeace() }),
            patched(
                "last-come-first-served", summary: "within a process, the newest request is served first",
                killedBy: [.order],
                workload: { $0.options.workersPerClient = 4 }),
            patched(
                "overdue-waiters-stay",
                summary: "a queued request that times out during another request's attempt gets no answer",
                killedBy: [.answers], workload: { $0.become(PackageResources.wait_ends_during_attempt_sim) }),
            patched(
                "split-counts-as-held", summary: "split votes count as a holder", killedBy: [.winner],
                workload: {
                    $0.splitVotes()
                    $0.options.wait = 0
                    $0.options.nodes = 3
                    $0.options.clients = 4
                    $0.options.twoSites = false
                    $0.options.jitter = $0.options.delay
                }),
        ]
    }

    private static var nodeMutants: [Mutant] {
        [
            patched(
                "delete-without-check", summary: "a release deletes the key without checking the owner ID",
                killedBy: [.ownership]),
            patched(
                "set-without-nx", summary: "an acquire overwrites another client's key",
                killedBy: [.ownership, .overlap]),
            patched(
                "extend-without-check", summary: "an extension raises the expiry without checking the owner ID",
                killedBy: [.ownership]),
            patched(
                "extend-sets-missing", summary: "an extension sets a missing key", killedBy: [.ownership]),
            patched(
                "release-tells-nobody", summary: "a release deletes the key and publishes nothing",
                killedBy: [.lostWakeUp],
                workload: { $0.waitInPeace() }),
        ]
    }

    private static var rolloutMutants: [Mutant] {
        let mistakes: [(name: String, mistake: Rollout.Mistake, summary: String)] = [
            ("list-switched-at-once", .leavesOutBoth, "clients go from the old list of nodes to the new one at once"),
            (
                "list-step-too-short", .leavesOneBehind,
                "clients use only the new node list while another client still uses the old list"
            ),
        ]
        return mistakes.map { name, mistake, summary in
            var mutant = Mutant(name, summary: summary, killedBy: twoHolders)
            mutant.rollout = mistake
            mutant.workload = { $0.changeNodes() }
            return mutant
        }
    }

    private static var clockMutants: [Mutant] {
        var wall = Mutant(
            "elapsed-from-wall-clock", summary: "time is read from a clock that can be set",
            killedBy: twoHolders + [.resurrection, .answers, .liveness])
        wall.clock = .wall
        wall.workload = { $0.setClientClocks() }
        var blind = Mutant(
            "suspend-blind-clock", summary: "the clock stops while the machine is suspended",
            killedBy: twoHolders)
        blind.clock = .blindToSuspend
        blind.workload = { $0.pauseHolders(.suspend) }
        var withoutWall = Mutant(
            "client-gain-ignored", summary: "the wall clock running ahead of the boot clock is ignored",
            killedBy: [.clockGain])
        withoutWall.clock = .withoutWall
        withoutWall.workload = { $0.stopHolders() }
        var endless = Mutant(
            "maximum-hold-ignored", summary: "a renewed lease ignores its maximum hold", killedBy: [.limits])
        endless.dropsMaximumHold = true
        endless.workload = {
            $0.options.maximumHolds = 1_000
            $0.options.autoRenewing = 1_000
        }
        var stubborn = Mutant(
            "maximum-attempts-ignored", summary: "a request ignores its attempt limit", killedBy: [.limits])
        stubborn.dropsMaximumAttempts = true
        stubborn.workload = { $0.options.maximumAttempts = 1_000 }
        return [wall, blind, withoutWall, endless, stubborn]
    }
}
