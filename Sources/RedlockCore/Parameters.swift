/// The parameters of an engine. The driver has checked them.
package struct Parameters: Sendable {
    /// How many nodes there are. A node that is in two lists counts once.
    package var nodes: Int
    /// While the list of nodes changes: the nodes of the old list, and those of the new one. Empty for one list, which
    /// has all nodes.
    package var lists: [NodeSet] = []
    /// How long a node may take to answer before it is late; see Patience.swift.
    package var nodeTimeout: Nanoseconds = .milliseconds(100)
    /// Nodes whose links send a command only after the answers to earlier ones. See ``Capabilities/isPipelined``.
    package var unpipelined = NodeSet()
    /// Whether every quorum has a node with a ``WaitQueue``.
    package var hasQueues = false
    /// How long a node may take to be connected and identified.
    package var connectTimeout: Nanoseconds = .seconds(1)
    /// The nodes that get at least this time instead. See ``Capabilities/shortestDialTimeout``.
    package var slowDials = (nodes: NodeSet(), timeout: Nanoseconds.zero)
    /// How long a connection with unanswered commands may stay silent before it is closed and dialled again.
    package var silenceTimeout: Nanoseconds = .seconds(2)
    /// The initial and the greatest ``InFlightLimit`` of a node, in commands. Only tests and the simulator change it.
    package var inFlightLimit = Limits.inFlightLimit
    /// By how much the rates of clocks may differ, in parts per million of the TTL.
    package var driftPartsPerMillion: Int64 = 10_000
    package var retryDelay: Nanoseconds = .milliseconds(100)
    package var retryJitter: Nanoseconds = .milliseconds(100)
    /// The shortest time after which a waiter that gets no notification asks again; the longest is half as much again.
    package var fallbackDelay: Nanoseconds = .seconds(1)
    /// How long before the end of validity a loss is reported; nil for a tenth of the TTL.
    package var lossMargin: Nanoseconds?
    /// Whether a node that may have lost locks grants no new ones for a time; see ``NodeMemory``.
    package var quarantines = false
    /// The nodes whose votes need a recent ``Confirmation``.
    package var confirmed = NodeSet()
    /// Its recovery time also applies with the quarantine off, to aliases.
    package var quarantineTimes = QuarantineTimes.standard
    /// For how long after a node has stopped answering requests wait for it; see ``Interruption``.
    package var reconnectWait = Nanoseconds.zero
    /// Whether a shutdown waits for ``ReleaseRetries``. It must not if a test's clock stands still.
    package var awaitsReleaseRetries = true
    /// Whether to watch the nodes' wall clocks.
    package var watchesClocks = false
    /// Whether to append ``Directive/report(_:)`` from the start.
    package var reports = false

    package init(nodes: Int) {
        self.nodes = nodes
    }

    /// The least number of nodes that make a quorum.
    package var quorum: Int { Quorum(nodes: nodes, lists: lists).least }
}
