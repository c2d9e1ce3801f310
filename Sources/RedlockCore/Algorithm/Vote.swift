/// What one node said to one command of an attempt, an extension or a release.
package enum Vote: Hashable, Sendable {
    /// No answer yet.
    case pending
    /// The node acquired, extended or deleted the key.
    case granted
    /// Our key is set, but the node has this fencing token, which is not lower than the proposed one.
    case fencingTokenTooLow(Int64)
    /// The key holds another owner ID.
    case heldByAnother
    /// The key is not there. Only for extensions and releases.
    case missing
    /// The node was not asked, because other requests of this process hold the resource or are ahead.
    case notAsked
    /// No answer that counts. It is unknown whether the command was applied.
    case failed(Failure)

    /// Whether the node has our key.
    package var isOurs: Bool {
        switch self {
        case .granted, .fencingTokenTooLow: true
        case .pending, .heldByAnother, .missing, .notAsked, .failed: false
        }
    }

    /// Whether the node says that it does not have our key.
    var lacksKey: Bool { self == .missing || self == .heldByAnother }

    package var isFailure: Bool { if case .failed = self { true } else { false } }
    var isLate: Bool { if case .failed(.timedOut) = self { true } else { false } }
    package var isQuarantined: Bool { if case .failed(.quarantined) = self { true } else { false } }

    /// Why a node's vote does not count.
    package enum Failure: Error, Hashable, Sendable {
        /// The node is late: it has not answered within the node timeout. Its answer may still replace this vote.
        case timedOut
        /// Not asked, because it left earlier commands unanswered for longer than the node timeout.
        case stalled
        /// Not asked, because there is no connection to it, and why.
        case unreachable(String)
        /// The connection ended before the answer came.
        case connectionLost(String)
        /// The node answered with an error.
        case errorReply(String)
        /// The node's reply is not an answer to the command.
        case protocolViolation(String)
        /// The node reported a fencing token that clocks and raises do not explain. The number is not adopted.
        case implausibleCounter(Int64)
        /// Not asked, because too many commands wait for the nodes already.
        case overloaded
        /// Not asked or not counted, because locks that the node granted may be gone without its knowledge. The vote
        /// was given at this instant.
        indirect case quarantined(Quarantine, at: Instant)
        /// Not asked, because it is the same server as this node, which has the server's vote.
        case sameServer(as: Int)
    }
}

typealias NodeFailure = (node: Int, failure: Vote.Failure)

/// The counted votes of one attempt or extension.
///
/// Decisions read a set of nodes for each kind of vote. A round in which all nodes grant needs no array.
package struct Tally: Sendable {
    /// The votes of the nodes that have not granted, by node. Empty before the first one.
    private var others: [Vote] = []
    private let nodes: NodeSet
    package private(set) var granted = NodeSet()
    /// Nodes that refused: the key is held by another, or missing.
    package private(set) var refused = NodeSet()
    package private(set) var failed = NodeSet()
    /// Nodes that granted, but did not accept the fencing token.
    package private(set) var tooLow = NodeSet()

    package init(nodes: Int) {
        self.nodes = NodeSet(first: nodes)
    }

    /// Records a vote. A later vote of a node replaces an earlier one: an answer after the time-out still counts.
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

    /// The votes of all nodes, in their order.
    package var votes: [Vote] { nodes.map { self[$0] } }

    /// Nodes whose vote is missing.
    var pending: NodeSet { nodes.subtracting(locked).subtracting(declined) }

    /// The nodes among the failed ones whose answer may still come.
    var late: NodeSet { failed.filter { others[$0].isLate } }

    /// Whether every node has answered, failed or timed out.
    var isComplete: Bool { pending.isEmpty }

    /// Nodes that have our key, whatever they say about its number.
    var locked: NodeSet { granted.union(tooLow) }

    /// Nodes that refused or failed.
    var declined: NodeSet { refused.union(failed) }
}

extension Tally: Hashable {
    package static func == (one: Tally, other: Tally) -> Bool { one.votes == other.votes }
    package func hash(into hasher: inout Hasher) { hasher.combine(votes) }
}
