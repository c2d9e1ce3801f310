internal import RedlockPlatform

// URLs of nodes that consist of several Redis servers, and the addresses of those servers.

extension NodeAddress {
    /// What the ``members`` of a Redis node are.
    package enum Topology: Hashable, Sendable {
        /// A server. It may turn out to be a member of a cluster.
        case single
        /// Sentinels that know the primary by this name. Without credentials of their own, they get those of the primary.
        case sentinel(name: String, credentials: Secret?)
        case cluster
    }

    private static let sentinelPort: UInt16 = 26_379

    /// Splits `redis+sentinel`, `rediss-cluster`, `sentinel` and the like into the scheme of a single server and the topology.
    private static func split(scheme: some StringProtocol) -> (server: String, isSentinel: Bool)? {
        var words = scheme.lowercased().split { $0 == "+" || $0 == "-" }
        guard let last = words.popLast(), ["sentinel", "cluster"].contains(last), words.count <= 1 else { return nil }
        let server = String(words.first ?? "redis")
        return ["redis", "rediss", "valkey", "valkeys"].contains(server) ? (server, last == "sentinel") : nil
    }

    /// Whether the URL may have several hosts with commas between them.
    package static func hasMembers(_ url: String) -> Bool {
        let scheme = url.prefix { $0 != ":" }
        return url.contains("://") && (scheme.lowercased() == "etcd" || split(scheme: scheme) != nil)
    }

    /// Parses `[user:password@]a,b,c/NAME[/database][?options]` of Sentinels, or the same without `/NAME` of a cluster. Returns nil
    /// for another scheme.
    static func parseTopology(_ rest: Substring, scheme: String, url: String) throws(ParseError) -> NodeAddress? {
        guard let (server, isSentinel) = split(scheme: scheme) else { return nil }
        let form = isSentinel ? "redis+sentinel://a:26379,b:26379,c:26379/NAME" : "redis+cluster://a:6379,b:6379"
        guard !optionsHoldAt(rest), !rest.contains("#") else { throw error(url, "write \(form) (\(writing))") }
        let (credentials, location) = splitAtLastAt(rest)
        let mark = location.firstIndex(of: "?") ?? location.endIndex
        var path = location[..<mark].split(separator: "/", omittingEmptySubsequences: false)[...]
        var address = try NodeAddress(
            members: path.removeFirst(), defaultPort: isSentinel ? sentinelPort : defaultPort, url: url)
        (address.user, address.password) = try parseCredentials(credentials, url: url)
        var options = location[mark...].dropFirst().split(separator: "&")
        func option(_ name: String) throws(ParseError) -> String? {
            guard let index = options.firstIndex(where: { $0.hasPrefix("\(name)=") }) else { return nil }
            return try percentDecoded(options.remove(at: index).dropFirst(name.count + 1), url: url)
        }
        address.topology = .cluster
        if isSentinel {
            guard let name = path.popFirst(), !name.isEmpty else {
                throw error(url, "the name of the primary is missing; write \(form)")
            }
            let own = try Secret(user: option("sentinel-user"), password: option("sentinel-password"))
            address.topology = .sentinel(
                name: try percentDecoded(name, url: url), credentials: own.password == nil ? nil : own)
        }
        if case let database = path.joined(separator: "/"), !database.isEmpty {
            address.database = try parseDatabase(database[...], url: url)
        }
        if server == "rediss" || server == "valkeys" {
            guard TLSSettings.isSupported else { throw error(url, TLSSettings.missing) }
            address.tls = try parseTLSOptions(options.joined(separator: "&")[...], scheme: "rediss", url: url)
        } else if !options.isEmpty {
            let own = isSentinel ? "sentinel-user, sentinel-password, " : ""
            throw error(url, "its options are \(own)password-file; those for TLS need rediss+")
        }
        return address
    }

    /// Parses hosts with commas between them.
    init(members text: Substring, defaultPort: UInt16, url: String) throws(ParseError) {
        var members: [Endpoint] = []
        for authority in text.split(separator: ",", omittingEmptySubsequences: false) {
            let (host, port) = try Self.parseAuthority(authority, defaultPort: defaultPort, url: url)
            members.append(.tcp(host: SocketAddress.canonical(host.lowercased()), port: port))
        }
        guard members.count <= Self.mostMembers else {
            throw Self.error(url, "name at most \(Self.mostMembers) members")
        }
        guard Set(members).count == members.count else { throw Self.error(url, "name each member once") }
        // Sorted, so that the node has one name in tickets and lists.
        members.sort { $0.description < $1.description }
        self.init(endpoint: members[0], otherMembers: Array(members.dropFirst()))
    }

    /// The address of one server of this node.
    ///
    /// Servers are often announced by IP address, and certificates are for names. So the certificate of such a server must be for
    /// the host name that it announces, or else for the host name of the URL.
    package func server(_ other: Endpoint, hostName: String? = nil) -> NodeAddress {
        var server = self
        (server.endpoint, server.otherMembers, server.topology) = (other, [], .single)
        if tls?.serverName == nil, other.hostName == nil { server.tls?.serverName = hostName ?? endpoint.hostName }
        return server
    }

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
