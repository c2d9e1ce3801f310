package import RedlockCore
internal import RedlockPlatform

/// Reads ``ServerInfo`` from a server's replies to the questions of a handshake or a probe.
///
/// Compatible servers and proxies leave out fields, and users may lack permissions. Such a fact is nil, and so is one that makes
/// no sense.
package enum ServerInfoReader {
    /// The commands of a probe. Redis before 7.0 accepts one section of INFO at a time.
    package static func probe(markerKey: [UInt8]) -> [[[UInt8]]] {
        [["INFO", "server"], ["INFO", "replication"], ["TIME"]].map(\.words) + [["GET"].words + [markerKey]]
    }

    /// The commands of a handshake: those of a probe, and those whose answers matter only when a server is first met.
    package static func handshake(markerKey: [UInt8]) -> [[[UInt8]]] {
        probe(markerKey: markerKey) + [["INFO", "memory"].words]
    }

    package static let probeReplies = 4
    /// The position of the record among the replies.
    static let markerReply = 3

    /// The server cannot serve yet. Ask it again later.
    package struct NotReady: Error, Hashable {
        package enum Cause: Hashable, Sendable {
            /// It is loading its data into memory.
            case loading
            /// A script runs for so long that the server refuses all other commands.
            case script
            /// The server or a proxy in front of it has a problem that may pass.
            case other
        }

        package let cause: Cause
        package let reason: String
    }

    /// - Parameter replies: To a ``probe(markerKey:)`` or a ``handshake(markerKey:)``, in the same order.
    package static func handshake(_ replies: [Reply]) throws(NotReady) -> Handshake {
        var info = InfoText("")
        for case .text(let text) in replies.prefix(2) + replies.dropFirst(probeReplies) { info.add(text) }
        guard info.mode != "sentinel" else {
            return .unfit("this is a Sentinel; write redis+sentinel://HOST:PORT/NAME")
        }
        var serverInfo = ServerInfo()
        for (command, reply) in zip(["INFO", "INFO", "TIME", "GET of the record"], replies) {
            guard case .error(let text) = reply else { continue }
            // Other trouble with one command does not keep the server from granting locks.
            if let cause = transientCause(of: text), command == "INFO" || cause != .other {
                throw NotReady(cause: cause, reason: "\(command): \(text)")
            }
            serverInfo.hidden = serverInfo.hidden ?? "\(command): \(text)"
            if command == "INFO", text.hasPrefix("NOPERM") { serverInfo.missingPermission = "+info" }
        }
        if let wall = Answer([replies[2]], to: .clock).wallClock {
            if case .text(let text) = replies[markerReply] {
                serverInfo.clock = wall
                serverInfo.marker = text
            }
            if case .null = replies[markerReply] { serverInfo.clock = wall }
        }
        readIdentity(info, into: &serverInfo)
        serverInfo.replicas = replicas(info)
        if let policy = info["maxmemory_policy"], policy != "noeviction", info["maxmemory"] != "0" {
            serverInfo.evictionPolicy = InfoText.printable(policy)
        }
        return .server(serverInfo)
    }
}

extension ServerInfoReader {
    /// Returns why an error is temporary, or nil if it is permanent: forbidden by an ACL, a renamed command, or a proxy
    /// without this command.
    ///
    /// Proxies have their own texts, so only known words for temporary trouble count. After a temporary error the
    /// server is asked again, because the reply may reveal a restart. After a permanent one it is not, or the node
    /// would never vote.
    private static func transientCause(of error: String) -> NotReady.Cause? {
        switch error.prefix(while: { $0 != " " }) {
        case "LOADING": return .loading
        case "BUSY": return .script
        case "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN": return .other
        case "NOPERM", "NOAUTH": return nil
        default: break
        }
        let words = error.lowercased()
        let isTrouble = trouble.contains { words.contains($0) }
        return isTrouble ? .other : nil
    }

    private static let trouble = [
        "no upstream", "upstream failure", "upstream connection", "timeout", "timed out", "connection refused",
        "connection reset", "try again", "overload",
    ]
}

// MARK: - INFO

extension ServerInfoReader {
    private static func readIdentity(_ info: InfoText, into serverInfo: inout ServerInfo) {
        serverInfo.isReplica = info["role"] == "slave" || info["role"] == "replica"
        let hasRole = serverInfo.isReplica || info["role"] == "master"
        serverInfo.name = word(info["run_id"])
        serverInfo.uptime = info["uptime_in_seconds"].flatMap { Int32($0) }.map { .seconds(Int64($0)) }
        guard let process = serverInfo.name, hasRole else {
            serverInfo.hidden = serverInfo.hidden ?? "INFO lacks \(hasRole ? "run_id" : "role")"
            return
        }
        // A promotion keeps the process. The second replication ID is then that of the former primary.
        let former = word(info["master_replid2"]).flatMap { $0.allSatisfy { $0 == "0" } ? nil : $0 }
        // Redis forgets that ID when it has had no replica for an hour. That is no new incarnation.
        let recorded = serverInfo.marker.flatMap { DataLossMarker($0)?.incarnation }.flatMap {
            $0.hasPrefix("\(process)/") ? $0 : nil
        }
        serverInfo.incarnation = former.map { "\(process)/\($0)" } ?? recorded ?? process
    }

    /// A promoted replica leaves the list at once. One that is cut off stays `online`, but its lag passes 1 s.
    private static func replicas(_ info: InfoText) -> ServerInfo.Replicas? {
        guard let count = info["connected_slaves"].flatMap({ UInt8($0) }) else { return nil }
        let online = (0..<count).compactMap { info["slave\($0)"]?.split(separator: ",") }.filter {
            $0.contains("state=online")
        }
        let following = online.count { $0.contains("lag=0") || $0.contains("lag=1") }
        return ServerInfo.Replicas(following: following, lagging: online.count - following)
    }

    /// An ID that fits into a record: 1 to 128 visible ASCII characters. Those of Redis have 40.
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
    /// Whether the server refuses the client before any command, and then closes the connection: protected mode, or too
    /// many clients.
    package var turnsAway: Bool {
        guard case .error(let text) = self else { return false }
        return text.hasPrefix("DENIED") || text.hasPrefix("ERR max number of clients")
    }
}
