/// A fault to inject into a run. Every fault has a start time, and most also have a duration.
package struct Fault: Hashable, Sendable {
    /// Named after its verb in ``FaultSyntax``, and after its subject if the verb has two meanings.
    package enum Kind: Hashable, Sendable, CaseIterable {
        /// The process dies and is started again after `duration`.
        case killNode
        /// The machine dies: connections end without notice, and everything that was not on the disk is lost.
        case powerOff
        case pauseNode
        /// Every command takes `amount` longer.
        case slow
        /// Every write takes `amount` longer, as on a slow disk.
        case slowDisk
        /// The node answers commands with the error `text`.
        case fail
        /// The node's wall clock is set forward or back by `amount`, permanently.
        case skewNode
        /// The node's clock is `amount` parts per billion off, for `duration`.
        case driftNode
        /// The node's wall clock jumps by `amount` and back, again and again, for `duration`.
        case strobe
        /// All keys are deleted.
        case flush
        /// The key of the lock `amount` is deleted.
        case delete
        /// A replica that is `amount` behind takes the node's place.
        case promote
        /// The node forgets its scripts.
        case flushScripts
        /// The process is paused: timers, replies and workers wait.
        case pauseClient
        /// The machine sleeps. A clock that counts suspend continues.
        case suspend
        case killClient
        /// The client is shut down in an orderly way. A new one is made after `duration`.
        case shutdown
        /// The client's wall clock jumps. Only the proposals of fencing tokens start from it; no guarantee may depend
        /// on it.
        case skewClient
        case driftClient
        /// Messages between `clients` and `nodes` take up to `amount` longer.
        case delay
        /// Of 1000 messages between `clients` and `nodes`, `amount` are lost, and TCP sends them again.
        case loss
        /// Connections between `clients` and `nodes` are reset. Data in flight may or may not arrive.
        case reset
        /// Nothing passes between `clients` and `nodes`, in one `direction` or in both.
        case partition
        /// The fencing counter `amount` is written into the node for all resources, and repaired after `duration`.
        case setCounters
        /// Fencing counters that are older than `amount` are deleted, and the low-water mark is raised.
        case forgetCounters
        /// The node's persistence changes to `text`, a ``SimulationOptions/Persistence``, and back after `duration`. If
        /// the node is down, the change applies at its next start.
        case persist
        /// The node's address leads to a replica that is `amount` behind. After `duration` the replica is promoted, and
        /// keeps its connections.
        case demote
        /// The node refuses INFO.
        case hideInfo
        /// The node reaches its `maxmemory`: of 1000 commands, `amount` find too little memory. Then a key is evicted
        /// by the policy `text`, an ``EvictionPolicy``. If no key can be evicted, the command is refused if it needs
        /// memory. Reads and deletes still work.
        case evict
        /// The node's answer to INFO is malformed or wrong: `text` is a ``HandshakeDefect``.
        case garbleInfo
        /// The node's virtual machine is restored from a snapshot of its memory that is `amount` old. The process and
        /// its run id stay the same.
        case restore
        /// The client's virtual machine is stopped, with its boot clock and its wall clock. The wall clock is corrected
        /// `amount` after the machine runs again.
        case freeze
        /// An operator checks who holds the resource `amount`, and after `duration` takes the lock away from that
        /// holder by its owner ID, as `redlock break` does.
        case breakLock
        /// A replica that is `amount` behind takes the node's address. For `duration`, the old primary goes on
        /// answering the connections that it has.
        case switchover
        /// The process is down for `duration`, and returns with all its data.
        case restart
        /// The process is down for `duration`, and returns without any data.
        case restartWithoutData
        /// The process dies. After `duration`, a replica that was `amount` behind takes its place.
        case failover
        /// New connections from `clients` to `nodes` get no answer. Open ones go on working.
        case blockDials
        /// Every new connection occupies the node for `amount`, like a TLS handshake.
        case slowAccept
    }

    /// The eviction policy of a node at its `maxmemory`: the settings of Redis' `maxmemory-policy`.
    package enum EvictionPolicy: String, Hashable, Sendable, CaseIterable {
        case noEviction = "noeviction"
        case allKeysRandom = "allkeys-random"
        case allKeysLRU = "allkeys-lru"
        case allKeysLFU = "allkeys-lfu"
        case volatileRandom = "volatile-random"
        case volatileLRU = "volatile-lru"
        case volatileLFU = "volatile-lfu"
        case volatileTTL = "volatile-ttl"

        /// Whether the policy may evict keys without an expiry, such as the recent counters and the low-water mark.
        package var evictsCounters: Bool {
            switch self {
            case .allKeysRandom, .allKeysLRU, .allKeysLFU: true
            case .noEviction, .volatileRandom, .volatileLRU, .volatileLFU, .volatileTTL: false
            }
        }
    }

    /// The defect of a node's answer to INFO.
    package enum HandshakeDefect: String, Hashable, Sendable, CaseIterable {
        case noRunID = "no-run-id"
        case unknownRole = "unknown-role"
        /// Each answer has another run id.
        case changingRunID = "changing-run-id"
        /// The role alternates between replica and primary.
        case changingRole = "changing-role"
    }

    package enum Direction: String, Hashable, Sendable, CaseIterable {
        case both
        case toNode = "to-node"
        case toClient = "to-client"
    }

    package var at: Int64
    package var kind: Kind
    /// The nodes that the fault affects. Faults of nodes have no clients, faults of clients have no nodes, and faults
    /// of links have both.
    package var nodes: [Int] = []
    package var clients: [Int] = []
    package var duration: Int64 = 0
    /// A time in nanoseconds, a rate in parts per billion, or another number: see `Kind.unit`.
    package var amount: Int64 = 0
    package var text = ""
    package var direction = Direction.both

    package init(_ kind: Kind, at: Int64, nodes: [Int] = [], clients: [Int] = [], for duration: Int64 = 0) {
        self.kind = kind
        self.at = at
        self.nodes = nodes
        self.clients = clients
        self.duration = duration
    }

    package func with(amount: Int64) -> Fault {
        var fault = self
        fault.amount = amount
        return fault
    }

    /// Whether the fault is for the client that holds a lock when it begins, and that client is not known yet.
    package var awaitsHolder: Bool { kind.target != .node && clients.isEmpty }

    package var end: Int64 { at + duration }
}

extension [Fault] {
    /// The latest fault of this kind that a node or a client has at this time. The end of one fault must not end
    /// another.
    package func inForce(_ kind: Fault.Kind, on index: Int, at time: Int64) -> Fault? {
        last { $0.kind == kind && ($0.at..<$0.end).contains(time) && ($0.nodes + $0.clients).contains(index) }
    }
}

extension Fault.Kind {
    /// Whether the node's process is down while the fault lasts.
    package var stopsNode: Bool {
        [.killNode, .powerOff, .restart, .restartWithoutData, .failover].contains(self)
    }
    var pausesClient: Bool { [.pauseClient, .suspend, .freeze].contains(self) }

    package enum Target: Sendable {
        case node
        case client
        case link
    }

    package var target: Target {
        switch self {
        case .killNode, .powerOff, .pauseNode, .slow, .slowDisk, .slowAccept, .fail, .skewNode, .driftNode,
            .strobe, .flush, .delete, .promote, .flushScripts, .persist, .demote,
            .hideInfo, .setCounters, .forgetCounters, .evict, .garbleInfo, .restore,
            .switchover, .restart, .restartWithoutData, .failover:
            .node
        case .freeze, .pauseClient, .suspend, .killClient, .shutdown, .skewClient,
            .driftClient, .breakLock:
            .client
        case .delay, .loss, .reset, .partition, .blockDials:
            .link
        }
    }

    /// The unit of a fault's `amount`; nil if it has none.
    package enum Unit: Sendable {
        case time
        case partsPerBillion
        case perMille
        case resource
        case fencingCounter
    }

    package var unit: Unit? {
        switch self {
        case .slow, .slowDisk, .slowAccept, .skewNode, .strobe, .promote, .demote, .skewClient,
            .delay, .forgetCounters, .restore, .freeze, .switchover, .failover:
            .time
        case .driftNode, .driftClient: .partsPerBillion
        case .loss, .evict: .perMille
        case .delete, .breakLock: .resource
        case .setCounters: .fencingCounter
        default: nil
        }
    }

    var mayBeNegative: Bool {
        switch self {
        case .skewNode, .strobe, .skewClient, .driftNode, .driftClient: true
        default: false
        }
    }

    /// Whether the fault has no duration.
    var isInstant: Bool {
        switch self {
        case .skewNode, .flush, .delete, .promote, .flushScripts, .skewClient, .reset,
            .forgetCounters, .restore:
            true
        default: false
        }
    }
}

extension Fault {
    /// The policy of an `evict` fault.
    package var evictionPolicy: EvictionPolicy { EvictionPolicy(rawValue: text) ?? .noEviction }
}
