// Detects nodes whose addresses lead to the same server. Only the node that connected first casts the server's vote;
// the others are *aliases*.
//
// An alias is not asked to vote. Otherwise one server could vote twice, and one crash would erase two votes.
//
// If the first node disconnects from the server, an alias takes over the vote only after a quarantine. By then, no
// round or lease still depends on a grant that came through the first node.

extension [Node] {
    /// Determines whether the node is an alias: a second address of a server that already has a vote through another
    /// node. Call this:
    ///
    /// - when the node has connected, before asking it for a vote;
    /// - when its connection has closed;
    /// - when its ``Alias`` expires.
    mutating func resolveAlias(of node: Int, into batch: inout Batch) {
        let now = batch.now
        defer { for other in indices { updateAlias(other, at: now) } }
        let known = self[node].trust.alias?.first
        if let known, isShared(node, with: known, at: now) { return }
        self[node].trust.alias = nil
        let first = indices.first {
            $0 != node && self[$0].trust.alias == nil && isShared(node, with: $0, at: now)
        }
        guard let first else { return }
        self[node].trust.alias = Alias(first: first, until: .distantFuture)
        if first != known { batch.report(.sameServer(node: node, as: first)) }
    }

    private func isShared(_ node: Int, with other: Int, at now: Instant) -> Bool {
        self[node].trust.names.shared(with: self[other].trust.names, at: now) != nil
    }

    private mutating func updateAlias(_ node: Int, at now: Instant) {
        guard let first = self[node].trust.alias?.first else { return }
        let until = self[node].trust.names.shared(with: self[first].trust.names, at: now)
        self[node].trust.alias = Alias(first: first, until: until ?? now)
    }
}

/// The servers that one node's address reaches now or has reached recently, identified by ``ServerInfo/name``.
///
/// Two URLs may lead to the same server, and one crash would then erase two votes. The rule: *nodes that share a server
/// have one vote between them.* A former server is remembered for a quarantine (at least 36 s), because its
/// grants may still be part of a quorum.
///
/// For example, node 1 disconnects from server A at 12:00:00, and node 2 connects to A at 12:00:10. The two nodes share
/// one vote until 12:00:36.
struct ServerNames: Sendable {
    private struct Server: Sendable {
        var name: String
        /// The expiry of this entry. It is `distantFuture` while the node is connected to the server.
        var until: Instant
    }

    /// The current and recent servers, oldest first.
    private var servers: [Server] = []

    /// Records that the node is now connected to the server with this name.
    mutating func recordConnection(to name: String, at now: Instant, remembering length: Nanoseconds) {
        recordDisconnection(at: now, remembering: length)
        servers.removeAll { $0.name == name }
        if servers.count == Limits.recentServers { servers.removeFirst() }
        servers.append(Server(name: name, until: .distantFuture))
    }

    /// Records that the connection to the current server has closed. The server is remembered for `length`.
    mutating func recordDisconnection(at now: Instant, remembering length: Nanoseconds) {
        guard let last = servers.indices.last, servers[last].until == .distantFuture else { return }
        servers[last].until = now + length
    }

    /// The time until which this node and `other` are treated as the same server; nil if they share no server now.
    func shared(with other: ServerNames, at now: Instant) -> Instant? {
        let ends: [Instant] = servers.compactMap { server in
            let match = other.servers.first { $0.name == server.name }
            return match.map { min(server.until, $0.until) }
        }
        return ends.filter { $0 > now }.max()
    }
}

/// Marks a node that has no vote, because it leads to the same server as another node.
struct Alias: Hashable, Sendable {
    /// The index of the node that casts the server's vote.
    var first: Int
    /// The time of the next check that the two nodes still share a server. It is `distantFuture` while both nodes are
    /// connected to that server.
    var until: Instant
}
