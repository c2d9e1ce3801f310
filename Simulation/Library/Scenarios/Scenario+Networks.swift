// Scenarios of networks, of extensions, and of services with a different setup.

extension Scenario {
    // MARK: Networks

    static var networks: [Scenario] {
        [
            Scenario(
                "paused-node-late-set-released",
                summary: "three nodes are paused and execute the SETs later; the releases follow",
                grants: 1, marks: [.lateSetAfterRelease]
            ) {
                $0.fault(.nodePause, at: 90, nodes: [0, 1, 2], for: 310)
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 450)
            },
            Scenario(
                "late-set-new-connection",
                summary: "a SET is delayed in an abandoned connection, and arrives after the release",
                grants: 1, marks: [.setOnOldConnection]
            ) {
                $0.fault(.partition, at: 90, nodes: [0, 1, 2], clients: [0], for: 1_110)
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 1_600, wait: 5_000)
            },
            Scenario(
                "asymmetric-partition", summary: "a client's commands arrive, but the replies do not", grants: 2,
                marks: [.unavailable]
            ) {
                // An earlier lock, so that the nodes know the scripts. An unknown script needs a second message after
                // an answer.
                $0.acquire(1, at: 20)
                $0.then(.release, worker: 1, at: 40)
                $0.fault(.partition, at: 90, nodes: [0, 1, 2, 3], clients: [0], for: 500, direction: .toClient)
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 300)
            },
            Scenario(
                "majority-partition", summary: "one client reaches a minority, the other reaches all nodes", grants: 1,
                marks: [.unavailable]
            ) {
                $0.fault(.partition, at: 50, nodes: [0, 1, 2], clients: [0], for: 4_000)
                $0.acquire(0, at: 100, wait: 1_000)
                $0.acquire(1, at: 2_500)
            },
            Scenario("split-vote", summary: "two clients, each close to half of four nodes, compete for one lock") {
                $0.options.scripted = false
                $0.splitVotes()
            },
            Scenario("heal-liveness", summary: "no client reaches a node for 3 s; then all continue") {
                $0.options.scripted = false
                $0.fault(.partition, at: 1_000, nodes: [0, 1, 2, 3, 4], clients: [0, 1], for: 3_000)
                $0.healAt = SimulationOptions.milliseconds(4_000)
                $0.endAt = $0.healAt + 2 * $0.options.livenessBound
            },
            Scenario(
                "error-replies", summary: "three nodes answer with errors for a second", grants: 1, marks: [.errorReply]
            ) {
                $0.fault(.nodeErrors, at: 90, nodes: [0, 1], for: 1_000, text: FaultSchedule.errors[2])
                $0.fault(.nodeErrors, at: 90, nodes: [2], for: 1_000, text: FaultSchedule.errors[0])
                $0.acquire(0, at: 100, wait: 3_000)
            },
        ]
    }

    // MARK: Extensions

    static var extensions: [Scenario] {
        [
            Scenario(
                "bare-majority-then-loss",
                summary: "a node of a bare majority fails for good: the holder gets the loss in time",
                grants: 1,
                losses: 1, marks: [.atRisk, .extensionFailed, .lossTold]
            ) {
                $0.fault(.nodeKill, at: 10, nodes: [3, 4], for: 7_000)
                $0.acquire(0, at: 200, autoRenew: true)
                $0.fault(.nodeKill, at: 700, nodes: [0], for: 6_000)
            },
            Scenario(
                "bare-majority-then-repair",
                summary:
                    "two nodes return and are repaired; then two of the first three fail, and the lease stays valid",
                grants: 2, losses: 0, marks: [.atRisk, .repaired, .recovered, .extended]
            ) {
                $0.options.quarantine = 0
                $0.fault(.nodeKill, at: 10, nodes: [3, 4], for: 590)
                $0.acquire(0, at: 200, autoRenew: true)
                $0.fault(.nodeKill, at: 1_500, nodes: [0, 1], for: 6_000)
                $0.acquire(1, at: 3_000, wait: 500)
                $0.then(.release, worker: 0, at: 5_000)
                // A second client shows that no key is left on the repaired nodes.
                $0.acquire(1, at: 5_050, wait: 500)
                $0.then(.release, worker: 1, at: 5_800)
            },
            Scenario(
                "rolling-restart", summary: "all nodes restart in turn without their keys, and the lease stays valid",
                grants: 1, losses: 0, marks: [.extended, .repaired], seconds: 20
            ) {
                $0.options.quarantine = SimulationOptions.milliseconds(1_000)
                $0.rollingRestart()
            },
            Scenario(
                "extension-restores-minority",
                summary: "two of five nodes lose all keys, and get the lock's key back",
                grants: 1, losses: 0, marks: [.extended, .atRisk, .repaired]
            ) {
                $0.acquire(0, at: 100, autoRenew: true)
                $0.fault(.nodeFlush, at: 500, nodes: [0, 1])
                $0.fault(.nodeKill, at: 1_300, nodes: [2, 3], for: 6_000)
                $0.acquire(1, at: 2_500, wait: 2_000)
            },
            Scenario(
                "extension-late", summary: "the replies to an extension are read after the end of the lease", grants: 2,
                marks: [.lossByExpiry]
            ) {
                $0.acquire(0, at: 100)
                $0.then(.extend, worker: 0, at: 1_700)
                $0.fault(.clientPause, at: 1_700.2, clients: [0], for: 3_500)
                $0.acquire(1, at: 1_800, wait: 5_000)
            },
            Scenario(
                "extension-partial", summary: "an extension reaches two of five nodes: the validity does not change",
                grants: 2,
                marks: [.extensionFailed]
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.partition, at: 900, nodes: [0, 1, 2], clients: [0], for: 5_000)
                $0.then(.extend, worker: 0, at: 1_000)
                $0.acquire(1, at: 1_200, wait: 5_000)
            },
            Scenario(
                "extension-shorter-ttl", summary: "an extension by less than the remaining time changes nothing",
                grants: 1,
                marks: [.extended]
            ) {
                $0.acquire(0, at: 100)
                $0.then(.extend, worker: 0, at: 200, ttl: 300)
                $0.acquire(1, at: 700, wait: 700)
            },
        ]
    }

    // MARK: Services

    static var services: [Scenario] {
        [
            Scenario(
                "even-n", summary: "four nodes: three are a majority, two are not", grants: 1, marks: [.unavailable]
            ) {
                $0.options.nodes = 4
                $0.fault(.nodeKill, at: 10, nodes: [0, 1], for: 1_000)
                $0.acquire(0, at: 100)
                // After the quarantine of the nodes that are back.
                $0.acquire(1, at: 6_500)
            },
            Scenario("single-node", summary: "one node: the plain lock on a single server", grants: 2) {
                $0.options.nodes = 1
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 200, wait: 5_000)
                $0.then(.release, worker: 0, at: 1_000)
            },
            Scenario(
                "config-mismatch", summary: "two clients are configured with different nodes",
                expected: .inconclusive([.overlap], .oneNodeList), grants: 2
            ) {
                $0.options.views = [[0, 1, 2], [2, 3, 4]]
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 300)
            },
            Scenario(
                "list-changed",
                summary: "the list of nodes changes step by step; clients with different lists exclude each other",
                grants: 3, seconds: 12, simulatedOnly: Self.keepsList
            ) { $0.changeList() },
            Scenario(
                "list-switched-at-once", summary: "the same, but clients go from the old list to the new one at once",
                expected: .violated(.overlap), seconds: 12, simulatedOnly: Self.keepsList
            ) {
                $0.mutant = "list-switched-at-once"
                $0.changeList()
            },
        ]
    }
}

extension Scenario {
    private static let keepsList = "the clients of a real run keep their list of nodes"
}

extension FaultSchedule {
    /// Client 0 gets both lists at 1 s and the new one at 7 s; client 1 gets them at 3 s and at 10 s. Each of them
    /// tries to get the lock while the other has it by another list.
    fileprivate mutating func changeList() {
        func times(_ seconds: [Int64]) -> [Int64] { seconds.map { SimulationOptions.milliseconds($0 * 1_000) } }
        options.rollout = Rollout(old: [0, 1, 2], new: [3, 4], bothAt: times([1, 3]), newAt: times([7, 10]))
        acquire(1, at: 1_500, autoRenew: true)
        acquire(0, at: 1_700, wait: 500)
        // The process of client 1 was replaced, and its keys last for another TTL.
        acquire(0, at: 3_100, wait: 2_500, autoRenew: true)
        acquire(1, at: 5_700, wait: 500)
        then(.release, worker: 0, at: 6_500)
        acquire(1, at: 6_900, autoRenew: true)
        acquire(0, at: 7_500, wait: 500)
    }
}
