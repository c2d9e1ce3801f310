internal import Redlock
internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockRedis
internal import RedlockText

/// A node's handshake and clock readings, collected through the same transport that clients use.
struct StoreAnswers: Sendable {
    var store: Store
    var handshake: Handshake
    /// The time at which the handshake was received.
    var answeredAt: Instant
    var clock: [NodeAnswers.ClockSample]
}

extension Probe {
    /// Connects to a node of any store, and collects its handshake and clock readings. Blocks the calling thread.
    static func greet(_ address: NodeAddress, until deadline: Int64) throws(ProbeFailure) -> StoreAnswers {
        let transport = try startTransport {
            TransportFactory.make(to: [address], loop: $0, identity: .anonymous, isReadOnlyClient: true)
        }
        defer { transport.end() }
        var answers = StoreAnswers(
            store: address.store, handshake: .unfit(""), answeredAt: now, clock: [])
        while true {
            guard let event = transport.next(until: deadline) else { throw .connection(.connectTimedOut) }
            if case .connected(let handshake) = event {
                answers.handshake = handshake
                break
            }
            try check(event)
        }
        answers.answeredAt = now
        for _ in 0..<clockSamples {
            let wall = WallClock.microseconds
            let sentAt = now
            transport.send([Command(asking: .clock)])
            guard let event = transport.next(until: deadline) else { throw .connection(.answerTimedOut) }
            try check(event)
            guard case .answers(let all) = event, let answer = all.first else { continue }
            answers.clock.append(.init(sentAt: wall, roundTrip: now - sentAt, answer: answer))
        }
        return answers
    }

    /// Finds out which of a node's servers accept writes, and returns one address for each. Skips the check and returns
    /// an empty array if the node's hosts resolve to only one address.
    static func primaries(of address: NodeAddress, until deadline: Int64) -> [String] {
        let servers = address.members.flatMap { member -> [NodeAddress] in
            guard case .tcp(let host, let port) = member else { return [address.server(member)] }
            let found = (try? SocketAddress.resolve(host: host, port: port, numeric: false).get()) ?? []
            return found.compactMap(\.numericHost).map { address.server(.tcp(host: $0, port: port), hostName: host) }
        }
        guard servers.count > 1 else { return [] }
        var seen: Set<String> = []
        return servers.compactMap { server in
            // Limit the time for each address, so that a hung server leaves time for the others.
            let end = min(BootClock.nanoseconds + addressLimit, (BootClock.nanoseconds + deadline) / 2)
            let name = try? greet(server, until: end).handshake.primary.get().name
            return name.flatMap { seen.insert($0).inserted ? server.endpoint.description : nil }
        }
    }

    /// The timeout for each address of a node that has several, in nanoseconds.
    private static let addressLimit: Int64 = 3_000_000_000

    /// Throws if the event reports that the connection was closed.
    private static func check(_ event: ConnectionEvent) throws(ProbeFailure) {
        guard case .closed(let reason, let kind) = event else { return }
        switch kind {
        case .refused: throw .connection(.refused)
        case .unreachable: throw .connection(.unreachable(reason))
        case .turnedAway, .denied, .notReady: throw .givesNoLocks(reason)
        }
    }
}

extension ServerReport {
    /// Builds the report from the handshake and clock readings of a SQL or etcd node.
    ///
    /// - Parameter policy: The policy of the lock's clients.
    init(_ answers: StoreAnswers, policy: Policy) {
        self.init()
        store = answers.store
        version = Version(product: answers.store.name)
        roundTrip = RoundTrip(answers.clock)
        clock = answers.store.capabilities.hasWallClock ? ClockOffset(answers.clock) : nil
        guard case .server(let serverInfo) = answers.handshake else { return }
        check(serverInfo, at: answers.answeredAt, policy: policy)
        runID = serverInfo.name?.excerpt()
        remarks = serverInfo.remarks
        isReplica = serverInfo.isReplica
    }
}
