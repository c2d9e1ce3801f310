internal import PrintableText
package import RedlockCore

/// Reads ``NodeFacts`` from a server's replies to the questions of the greeting.
///
/// It checks every field. If a field is missing, occurs twice or has an impossible value, the greeting is malformed,
/// and the reason is reported.
package enum NodeFactsReader {
    /// The commands that ask for the facts. Redis before 7.0 accepts one section of INFO at a time. The pattern matches
    /// `appendfsync` and `no-appendfsync-on-rewrite` in all versions.
    package static let questions = [
        ["INFO", "server"], ["INFO", "persistence"], ["INFO", "replication"], ["CONFIG", "GET", "*appendfsync*"],
    ]

    /// Valid lengths of a run ID, in bytes. Those of Redis have 40.
    private static let runIDBytes = 1...128

    private struct Malformed: Error {
        let reason: String
    }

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

    /// - Parameter answers: The replies to ``questions``, in the same order.
    package static func greeting(_ answers: [Reply]) throws(NotReady) -> Greeting {
        guard answers.count == questions.count else { return .malformed("\(answers.count) answers") }
        if case .text(let text) = answers[0], InfoText(text).mode == "sentinel" {
            return .unfit("it is a Sentinel, not a server of data")
        }
        for (question, answer) in zip(questions, answers).prefix(3) {
            if case .error(let text) = answer {
                let words = "\(question[0]): \(text)"
                if let cause = passing(text) { throw NotReady(cause: cause, reason: words) }
                return .unknown(words)
            }
        }
        // While Redis loads its append-only file, INFO says that there is none.
        if case .text(let text) = answers[1], InfoText(text)["loading"] == "1" {
            throw NotReady(cause: .loading, reason: "it is loading its data")
        }
        do throws(Malformed) {
            let server = try fields(of: answers[0])
            let persistence = try fields(of: answers[1])
            let replication = try fields(of: answers[2])
            return .server(
                NodeFacts(
                    runID: try runID(server), uptime: try uptime(server),
                    durability: try durability(persistence, answers[3]), isReplica: try isReplica(replication),
                    lineage: lineage(replication)))
        } catch {
            return .malformed(error.reason)
        }
    }
}

extension NodeFactsReader {
    /// Returns why an error is temporary, or nil if it is permanent: forbidden by an ACL, a renamed command, or a proxy
    /// without this command.
    ///
    /// Proxies have their own texts, so only known words for temporary trouble count. After a temporary error the
    /// server is asked again, because the reply may reveal a restart. After a permanent one it is not, or the node
    /// would never vote.
    private static func passing(_ error: String) -> NotReady.Cause? {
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

extension NodeFactsReader {
    private static func fields(of answer: Reply) throws(Malformed) -> InfoText {
        guard case .text(let text) = answer else { throw Malformed(reason: "the reply to INFO is not text") }
        let fields = InfoText(text)
        if let name = fields.repeated { throw Malformed(reason: "INFO says \(quoted(name)) twice") }
        return fields
    }

    private static func value(_ name: String, _ fields: InfoText) throws(Malformed) -> Substring {
        guard let value = fields[name] else { throw Malformed(reason: "INFO lacks \(name)") }
        return value
    }

    private static func runID(_ fields: InfoText) throws(Malformed) -> String {
        let text = try value("run_id", fields)
        guard runIDBytes.contains(text.utf8.count), text.utf8.allSatisfy({ (0x21...0x7e).contains($0) }) else {
            throw Malformed(reason: "INFO says run_id is \(quoted(text))")
        }
        return String(text)
    }

    /// The uptime. Negative if the server's clock was set back after the start. More than a million days is malformed.
    private static func uptime(_ fields: InfoText) throws(Malformed) -> Nanoseconds {
        let text = try value("uptime_in_seconds", fields)
        guard let seconds = Int64(text), (-86_400_000_000...86_400_000_000).contains(seconds) else {
            throw Malformed(reason: "INFO says uptime_in_seconds is \(quoted(text))")
        }
        let longest = Limits.longestUptime.count / 1_000_000_000
        return .seconds(min(max(seconds, -longest), longest))
    }

    private static func isReplica(_ fields: InfoText) throws(Malformed) -> Bool {
        let role = try value("role", fields)
        switch role {
        case "master": return false
        case "slave", "replica": return true
        default: throw Malformed(reason: "INFO says role is \(quoted(role))")
        }
    }

    /// The replication IDs. Nil for Redis before 4.0 and some compatible servers.
    private static func lineage(_ fields: InfoText) -> NodeFacts.Lineage? {
        guard let present = fields["master_replid"], let earlier = fields["master_replid2"] else { return nil }
        let hasEarlier = !earlier.allSatisfy { $0 == "0" }
        return NodeFacts.Lineage(present: String(present), beforePromotion: hasEarlier ? String(earlier) : nil)
    }

    private static func quoted(_ text: Substring) -> String { "'\(text.excerpt(40))'" }
}

// MARK: - Durability

extension NodeFactsReader {
    /// Whether the server syncs every write. INFO says whether it keeps an append-only file, and only CONFIG says how
    /// often that is synced.
    ///
    /// With `no-appendfsync-on-rewrite`, "always" is not enough: the server does not sync while a child process writes.
    ///
    /// If the append-only file is switched on at run time, it counts only after its first rewrite. A crash before that
    /// loses all writes since then. Servers do not distinguish the first rewrite from later ones, so the file does not
    /// count during any of them.
    private static func durability(
        _ fields: InfoText, _ settings: Reply
    ) throws(Malformed) -> NodeFacts.Durability {
        // Compatible servers with another storage do not report a log. They may vote once they have been up for long
        // enough.
        guard let isEnabled = fields["aof_enabled"] else { return .unknown("INFO does not say aof_enabled") }
        guard isEnabled == "1" else {
            guard isEnabled == "0" else { throw Malformed(reason: "INFO says aof_enabled is \(quoted(isEnabled))") }
            return .no
        }
        guard let status = fields["aof_last_write_status"] else {
            return .unknown("INFO does not say aof_last_write_status")
        }
        guard status == "ok" else { return .no }
        guard fields["aof_rewrite_in_progress"] == "0", fields["aof_rewrite_scheduled"] == "0",
            fields["aof_last_bgrewrite_status"] == "ok"
        else { return .no }
        switch settings {
        case .error(let text):
            return .unknown("CONFIG GET appendfsync: \(text)")
        case .list(let words):
            guard let policy = setting("appendfsync", words),
                let exception = setting("no-appendfsync-on-rewrite", words)
            else { return .unknown("CONFIG GET does not return appendfsync and no-appendfsync-on-rewrite") }
            return policy == "always" && exception == "no" ? .everyWrite : .no
        default:
            return .unknown("the reply to CONFIG GET is not a list")
        }
    }

    /// Finds a setting in the reply to CONFIG GET, where names and values alternate.
    package static func setting(_ name: String, _ words: [Reply]) -> String? {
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
