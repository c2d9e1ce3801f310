import RedlockCommandSupport

/// A fault that users can name: its verb, what it can happen to, and its parameters.
package struct FaultSyntax: Sendable {
    let verb: String
    /// The kind of fault for the subjects `node` and `client`.
    let kinds: [String: Fault.Kind]
    /// The parameters and their defaults. A parameter whose default is empty is required.
    let parameters: [String: String]
    /// The stores on which the simulator knows its effect.
    var stores = NodeStore.allCases
    package let example: String
    let help: String

    package static let all = [
        FaultSyntax(
            verb: "kill", kinds: ["node": .nodeKill, "client": .clientCrash], parameters: ["for": "forever"],
            example: "kill node 2 for 5s",
            help:
                "A node or a client gets SIGKILL, and starts again after `for`. A node keeps what its --persistence has saved."
        ),
        FaultSyntax(
            verb: "restart", kinds: ["node": .nodeRestart], parameters: ["for": "1s", "data": "with"],
            example: "restart node 2 for 3s without data",
            help: "A node stops, and returns `with data` (the default) or `without data`, whatever its --persistence."),
        FaultSyntax(
            verb: "power-off", kinds: ["node": .nodePowerLoss], parameters: ["for": "forever"],
            example: "power-off node 1-3 for 20s",
            help: "A node's machine dies. Its connections stay silent, and it loses the writes that were not synced."),
        FaultSyntax(
            verb: "failover", kinds: ["node": .nodeSlowFailover], parameters: ["for": "10s", "lag": "10ms"],
            stores: [.redis, .postgresql, .mariadb], example: "failover node 1 for 20s lag 100ms",
            help: "The primary dies, and its address refuses connections until a replica takes over. The replica lacks "
                + "the writes of the last `lag`."),
        FaultSyntax(
            verb: "switchover", kinds: ["node": .nodeDeposed], parameters: ["for": "5s", "lag": "10ms"],
            stores: [.redis], example: "switchover node 1 for 5s",
            help:
                "A replica takes over the address at once, while the old primary goes on serving its open connections."),
        FaultSyntax(
            verb: "partition", kinds: ["node": .partition, "client": .partition], parameters: linkParameters,
            example: "partition client 1 from node 1,2 for 30s",
            help: "No message passes between these clients and nodes. Without `from`, a client is cut off from all "
                + "nodes, or a node from all clients."),
        FaultSyntax(
            verb: "pause", kinds: ["node": .nodePause, "client": .clientPause], parameters: ["for": "forever"],
            example: "pause client 1 for 40s",
            help: "A node or a client does not run, as in a long garbage collection. A holder is nearly always between "
                + "the check of its lease and a write."),
        FaultSyntax(
            verb: "skew", kinds: ["node": .nodeClockJump, "client": .clientClockJump], parameters: ["by": ""],
            stores: [.redis, .postgresql, .mariadb], example: "skew node 3 by +20s",
            help: "The wall clock of a node or a client jumps forward or back, and stays there."),
        FaultSyntax(
            verb: "drift", kinds: ["node": .nodeClockRate, "client": .clientClockRate],
            parameters: ["by": "", "for": "forever"], example: "drift node all by +5%",
            help: "The clock of a node or a client runs fast or slow."),
        FaultSyntax(
            verb: "delay", kinds: ["node": .linkDelay, "client": .linkDelay], parameters: linkParametersWithAmount,
            example: "delay node 4,5 by 80ms",
            help:
                "Round trips take this much longer on average, and twice as much at most. It takes `from`, like a partition."
        ),
        FaultSyntax(
            verb: "loss", kinds: ["node": .linkLoss, "client": .linkLoss], parameters: linkParametersWithAmount,
            example: "loss client 2 by 10% for 30s",
            help: "This share of messages is lost, and TCP sends them again. It takes `from`, like a partition."),
        FaultSyntax(
            verb: "slow", kinds: ["node": .nodeSlow], parameters: ["by": "", "for": "forever"],
            example: "slow node 1 by 20ms", help: "A node needs this time for each command, so commands queue up."),
        FaultSyntax(
            verb: "flush", kinds: ["node": .nodeFlush], parameters: [:], stores: [.redis], example: "flush node 1",
            help: "FLUSHALL deletes all keys of a node."),
        FaultSyntax(
            verb: "evict", kinds: ["node": .nodeMemory], parameters: ["for": "1ms"], stores: [.redis],
            example: "evict node 1",
            help: "A node with the policy volatile-lru runs out of memory. It evicts all locks, and refuses new ones "
                + "meanwhile."),
    ]

    private static let linkParameters = ["node": "all", "client": "all", "for": "forever"]
    private static let linkParametersWithAmount = ["node": "all", "client": "all", "by": "", "for": "forever"]

    /// The text of `redlock-sim help faults`.
    package static var manual: String {
        let entries = all.map { syntax in
            let defaults = ["for", "lag"].compactMap { key in syntax.parameters[key].map { "(\(key) \($0))" } }
            let lines = Page.wrapped(([syntax.help] + defaults).joined(separator: " "), columns: Page.columns - 6)
            return (["  " + syntax.example] + lines).joined(separator: "\n      ")
        }
        return """
            When:
                --at '10s FAULT'         once
                --at '10s..15s FAULT'    once, at a random time in this range
                --every '30s FAULT'      at random times, 30 s apart on average (Poisson)

            Which nodes or clients, counting from 1:
                2   1,3   1-3   all      these, at the same time
                any                      one, chosen at random each time
                each                     all, each at its own random times

            Faults may overlap: a node or a client is down until the last one has ended.
            A node that is down forever returns with its next restart or failover.

            The faults, with their defaults in brackets:
            \(entries.joined(separator: "\n"))
            """
    }
}
