import RedlockCommandSupport

/// The syntax of one fault in a run description: the verb, the possible targets (node or client), and the parameters.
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

    package static let all = everyday + rare + forThisLibrary

    static let everyday = [
        FaultSyntax(
            verb: "kill", kinds: ["node": .killNode, "client": .killClient], parameters: ["for": "forever"],
            example: "kill node 2 for 5s",
            help:
                "A node or a client gets SIGKILL, and starts again after `for`. A node keeps what its --persistence has saved."
        ),
        FaultSyntax(
            verb: "restart", kinds: ["node": .restart], parameters: ["for": "1s", "data": "with"],
            example: "restart node 2 for 3s without data",
            help: "A node stops, and returns `with data` (the default) or `without data`, regardless of --persistence."),
        FaultSyntax(
            verb: "power-off", kinds: ["node": .powerOff], parameters: ["for": "forever"],
            example: "power-off node 1-3 for 20s",
            help: "A node's machine dies. Its connections stay silent, and it loses the writes that were not synced."),
        FaultSyntax(
            verb: "failover", kinds: ["node": .failover], parameters: ["for": "10s", "lag": "10ms"],
            stores: [.redis, .postgresql, .mariadb], example: "failover node 1 for 20s lag 100ms",
            help: "The primary dies, and its address refuses connections until a replica takes over. The replica lacks "
                + "the writes of the last `lag`."),
        FaultSyntax(
            verb: "switchover", kinds: ["node": .switchover], parameters: ["for": "5s", "lag": "10ms"],
            stores: [.redis], example: "switchover node 1 for 5s",
            help:
                "A replica takes over the address at once, while the old primary keeps serving its open connections."),
        FaultSyntax(
            verb: "partition", kinds: ["node": .partition, "client": .partition],
            parameters: linkParameters.merging(["direction": "both"]) { $1 },
            example: "partition client 1 from node 1,2 for 30s",
            help: "No message passes between these clients and nodes. Without `from`, a client is cut off from all "
                + "nodes, or a node from all clients. `direction to-node` or `to-client` cuts only one way."),
        FaultSyntax(
            verb: "pause", kinds: ["node": .pauseNode, "client": .pauseClient], parameters: ["for": "forever"],
            example: "pause client 1 for 40s",
            help: "A node or a client freezes, as in a long garbage collection. A holder is almost always paused "
                + "after checking its lease and before writing."),
        FaultSyntax(
            verb: "skew", kinds: ["node": .skewNode, "client": .skewClient], parameters: ["by": ""],
            stores: [.redis, .postgresql, .mariadb], example: "skew node 3 by +20s",
            help: "The wall clock of a node or a client jumps forward or back, and stays there."),
        FaultSyntax(
            verb: "drift", kinds: ["node": .driftNode, "client": .driftClient],
            parameters: ["by": "", "for": "forever"], example: "drift node all by +5%",
            help: "The clock of a node or a client runs fast or slow."),
        FaultSyntax(
            verb: "delay", kinds: ["node": .delay, "client": .delay], parameters: linkParametersWithAmount,
            example: "delay node 4,5 by 80ms",
            help:
                "Round trips take this much longer on average, and twice as much at most. Accepts `from`, like partition."
        ),
        FaultSyntax(
            verb: "loss", kinds: ["node": .loss, "client": .loss], parameters: linkParametersWithAmount,
            example: "loss client 2 by 10% for 30s",
            help: "This share of messages is lost, and TCP retransmits them. Accepts `from`, like partition."),
        FaultSyntax(
            verb: "slow", kinds: ["node": .slow], parameters: ["by": "", "for": "forever"],
            example: "slow node 1 by 20ms", help: "A node takes this long for each command, so commands queue up."),
        FaultSyntax(
            verb: "flush", kinds: ["node": .flush], parameters: [:], stores: [.redis], example: "flush node 1",
            help: "FLUSHALL deletes all keys of a node."),
        FaultSyntax(
            verb: "evict", kinds: ["node": .evict],
            parameters: ["for": "1ms", "policy": "volatile-lru", "by": "100%"], stores: [.redis],
            example: "evict node 1",
            help: "A node with the policy volatile-lru runs out of memory. It evicts all locks, and refuses new ones "
                + "meanwhile. `policy` sets the eviction policy, and `by` the share of commands affected."),
    ]

    private static let rare = [
        FaultSyntax(
            verb: "slow-disk", kinds: ["node": .slowDisk], parameters: ["by": "", "for": "forever"],
            example: "slow-disk node 1 by 200ms", help: "Each write takes this much longer."),
        FaultSyntax(
            verb: "slow-accept", kinds: ["node": .slowAccept], parameters: ["by": "", "for": "forever"],
            example: "slow-accept node 1 by 5ms",
            help:
                "A node takes this long for each new connection, as for a TLS handshake, even if the client has given up. "
                + "Commands wait meanwhile."),
        FaultSyntax(
            verb: "fail", kinds: ["node": .fail], parameters: ["with": "", "for": "forever"],
            example: "fail node 1 with BUSY for 5s",
            help: "A node answers with OOM, READONLY, LOADING, BUSY, MISCONF or NOAUTH."),
        FaultSyntax(
            verb: "promote", kinds: ["node": .promote], parameters: ["lag": "10ms"],
            stores: [.redis, .postgresql, .mariadb], example: "promote node 1 lag 500ms",
            help: "An instant failover."),
        FaultSyntax(
            verb: "demote", kinds: ["node": .demote], parameters: ["for": "10s", "lag": "10ms"], stores: [.redis],
            example: "demote node 1 for 5s",
            help: "The address points to a read-only replica, which is promoted after `for`."),
        FaultSyntax(
            verb: "restore", kinds: ["node": .restore], parameters: ["age": ""], example: "restore node 1 age 10s",
            help: "A node's virtual machine is restored from a memory snapshot."),
        FaultSyntax(
            verb: "delete", kinds: ["node": .delete], parameters: ["lock": "1"], stores: [.redis],
            example: "delete node 1 lock 1", help: "The key of one lock vanishes from a node."),
        FaultSyntax(
            verb: "flush-scripts", kinds: ["node": .flushScripts], parameters: [:], stores: [.redis],
            example: "flush-scripts node 1", help: "SCRIPT FLUSH empties a node's script cache."),
        FaultSyntax(
            verb: "suspend", kinds: ["client": .suspend], parameters: ["for": "forever"],
            example: "suspend client 1 for 40s", help: "A client's machine sleeps. Its clocks keep running."),
        FaultSyntax(
            verb: "freeze", kinds: ["client": .freeze], parameters: ["for": "forever", "lag": "0s"],
            example: "freeze client 1 for 40s lag 1s",
            help:
                "A client's virtual machine stops with its clocks. Its wall clock is corrected `lag` after it resumes."),
        FaultSyntax(
            verb: "shutdown", kinds: ["client": .shutdown], parameters: ["for": "forever"],
            example: "shutdown client 1 for 5s", help: "A client shuts down gracefully, and starts again after `for`."),
        FaultSyntax(
            verb: "reset", kinds: ["node": .reset, "client": .reset],
            parameters: ["node": "all", "client": "all"], example: "reset client 1 from node 2",
            help: "Connections are reset. Commands in flight may still arrive."),
        FaultSyntax(
            verb: "block-dials", kinds: ["node": .blockDials, "client": .blockDials], parameters: linkParameters,
            example: "block-dials client 1 for 10s", help: "New connections get no answer, and open ones keep working."
        ),
    ]

    private static let forThisLibrary = [
        FaultSyntax(
            verb: "persist", kinds: ["node": .persist], parameters: ["with": "", "for": "forever"],
            stores: [.redis], example: "persist node 1 with none for 1m",
            help: "An operator changes the --persistence of a node."),
        FaultSyntax(
            verb: "hide-info", kinds: ["node": .hideInfo], parameters: ["for": "forever"], stores: [.redis],
            example: "hide-info node 1", help: "A node refuses INFO."),
        FaultSyntax(
            verb: "garble-info", kinds: ["node": .garbleInfo], parameters: ["with": "", "for": "forever"],
            stores: [.redis], example: "garble-info node 1 with no-run-id",
            help: "A node's INFO is wrong: no-run-id, unknown-role, changing-run-id or changing-role."),
        FaultSyntax(
            verb: "strobe", kinds: ["node": .strobe], parameters: ["by": "", "for": "1s"],
            stores: [.redis, .postgresql, .mariadb], example: "strobe node 1 by 5s for 2s",
            help: "A node's wall clock jumps back and forth."),
        FaultSyntax(
            verb: "set-counters", kinds: ["node": .setCounters], parameters: ["to": "", "for": "forever"],
            example: "set-counters node 1 to 9000000000000000",
            help: "A node gets wrong fencing counters, which an operator corrects after `for`."),
        FaultSyntax(
            verb: "forget-counters", kinds: ["node": .forgetCounters], parameters: ["age": ""],
            example: "forget-counters node 1 age 1s",
            help: "A clean-up deletes older fencing counters, and raises the low-water mark."),
        FaultSyntax(
            verb: "break", kinds: ["client": .breakLock], parameters: ["lock": "1", "for": "10ms"],
            example: "break client 2 lock 1",
            help: "`redlock break` runs on this client's machine: it reads the holder, and deletes its key after `for`."
        ),
    ]

    private static let linkParameters = ["node": "all", "client": "all", "for": "forever"]
    private static let linkParametersWithAmount = ["node": "all", "client": "all", "by": "", "for": "forever"]

    private static func entries(_ faults: [FaultSyntax]) -> String {
        let entries = faults.map { syntax in
            let defaults = ["for", "lag"].compactMap { key in syntax.parameters[key].map { "(\(key) \($0))" } }
            let lines = Page.wrapped(([syntax.help] + defaults).joined(separator: " "), columns: Page.columns - 6)
            return (["  " + syntax.example] + lines).joined(separator: "\n      ")
        }
        return entries.joined(separator: "\n")
    }

    /// The text of `redlock-sim help faults`.
    package static var manual: String {
        """
        Give a fault its time, as in --at '10s kill node 2 for 5s'.

        Common faults of real deployments, with their defaults in parentheses:
        \(entries(everyday))

        Less common faults:
        \(entries(rare))

        When:
            --at '10s FAULT'         once
            --at '10s..15s FAULT'    once, at a random time in this range
            --every '30s FAULT'      at random times, 30 s apart on average (Poisson)

        How long:
            for 5s   for forever     a fixed time
            for 100ms..12s           a random time in this range, drawn for each fault

        Which nodes, zones or clients, counting from 1:
            2   1,3   1-3   all      these, at the same time
            any                      one, chosen at random each time
            each                     all, each at its own random times
            holder                   the current lock holder, if any, as in
                                     `pause holder for 40s`

        `zone` can replace `node` in any fault, as in `power-off zone any for 1m`. There
        are three zones: nodes 1, 4, 7... are in zone 1, nodes 2, 5, 8... in zone 2, and
        the others in zone 3. Clients are in no zone.

        Faults may overlap: a node or a client is down until its last fault has ended.
        A node that is down forever returns with its next restart or failover.

        \(StepDescription.manual)

        \(Expectation.manual)

        Faults that only test this library's own protections and commands:
        \(entries(forThisLibrary))
        """
    }
}
