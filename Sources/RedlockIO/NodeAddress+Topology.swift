internal import RedlockPlatform

// Nodes that consist of several Redis servers, and the addresses of those servers.

extension NodeAddress {
    /// What the ``members`` of a Redis node are.
    package enum Topology: Hashable, Sendable {
        /// A server. It may turn out to be a member of a cluster.
        case single
        /// Sentinels that know the primary by this name. Without credentials of their own, they get those of the primary.
        case sentinel(name: String, credentials: Secret?)
        case cluster
    }

    /// The address of one server of this node.
    ///
    /// Servers are often announced by IP address, and certificates are for names. So the certificate of such a server must be for
    /// the host name that it announces, or else for the host name of the URL.
    package func server(_ other: Endpoint, hostName: String? = nil) -> NodeAddress {
        var server = self
        server.endpoint = other
        server.otherMembers = []
        server.topology = .single
        if tls?.serverName == nil, other.hostName == nil { server.tls?.serverName = hostName ?? endpoint.hostName }
        return server
    }

    /// Whether it has a password for its servers or for its Sentinels.
    package var hasPassword: Bool { password != nil || sentinel(endpoint).password != nil }

    /// The address of one of its Sentinels.
    package func sentinel(_ member: Endpoint) -> NodeAddress {
        var sentinel = server(member)
        sentinel.database = 0
        if case .sentinel(_, let credentials?) = topology { sentinel.use(credentials) }
        return sentinel
    }
}

extension NodeAddress.Endpoint {
    /// An address that a server has announced; nil if it is none. Without a host, it is on the machine of the sender.
    package init?(host: some StringProtocol, port: some StringProtocol, from sender: Self) {
        guard let port = UInt16(port), port > 0, host.utf8.count <= 255, !host.contains(" "), host.printable == host
        else { return nil }
        switch sender {
        case _ where !host.isEmpty && host != "?":
            self = .tcp(host: SocketAddress.canonical(host.lowercased()), port: port)
        case .tcp(let host, _): self = .tcp(host: host, port: port)
        case .unix: self = sender
        }
    }

    /// Nil for an IP address or a path.
    fileprivate var hostName: String? {
        guard case .tcp(let host, _) = self, !host.contains(":"), host.contains(where: \.isLetter) else { return nil }
        return host
    }
}
