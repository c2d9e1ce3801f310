/// What a server says about itself when a connection to it is made, and when it is asked again. It may be wrong; the
/// core decides what follows from it.
package struct NodeFacts: Hashable, Sendable {
    /// Whether the server's grants survive a crash.
    package enum Durability: Hashable, Sendable {
        /// Every write is on the disk before it is answered.
        case everyWrite
        case no
        /// It keeps a log, but does not say how often it writes that to the disk. Treated like `no`.
        case unknown(String)
    }

    /// Names this one process: a restarted server has a different run ID, and so does every other server.
    package var runID: String
    /// Measured by the server's wall clock, so it is wrong if that clock was set. In whole seconds on the wire.
    package var uptime: Nanoseconds
    package var durability: Durability
    package var isReplica: Bool
    /// The names of the server's data set, now and before its last promotion; nil if it does not report them.
    package var lineage: Lineage?
    /// Nil for a store whose data has no record of its past.
    package var provenance: Provenance?
    /// Names the cluster, if the server shares its keys with other members. All members together have one vote.
    package var cluster: String?
    /// For `redlock doctor`. Nothing is decided by them.
    package var remarks: [Remark] = []

    package init(
        runID: String, uptime: Nanoseconds, durability: Durability, isReplica: Bool = false, lineage: Lineage? = nil
    ) {
        self.runID = runID
        self.uptime = uptime
        self.durability = durability
        self.isReplica = isReplica
        self.lineage = lineage
    }

    /// `master_replid` and `master_replid2`.
    ///
    /// A replica that is promoted keeps its primary's name as its second name, and takes a new first name. A primary
    /// that drops its backlog takes a new first name, and has no second name.
    package struct Lineage: Hashable, Sendable {
        package var present: String
        /// Nil if the server was not promoted since its start.
        package var beforePromotion: String?

        package init(present: String, beforePromotion: String? = nil) {
            self.present = present
            self.beforePromotion = beforePromotion
        }
    }

    /// Something that an operator should know about a server, as text.
    package struct Remark: Hashable, Sendable {
        package var seen: String
        package var risk: String
        package var change: String
        /// Whether the server grants no locks because of it.
        package var costsVote: Bool

        package init(seen: String, risk: String, change: String, costsVote: Bool = false) {
            self.seen = seen
            self.risk = risk
            self.change = change
            self.costsVote = costsVote
        }
    }

    /// Nodes with the same name have one vote between them.
    package var voterName: String { cluster ?? runID }

    /// Whether the server was a replica at some time since its start.
    var wasPromoted: Bool { !isReplica && lineage?.beforePromotion != nil }

    /// Whether the same process was a replica in between, or has stopped being one.
    func wasPromoted(since earlier: NodeFacts) -> Bool {
        guard !isReplica else { return false }
        return earlier.isReplica || wasPromoted && earlier.lineage != nil && earlier.lineage != lineage
    }

    /// A replica has only what it was sent so far, however well it keeps that.
    var isDurable: Bool { durability == .everyWrite && !isReplica }
}

/// The result of asking a server for its ``NodeFacts``.
package enum Greeting: Hashable, Sendable {
    case server(NodeFacts)
    /// The server gives no locks, and why.
    case unfit(String)
    /// The server may not be asked (an ACL, a proxy), and why.
    case unknown(String)
    /// The server's answer makes no sense, and what it is.
    case malformed(String)
}

extension Greeting {
    static let replica = "it is a replica; writes go to its primary"

    /// Why no locks can be taken on the server, whatever it answers to commands; nil if no reason is known.
    ///
    /// A replica that accepts writes loses them when it is next synchronised.
    var unfitness: String? {
        switch self {
        case .server(let facts) where facts.isReplica: Self.replica
        case .unfit(let reason): reason
        case .server, .unknown, .malformed: nil
        }
    }
}

extension NodeFacts.Remark {
    /// For a client that only looks, and so begins no bar.
    package static let unmet = NodeFacts.Remark(
        seen: "no client has met this server with this data yet",
        risk: "The time until it votes may count only from the first client. The doctor is none.",
        change: "When the clients' address leads to this server, start one: `redlock run -n first -- true`.")
}
