/// What a server says about itself in the handshake of a connection, and in each later probe. The core decides what follows
/// from it. A fact that the server does not report, or reports in a form that makes no sense, is nil.
package struct ServerInfo: Hashable, Sendable {
    /// Two addresses that lead to the same name have one vote between them.
    package var name: String?
    /// A word that changes whenever the server may have lost writes: for Redis at a restart and at a promotion.
    package var incarnation: String?
    /// For how long the server's process has been running, to within 1 s.
    package var uptime: Nanoseconds?
    /// Nil if the server does not show its replicas to this user.
    package var replicas: Replicas?
    /// Whether Sentinels may be replacing the server by a replica that it does not list.
    package var mayBeReplaced = false
    package var isReplica: Bool
    /// The server's wall clock, as the time since 1970. Nil if it or the record may not be read.
    package var clock: Nanoseconds?
    /// The text of the ``DataLossMarker``; nil if there is none.
    package var marker: String?
    /// How much of the dial had passed when the server's address was known. The connection confirms the server from then on.
    package var lookupTime = Nanoseconds.zero
    /// What the server does not show, and why. For people.
    package var hidden: String?
    /// The permission that the user lacks to read the incarnation, such as `+info`.
    package var missingPermission: String?
    /// The policy by which the server evicts keys when its memory is full; nil if it evicts none.
    package var evictionPolicy: String?
    /// For `redlock doctor`. Nothing is decided by them.
    package var remarks: [Remark] = []

    package init(
        name: String? = nil, incarnation: String? = nil, isReplica: Bool = false,
        clock: Nanoseconds? = nil, marker: String? = nil
    ) {
        self.name = name
        self.incarnation = incarnation
        self.isReplica = isReplica
        self.clock = clock
        self.marker = marker
    }

    /// The record, if it is valid and holds for this incarnation. If the incarnation is unknown, any valid record holds.
    package var ownMarker: DataLossMarker? {
        guard let text = marker, let stored = DataLossMarker(text), stored != .deposed else { return nil }
        return incarnation == nil || incarnation == stored.incarnation ? stored : nil
    }

    /// The replicas that a server lists. One that is still receiving its first copy is left out: it has nothing to be promoted with.
    package struct Replicas: Hashable, Sendable {
        package let listed: Int
        /// How many of them follow without lag. A SQL server shows no lag, so all of its replicas count.
        package let following: Int

        package init(following: Int, lagging: Int = 0) {
            self.following = following
            listed = following + lagging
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
}

/// The result of asking a server for its ``ServerInfo``.
package enum Handshake: Hashable, Sendable {
    case server(ServerInfo)
    /// The server gives no locks, and why.
    case unfit(String)

    static let replica = "the server is a replica; only the primary accepts writes"

    /// The facts of a server on which locks can be acquired, or the reason why none can.
    ///
    /// A replica that accepts writes loses them when it is next synchronised.
    package var primary: Result<ServerInfo, NodeError> {
        switch self {
        case .server(let info): info.isReplica ? .failure(NodeError(.replica, Self.replica)) : .success(info)
        case .unfit(let reason): .failure(NodeError(.other, reason))
        }
    }
}
