internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockRedis

// Sends the doctor's commands to one Redis node and collects the replies. The command evaluates the results.

extension Probe {
    /// The number of clock readings. The offset is computed from the reading with the shortest round trip.
    static let clockSamples = 7
    /// The time budget for clock readings. A slow server gets fewer than ``clockSamples`` readings.
    private static let samplingTime = Nanoseconds.seconds(1)
    /// The timeout for detecting whether a server uses TLS, in nanoseconds.
    private static let detectionLimit: Int64 = 1_000_000_000

    /// Queries the primary of a Redis node, or of each of the node's partitions. Returns the first report that shows a
    /// quarantine. If no report does, returns the first report.
    static func ask(
        node: NodeAddress, key: [UInt8], keySpaces: [KeySpace], policy: Policy,
        until deadline: Int64
    ) throws(ProbeFailure) -> ServerReport {
        if node.topology == .single {
            let answers = try ask(node, key: key, keys: keySpaces[0], until: deadline)
            guard answers.infoReplies.contains(where: \.showsCluster) else {
                return ServerReport(answers, policy: policy)
            }
        }
        let (locations, missing) = try Location.all(of: node, keySpaces: keySpaces, until: deadline)
        var reports: [ServerReport] = []
        for location in locations {
            let tag = location.keys.tag
            var answers = try ask(location.server, key: tag + key, keys: location.keys, until: deadline)
            answers.isOneOfSeveral = true
            reports.append(ServerReport(answers, policy: policy))
        }
        var report = reports.first { $0.quarantine != nil } ?? reports[0]
        report.topology = TopologyReport(of: node, locations: locations, until: deadline)
        report.topology?.missing = missing
        return report
    }

    /// Queries one Redis server. After a failure, checks whether the URL and the server disagree about using TLS.
    ///
    /// - Parameters:
    ///   - key: A key that no client uses, on which the permissions are tested.
    ///   - deadline: A time on ``BootClock``. Applies to everything except the host name lookup.
    private static func ask(
        _ address: NodeAddress, key: [UInt8], keys: KeySpace, until deadline: Int64
    ) throws(ProbeFailure) -> NodeAnswers {
        // Reserve some time to retry without TLS. A Redis server without TLS never answers a TLS handshake, so the
        // first try would otherwise use all the time.
        let reserve = address.tls == nil ? 0 : min(detectionLimit, (deadline - BootClock.nanoseconds) / 5)
        do throws(ProbeFailure) {
            return try askAll(address, key: key, keys: keys, until: deadline - reserve)
        } catch {
            if isUnexpectedEnd(error), speaksTLS(address, until: deadline) { throw .speaksTLS }
            if error == .connection(.answerTimedOut), address.tls != nil, address.speaksPlainRedis(until: deadline) {
                throw .connection(.tls(TLSFailure(.plainServer, description: "the server does not speak TLS")))
            }
            throw error
        }
    }

    /// Whether the failure may mean that a TLS server rejected a plain connection. Redis just closes such a connection;
    /// other servers send a TLS alert first.
    private static func isUnexpectedEnd(_ failure: ProbeFailure) -> Bool {
        switch failure {
        case .connection(.ended), .connection(.notRedis): true
        default: false
        }
    }

    private static func speaksTLS(_ address: NodeAddress, until deadline: Int64) -> Bool {
        address.tls == nil && address.speaksTLS(until: min(deadline, BootClock.nanoseconds + detectionLimit))
    }

    private static func askAll(
        _ address: NodeAddress, key: [UInt8], keys: KeySpace, until deadline: Int64
    ) throws(ProbeFailure) -> NodeAnswers {
        var connection = try connect(address, until: deadline)
        try signIn(address, connection: &connection)
        let infoReplies: [Reply]
        do {
            infoReplies = try ask(ServerInfoReader.probe(markerKey: keys.marker), connection: &connection)
        } catch .connection(.ended) {
            throw .limitedProxy
        }
        let info = try ask(NodeAnswers.questions, connection: &connection)
        let answeredAt = now
        var samples: [NodeAnswers.ClockSample] = []
        repeat {
            let wall = WallClock.microseconds
            let sentAt = now
            let reply = try ask([["TIME"]], connection: &connection)[0]
            samples.append(.init(sentAt: wall, roundTrip: now - sentAt, answer: Answer([reply], to: .clock)))
        } while samples.count < clockSamples && now - answeredAt < samplingTime
        let fencedKeys = [key, Command.counterKey(of: key), keys.recentCounters, keys.lowWaterMark]
        let fencing = try ask(
            [["EVAL", "return 0", String(fencedKeys.count)].words + fencedKeys], connection: &connection)[0]
        let permissions = try ask(Permission.all.map { $0.trial(on: key) }, connection: &connection)
        var answers = NodeAnswers(
            answeredAt: answeredAt, infoReplies: infoReplies, info: info, permissions: permissions, clock: samples,
            hasPassword: address.password != nil,
            stranger: address.password == nil ? nil : askAsStranger(address, key: key, until: deadline))
        answers.fencing = fencing
        answers.durability = try ask(ServerInfo.Durability.commands, connection: &connection)
        answers.isDeclaredDurable = address.isDeclaredDurable
        answers.tls = connection.tls
        if answers.tls != nil {
            answers.plainPort = try ask([NodeAnswers.plainPortQuestion], connection: &connection)[0]
        }
        return answers
    }

    /// Returns the reply that an unauthenticated client gets. Tries DEL as well as PING, because the default user may
    /// be allowed only to PING.
    private static func askAsStranger(_ address: NodeAddress, key: [UInt8], until deadline: Int64) -> Reply? {
        do throws(ProbeFailure) {
            var connection = try connect(address, until: deadline)
            let pong = try ask([["PING"]], connection: &connection)[0]
            if case .error = pong { return pong }
            return try ask([[[UInt8]("DEL".utf8), key]], connection: &connection)[0]
        } catch {
            return nil
        }
    }

    static var now: Instant { Instant(nanoseconds: BootClock.nanoseconds) }
}
