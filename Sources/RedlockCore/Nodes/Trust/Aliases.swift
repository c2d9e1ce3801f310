// Nodes that are names of one server. Only the name that was connected first has the server's vote.
//
// If a second name voted too, it would refuse acquires, because its key is there already. But it would confirm
// extensions, repairs and releases a second time, and in another database of the server it would grant everything a
// second time. One crash would then cost several votes. So a second name is asked nothing.
//
// The vote moves to another name only when the recovery time has passed since the first name was last seen to be this
// server. By then no tally and no lease counts what the server granted under the first name.

extension [Node] {
    /// Decides whether the node's server has its vote under another name. Call it when the node has connected, before it is asked for a
    /// vote; when its connection has ended; and when its alias runs out.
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

/// The servers that answered at one node's address, now and recently, by ``ServerInfo/name``.
///
/// Two URLs may lead to the same server, whose crash would then erase two votes. The rule: *nodes that share a server have one vote
/// between them.* A node remembers its former servers for the recovery time, because their grants may still be part of a quorum.
///
/// For example, node 1 leads to server A until 10 s, and node 2 leads to A from 20 s. The two nodes count as aliases until 46 s.
struct ServerNames: Sendable {
    private struct Server: Sendable {
        var name: String
        /// The distant future while it is connected.
        var until: Instant
    }

    /// Oldest first.
    private var servers: [Server] = []

    /// Notes that a server was identified.
    mutating func recordConnection(to name: String, at now: Instant, remembering length: Nanoseconds) {
        recordDisconnection(at: now, remembering: length)
        servers.removeAll { $0.name == name }
        if servers.count == Limits.recentServers { servers.removeFirst() }
        servers.append(Server(name: name, until: .distantFuture))
    }

    /// Notes that the connection to the present server has ended.
    mutating func recordDisconnection(at now: Instant, remembering length: Nanoseconds) {
        guard let last = servers.indices.last, servers[last].until == .distantFuture else { return }
        servers[last].until = now + length
    }

    /// Until when both are names of one server; nil if they are not now.
    func shared(with other: ServerNames, at now: Instant) -> Instant? {
        let ends: [Instant] = servers.compactMap { server in
            let match = other.servers.first { $0.name == server.name }
            return match.map { min(server.until, $0.until) }
        }
        return ends.filter { $0 > now }.max()
    }
}

/// Why a node has no vote: its server has one under the name of another node.
struct Alias: Hashable, Sendable {
    /// The node that has the server's vote.
    var first: Int
    /// When to check this again; the distant future while both are connected.
    var until: Instant
}
