internal import RedlockText

// Addresses of the individual Redis servers in a Sentinel or cluster deployment.

extension NodeAddress {
    /// The kind of Redis deployment: a single server, Sentinels or a cluster. The kind determines the role of the hosts
    /// in ``members``.
    package enum Topology: Hashable, Sendable {
        /// A single server, unless the handshake shows that it is a member of a cluster.
        case single
        /// A primary that Sentinels monitor. `name` is its master name. `credentials` are for the Sentinels, and
        /// default to those of the primary.
        case sentinel(name: String, credentials: Secret?)
        case cluster
    }

    /// Returns the address of one server of this node.
    ///
    /// Sentinels and clusters often announce IP addresses, but certificates are issued for host names. So if `other` is
    /// an IP address, its certificate is verified against `hostName` (by default, the host in the node's URL).
    package func server(_ other: Endpoint, hostName: String? = nil) -> NodeAddress {
        var server = self
        server.endpoint = other
        server.otherMembers = []
        server.topology = .single
        if tls?.serverName == nil, other.hostName == nil { server.tls?.serverName = hostName ?? endpoint.hostName }
        return server
    }

    /// Whether the address includes a password for the servers or for the Sentinels.
    package var hasPassword: Bool { password != nil || sentinel(endpoint).password != nil }

    /// Returns the address of one Sentinel of this node.
    package func sentinel(_ member: Endpoint) -> NodeAddress {
        var sentinel = server(member)
        sentinel.database = 0
        if case .sentinel(_, let credentials?) = topology { sentinel.use(credentials) }
        return sentinel
    }
}

extension NodeAddress.Endpoint {
    /// Parses an address that a server has announced; returns nil if the address is invalid. If the host is missing,
    /// the host of `sender` is used. A cluster writes `?` for a host that it does not know.
    package init?(host: some StringProtocol, port: some StringProtocol, from sender: Self) {
        guard let port = UInt16(port), port > 0, host.utf8.count <= 255, !host.contains(" "), host.printable == host,
            host != "?"
        else { return nil }
        switch sender {
        case _ where !host.isEmpty:
            self = .tcp(host: SocketAddress.canonical(host.lowercased()), port: port)
        case .tcp(let host, _): self = .tcp(host: host, port: port)
        case .unix: self = sender
        }
    }

    /// The host name; nil for an IP address or a Unix socket.
    fileprivate var hostName: String? {
        guard case .tcp(let host, _) = self, !host.contains(":"), host.contains(where: \.isLetter) else { return nil }
        return host
    }
}
