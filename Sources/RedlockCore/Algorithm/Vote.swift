/// One node's result for one command of an attempt, a renewal or a release.
package enum Vote: Hashable, Sendable {
    /// No answer yet.
    case pending
    /// The node acquired, extended or deleted the key.
    case granted
    /// The node has set our key, but rejected the proposed fencing token as too low. The associated value is the node's
    /// counter, which the token must exceed.
    case fencingTokenTooLow(Int64)
    /// The key holds another owner ID.
    case heldByAnother
    /// The key does not exist. An acquire command never gets this vote.
    case missing
    /// The node was not asked, because another request of this process holds the resource or is ahead in line for it.
    case notAsked
    /// The node gave no usable answer. The command may or may not have been applied.
    case failed(Failure)

    /// Whether the node has our key.
    package var isOurs: Bool {
        switch self {
        case .granted, .fencingTokenTooLow: true
        case .pending, .heldByAnother, .missing, .notAsked, .failed: false
        }
    }

    /// Whether the node has reported that it does not have our key.
    var lacksKey: Bool { self == .missing || self == .heldByAnother }

    package var isFailure: Bool { if case .failed = self { true } else { false } }
    var isLate: Bool { if case .failed(.timedOut) = self { true } else { false } }
    package var isQuarantined: Bool { quarantine != nil }
    var quarantine: Quarantine? { if case .failed(.quarantined(let period, _)) = self { period } else { nil } }

    /// The reason why a node's vote does not count toward the quorum.
    package enum Failure: Error, Hashable, Sendable {
        /// The node is late: it has not answered within the node timeout. Its answer may still replace this vote.
        case timedOut
        /// The command was not sent, because the node has left earlier commands unanswered for longer than the node
        /// timeout.
        case stalled
        /// The command was not sent, because there is no connection to the node. The text gives the reason.
        case unreachable(String)
        /// The connection was closed before the answer arrived.
        case connectionLost(String)
        /// The node answered with an error.
        case errorReply(String)
        /// The node's reply is not valid for the command.
        case protocolViolation(String)
        /// The node reported a fencing counter that is too large to be real, so the client ignores the counter.
        case implausibleCounter(Int64)
        /// The command was not sent, because too many commands are already pending.
        case overloaded
        /// The command was not sent, or its answer is ignored, because the node may have lost locks that it granted
        /// earlier. `at` is the time of this vote.
        indirect case quarantined(Quarantine, at: Instant)
        /// The command was not sent, because this node and another node are the same server, which may vote only once.
        /// The associated value is the index of the other node.
        case sameServer(as: Int)
    }
}

typealias NodeFailure = (node: Int, failure: Vote.Failure)

/// The votes of one attempt or renewal.
///
/// The tally keeps a set of nodes for each kind of vote, and decisions read those sets. A round in which all nodes
/// grant allocates no array.
package struct Tally: Sendable {
    /// The votes other than grants, indexed by node. The array is empty until the first such vote.
    private var others: [Vote] = []
    private let nodes: NodeSet
    package private(set) var granted = NodeSet()
    /// The nodes that refused, because the key is missing or has another owner ID.
    package private(set) var refused = NodeSet()
    package private(set) var failed = NodeSet()
    /// The nodes that have set our key, but rejected the fencing token as too low.
    package private(set) var tooLow = NodeSet()

    package init(nodes: Int) {
        self.nodes = NodeSet(first: nodes)
    }

    /// Records a vote, replacing any earlier vote of that node. So an answer that arrives after the timeout still
    /// counts.
    mutating func record(_ vote: Vote, of node: Int) {
        precondition(nodes.contains(node), "vote from an unknown node")
        granted.remove(node)
        refused.remove(node)
        failed.remove(node)
        tooLow.remove(node)
        switch vote {
        case .granted: return granted.insert(node)
        case .heldByAnother, .missing: refused.insert(node)
        case .fencingTokenTooLow: tooLow.insert(node)
        case .failed: failed.insert(node)
        case .pending, .notAsked: break
        }
        if others.isEmpty { others = Array(repeating: .pending, count: nodes.count) }
        others[node] = vote
    }

    package subscript(node: Int) -> Vote {
        if granted.contains(node) { return .granted }
        return others.isEmpty ? .pending : others[node]
    }

    /// The votes of all nodes, indexed by node.
    package var votes: [Vote] { nodes.map { self[$0] } }

    /// The nodes that have not voted yet.
    var pending: NodeSet { nodes.subtracting(locked).subtracting(declined) }

    /// The ``failed`` nodes that have only timed out, and may still answer.
    var late: NodeSet { failed.filter { others[$0].isLate } }

    /// Whether every node has answered, failed or timed out.
    var isComplete: Bool { pending.isEmpty }

    /// The nodes that have our key, whether or not they accepted the fencing token.
    var locked: NodeSet { granted.union(tooLow) }

    /// Nodes that refused or failed.
    var declined: NodeSet { refused.union(failed) }
}

extension Tally: Hashable {
    package static func == (one: Tally, other: Tally) -> Bool { one.votes == other.votes }
    package func hash(into hasher: inout Hasher) { hasher.combine(votes) }
}
