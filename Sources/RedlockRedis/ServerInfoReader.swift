package import RedlockCore
internal import RedlockPlatform

/// Parses ``ServerInfo`` from a server's replies to a handshake or a probe (the periodic check of an open connection).
///
/// Redis-compatible servers and proxies omit some fields, and users may lack permissions. A value that is unavailable
/// or invalid is nil.
package enum ServerInfoReader {
    /// Returns the commands of a handshake, and of a probe, the periodic check of an open connection. INFO is sent once
    /// per section, because Redis before 7.0 accepts only one section at a time.
    package static func probe(markerKey: [UInt8]) -> [[[UInt8]]] {
        [["INFO", "server"], ["INFO", "replication"], ["TIME"]].map(\.words) + [["GET"].words + [markerKey]]
            + [stats, ["INFO", "memory"]].map(\.words)
    }

    /// The command whose reply has `evicted_keys`.
    static let stats = ["INFO", "stats"]

    static let probeReplies = 6
    /// The indices of the replies that contain the data-loss marker and `evicted_keys`.
    static let markerReply = 3
    static let statsReply = 4

    /// The server cannot serve commands yet. Retry later.
    package struct NotReady: Error, Hashable {
        package enum Cause: Hashable, Sendable {
            /// The server is loading its data into memory.
            case loading
            /// The server is busy with a long-running script, and rejects all other commands.
            case script
            /// The server, or a proxy in front of it, has another problem that may be temporary.
            case other
        }

        package let cause: Cause
        package let reason: String
    }

    /// Parses the server's identity, role, clock and replicas. Throws if the server cannot serve commands yet.
    ///
    /// - Parameter replies: The replies to the commands of ``probe(markerKey:)``, in the same order. Those to
    ///   the commands for the server's persistence or durability may follow.
    package static func handshake(_ replies: [Reply]) throws(NotReady) -> Handshake {
        let info = info(in: replies)
        guard info.mode != "sentinel" else {
            return .unfit("this is a Sentinel; write redis+sentinel://HOST:PORT/NAME")
        }
        if let major = info["redis_version"].flatMap({ Int($0.prefix(while: \.isNumber)) }),
            major < CommandTrial.oldestRedis
        {
            return .unfit("this is Redis \(major); upgrade it to Redis \(CommandTrial.oldestRedis) or later")
        }
        var serverInfo = ServerInfo()
        for (command, reply) in zip(["INFO", "INFO", "TIME", "GET of the data-loss marker"], replies) {
            guard case .error(let text) = reply else { continue }
            // The server is not ready if it is loading data or running a long script, or if INFO has a transient error.
            // After any other error the server can still grant locks, so continue.
            if let cause = transientCause(of: text), command == "INFO" || cause != .other {
                throw NotReady(cause: cause, reason: "\(command): \(text)")
            }
            if command != "INFO" { serverInfo.clockProblem = serverInfo.clockProblem ?? "\(command): \(text)" }
        }
        if let wall = Answer([replies[2]], to: .clock).wallClock {
            if case .text(let text) = replies[markerReply] {
                serverInfo.clock = wall
                serverInfo.marker = text
            }
            if case .null = replies[markerReply] { serverInfo.clock = wall }
        }
        readIdentity(info, into: &serverInfo)
        if serverInfo.incarnation == nil { serverInfo.identityProblem = identityProblem(replies[0]) }
        serverInfo.replicas = replicas(info)
        serverInfo.evictionPolicy = info.evictionPolicy.map { InfoText.printable($0) }
        serverInfo.evictions = info["evicted_keys"].flatMap { Int64($0) }
        if replies.count == Question.persistence.replies {
            serverInfo.persistence = ServerInfo.Persistence(info, replies: replies)
        } else if replies.count == probeReplies + ServerInfo.Durability.commands.count {
            serverInfo.durability = ServerInfo.Durability(replies)
        }
        return .server(serverInfo)
    }
}

extension ServerInfoReader {
    /// Returns the cause of a transient error, or nil for a permanent error such as `NOPERM`.
    ///
    /// After a transient error the client must retry, or it could miss a server restart. After a permanent error the
    /// client must not retry, or the node would never vote.
    private static func transientCause(of error: String) -> NotReady.Cause? {
        switch error.prefix(while: { $0 != " " }) {
        case "LOADING": return .loading
        case "BUSY": return .script
        case "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN": return .other
        case "NOPERM", "NOAUTH": return nil
        default: break
        }
        let words = error.lowercased()
        return outagePhrases.contains(where: words.contains) ? .other : nil
    }

    private static let outagePhrases = [
        "no upstream", "upstream failure", "upstream connection", "timeout", "timed out", "connection refused",
        "connection reset", "try again", "overload",
    ]
}

// MARK: - INFO

extension ServerInfoReader {
    /// Parses the `INFO` sections in the replies to a probe or a handshake, and in any replies that follow them.
    ///
    /// The data-loss marker is skipped. Anybody may have written it, so its text must not be parsed as `INFO` fields.
    package static func info(in replies: [Reply]) -> InfoText {
        var info = InfoText("")
        for case .text(let text) in replies.prefix(2) + replies.dropFirst(markerReply + 1) { info.add(text) }
        return info
    }

    /// Finds `evicted_keys` in the reply to ``stats``. Skips the other fields, because this runs for every batch.
    static func evictions(in reply: Reply) -> Int64? {
        guard case .text(let text) = reply else { return nil }
        let field = "\nevicted_keys:"
        return unsafe text.withCString { info in
            unsafe strstr(info, field).map { Int64(unsafe strtoll($0 + field.utf8.count, nil, 10)) }
        }
    }

    private static func readIdentity(_ info: InfoText, into serverInfo: inout ServerInfo) {
        serverInfo.isReplica = info.isReplica == true
        // Dragonfly has no `run_id`, but draws a new `master_replid` at each start.
        serverInfo.name = word(info["run_id"]) ?? word(info["master_replid"])
        serverInfo.uptime = info["uptime_in_seconds"].flatMap { Int32($0) }.map { .seconds(Int64($0)) }
        guard let process = serverInfo.name else { return }
        // Build the server's incarnation ID, which must change at every restart and every promotion. `run_id` changes
        // only at a restart. So combine it with `master_replid2`, which changes at a promotion: it is set to the former
        // primary's replication ID.
        let former = word(info["master_replid2"]).flatMap { $0.allSatisfy { $0 == "0" } ? nil : $0 }
        // Redis clears `master_replid2` after an hour without replicas, which must not look like a data loss. So fall
        // back to the incarnation ID in the data-loss marker, if `run_id` has not changed.
        let recorded = serverInfo.marker.flatMap { DataLossMarker($0)?.incarnation }.flatMap {
            $0.hasPrefix("\(process)/") ? $0 : nil
        }
        serverInfo.incarnation = former.map { "\(process)/\($0)" } ?? recorded ?? process
    }

    /// Explains why a reply to INFO does not identify the server.
    private static func identityProblem(_ reply: Reply) -> String {
        guard case .error(let text) = reply else { return "INFO has neither run_id nor master_replid" }
        return text.hasPrefix("NOPERM") ? "this user may not run INFO; add +info to its ACL" : "INFO: \(text)"
    }

    /// Counts the replicas that INFO lists as `online`. A replica is `following` if its lag is at most 1 s, and
    /// `lagging` otherwise.
    ///
    /// A replica behind a network partition stays `online` while its lag grows. A promoted replica leaves the list at
    /// once. Dragonfly's `lag` counts records instead of seconds, so it says nothing.
    private static func replicas(_ info: InfoText) -> ServerInfo.Replicas? {
        guard let online = info.onlineReplicas else { return nil }
        let following = online.count { $0.replicaOffset == nil || $0.contains("lag=0") || $0.contains("lag=1") }
        return ServerInfo.Replicas(following: following, lagging: online.count - following)
    }

    /// Returns the text if it is an ID that fits in the data-loss marker: 1 to 128 visible ASCII characters. Redis IDs
    /// have 40 characters.
    private static func word(_ text: Substring?) -> String? {
        guard let text, (1...128).contains(text.utf8.count), text.utf8.allSatisfy({ (0x21...0x7e).contains($0) }) else {
            return nil
        }
        return String(text)
    }

    /// Finds a setting in the reply to CONFIG GET or HELLO, where names and values alternate.
    package static func setting(_ name: String, words: [Reply]) -> String? {
        var index = 0
        while index + 1 < words.count {
            if words[index] == .text(name), case .text(let value) = words[index + 1] { return value }
            index += 2
        }
        return nil
    }
}

// MARK: - Turned away

extension Reply {
    /// Whether this error means that the server rejects the client and closes the connection, because of protected mode
    /// or too many clients.
    package var turnsAway: Bool {
        guard case .error(let text) = self else { return false }
        return text.hasPrefix("DENIED") || text.hasPrefix("ERR max number of clients")
    }
}
