internal import RedlockCore
internal import RedlockIO

/// One command connection to a Redis node, which may be a single server, a primary that Sentinels monitor, or a
/// cluster.
///
/// The rule: *look up the primary before connecting, and close the connection when another server becomes the primary.*
/// So the engine needs no knowledge of the topology. To the engine, a failover or a moved slot looks as if the server
/// at the node's address had been replaced, which leads to a quarantine and a reclaim.
final class RedisNodeConnection {
    /// Creates a connection to one server, given its address, the key space and an event handler.
    typealias Connect = (NodeAddress, KeySpace, @escaping (ConnectionEvent) -> Void) -> RedisServerConnection

    private(set) var serverConnection: RedisServerConnection?
    /// The result of the Sentinel or cluster lookup; nil for a single server.
    private(set) var servers: Servers?
    private let address: NodeAddress
    private let keys: KeySpace
    private let known: KnownServers
    private let purpose: RedisTransport.Purpose
    private let connect: Connect
    private var lookup: (any Lookup)?
    private var partitionCheck: Query?
    /// The event handler; nil once the connection has closed.
    private var handler: ((ConnectionEvent) -> Void)?

    init(
        to address: NodeAddress, keys: KeySpace, known: KnownServers, for purpose: RedisTransport.Purpose,
        connect: @escaping Connect
    ) {
        self.address = address
        self.keys = keys
        self.known = known
        self.purpose = purpose
        self.connect = connect
    }

    func open(_ handler: @escaping (ConnectionEvent) -> Void) {
        self.handler = handler
        switch address.topology {
        case .sentinel(let name, _):
            find(by: SentinelLookup(of: name, at: address, known: known), keys: keys)
        case .single where !known.isCluster:
            open(at: address, keys: keys)
        case .single, .cluster:
            let keys = keys.onCluster
            find(by: ClusterLookup(of: keys, at: address, known: known), keys: keys)
        }
    }

    /// Closes the connection without delivering an event.
    func close(discardUnsent: Bool) {
        handler = nil
        lookup.take()?.close()
        partitionCheck.take()?.close()
        serverConnection.take()?.close(discardUnsent: discardUnsent)
    }

    private func fail(_ failure: ConnectionFailure) {
        // Forget which cluster member reported the primary, so that the next lookup does not prefer that member. Its
        // information may have been stale.
        known.informant = nil
        let handler = handler
        close(discardUnsent: true)
        handler?(.closed(reason: failure.reason, kind: failure.kind))
    }

    private func find(by lookup: any Lookup, keys: KeySpace) {
        self.lookup = lookup
        guard known.admitLookup() else {
            return fail(ConnectionFailure("the primary is changing too often", kind: .notReady))
        }
        lookup.start { [self] result in
            do throws(ConnectionFailure) {
                let servers = try result.get()
                self.servers = servers
                open(at: servers.primary, keys: keys)
            } catch {
                fail(error)
            }
        }
    }

    /// Handles a Sentinel's announcement of a failover: closes the connection unless it already leads to the new
    /// primary.
    func handleSwitch(to primary: NodeAddress.Endpoint) {
        guard let servers, primary != servers.primary.endpoint else { return }
        fail(ConnectionFailure("a Sentinel reports \(primary) as the new primary", kind: .notReady))
    }

    private func open(at server: NodeAddress, keys: KeySpace) {
        let serverConnection = connect(server, keys) { [self] event in
            switch event {
            case .connected(let handshake): handleHandshake(addingKnownReplicas(to: handshake))
            case .closed(let reason, let kind):
                fail(ConnectionFailure(servers == nil ? reason : "primary \(server): \(reason)", kind: kind))
            case .answers(var answers) where known.replicas > 0:
                for index in answers.indices {
                    guard case .identity(let probe) = answers[index] else { continue }
                    answers[index] = .identity(addingKnownReplicas(to: probe))
                }
                handler?(.answers(answers))
            case .handshakeError, .answers, .pushes: handler?(event)
            }
        }
        self.serverConnection = serverConnection
        serverConnection.open()
    }

    /// Marks the handshake if a failover could go unnoticed. That is possible if the Sentinels or the cluster list
    /// a replica that is not replicating from this primary.
    private func addingKnownReplicas(to handshake: Handshake) -> Handshake {
        guard case .server(var serverInfo) = handshake, let servers else { return handshake }
        if serverInfo.durability != nil { serverInfo.durability = .replicated }
        guard let shown = serverInfo.replicas, shown.following < known.replicas else { return .server(serverInfo) }
        if case .sentinel(let name, _) = address.topology {
            known.sentinelWatch.keepAsking { [address, known] in SentinelLookup(of: name, at: address, known: known) }
            serverInfo.mayBeReplaced = !known.sentinelWatch.confirms(servers.primary.endpoint)
        } else {
            serverInfo.replicas = .init(
                following: shown.following, lagging: max(shown.listed, known.replicas) - shown.following)
        }
        return .server(serverInfo)
    }

    private func handleHandshake(_ handshake: Handshake) {
        guard let serverConnection, let handler else { return }
        if serverConnection.isCluster, servers == nil {
            known.isCluster = true
            known.addressOrder = AddressOrder()
            close(discardUnsent: false)
            return open(handler)
        }
        if let servers, servers.isCutOff, case .success(let serverInfo) = handshake.primary,
            serverInfo.replicas?.following ?? 0 < max(servers.knownReplicas, serverInfo.replicas?.listed ?? 0)
        {
            let reason =
                "possible network partition: Sentinel \(servers.informant) can reach fewer than half of all Sentinels, and the primary it reports has lost a replica"
            return fail(
                ConnectionFailure(
                    "\(reason); if the other Sentinels were removed permanently, run SENTINEL RESET", kind: .notReady))
        }
        guard serverConnection.keys.isOnCluster, known.partitionCheck != .passed else {
            return handler(.connected(handshake))
        }
        checkPartitions(of: serverConnection.keys, before: handshake)
    }

    private func checkPartitions(of keys: KeySpace, before handshake: Handshake) {
        let hasMarker = (try? handshake.primary.get())?.marker != nil
        func finish(_ verdict: PartitionCheck.Verdict) {
            switch verdict {
            case .unknown(let failure) where !hasMarker: fail(failure)
            case .same, .unknown:
                known.partitionCheck = .passed
                handler?(.connected(handshake))
            case .other(let reason):
                known.partitionCheck = .due
                fail(ConnectionFailure(reason, kind: .turnedAway))
            }
        }
        guard let keeper = servers?.keeperOfCount, known.partitionCheck == .due || !hasMarker else {
            return finish(
                .unknown(ConnectionFailure("no member serves the key \(Partition.countKey)", kind: .notReady)))
        }
        known.partitionCheck = .unanswered
        let questions = PartitionCheck.questions(keys, isReadOnly: purpose == .reading)
        partitionCheck = Query(questions, at: keeper, by: known.connectors)
        partitionCheck?.start { finish(PartitionCheck.verdict($0, keys: keys)) }
    }
}
