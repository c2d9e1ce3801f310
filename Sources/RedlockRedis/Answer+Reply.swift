package import RedlockCore

// The only place that knows what the codes of the scripts and the error words of Redis mean for a lock.

extension Answer {
    /// Reads the reply to a verb.
    package init(_ reply: Reply, to verb: Verb) {
        switch (verb, reply) {
        case (.take(_, .plain), .ok), (.take(_, .contended), .ok): self = .granted
        case (.take(_, .plain), .null): self = .refused()
        case (.take(_, .contended), _): self = Self.refusal(reply) ?? .failed(NodeError(reply))
        case (.take(_, .numbered(let offer)), .pair(1, let number)) where number == offer: self = .granted
        case (.raise(let offer), .pair(1, let number)) where number == offer: self = .granted
        case (.take(_, .numbered), .pair(2, let highest)), (.raise, .pair(2, let highest)): self = .tooLow(highest)
        case (.take(_, .numbered), .pair(let code, _)) where code != Reply.done:
            self = Self.refusal(reply) ?? .failed(NodeError(reply))
        case (.raise, .pair(0, -2)), (.extend, .integer(0)), (.release, .integer(0)): self = .missing
        case (.raise, .pair(0, _)): self = .refused()
        // The number of subscribers plus 1, or -1 if the node does not report it.
        case (.release(.nothing), .integer(let number)) where number >= -1:
            self = .released(subscribers: number > 0 ? Int(number - 1) : nil)
        case (.extend, .integer(1)), (.repair, .integer(1)), (.release, .integer(1)): self = .granted
        case (.extend, .integer(-1)), (.repair, .integer(-1)), (.release, .integer(-1)): self = .refused()
        default: self = .failed(NodeError(reply))
        }
    }

    /// Reads why a script did not take a key; nil if the reply does not say that.
    private static func refusal(_ reply: Reply) -> Answer? {
        switch reply {
        case .pair(Reply.done, let time): return .refused(.done, milliseconds: time)
        case .pair(let code, let time) where code <= 0 || code == Reply.readers || code > Reply.line + 1:
            return taken(code, time)
        case .list(let parts):
            guard parts.count == 2, case .integer(let time) = parts[0], case .text(let free) = parts[1],
                free.allSatisfy({ $0 == "0" || $0 == "1" })
            else { return nil }
            return .refused(.permitTaken(free: free.map { $0 == "1" }), milliseconds: time)
        case .error(let text) where text.hasPrefix("PERMITS "):
            return text.split(separator: " ").lazy.compactMap { Int($0) }.first.map { .refused(.otherPermits($0)) }
        default: return nil
        }
    }

    /// - Parameters:
    ///   - code: 0 for a lock of one name; -1 for the first of several; or a code of ``Reply``.
    ///   - time: What `PTTL` returned.
    private static func taken(_ code: Int64, _ time: Int64) -> Answer {
        let obstacle: Obstacle =
            switch code {
            case -Int64(Limits.names)..<0: .name(UInt8(-1 - code))
            case Reply.readers: .readers
            case Reply.line...:
                .line(ahead: Int(min((code - Reply.line) / 2, Int64(Limits.line))), isReserved: code % 2 == 1)
            default: .holder
            }
        return time == -1 ? .refused(obstacle, remaining: .forever) : .refused(obstacle, milliseconds: time)
    }

    /// Reads the replies to a question: ``Question/replies`` of them.
    package init(_ replies: [Reply], to question: Question) {
        switch question {
        case .clock: self = Self.clock(of: replies[0])
        case .key: self = Self.key(of: replies)
        case .identity:
            do { self = .identity(try NodeFactsReader.greeting(replies)) } catch {
                self = .failed(.other, error.reason)
            }
        }
    }

    private static func clock(of reply: Reply) -> Answer {
        if case .error(let text) = reply { return .failed(NodeError(reply).kind, "TIME: \(text)") }
        guard case .list(let parts) = reply, parts.count == 2, case .text(let seconds) = parts[0],
            case .text(let microseconds) = parts[1], let seconds = UInt32(seconds),
            let microseconds = Int64(microseconds),
            (0..<1_000_000).contains(microseconds)
        else { return .failed(.invalid, "TIME was answered with no time") }
        return .clock(microseconds: Int64(seconds) * 1_000_000 + microseconds)
    }

    /// - Parameter replies: To `GET`, `PTTL`, `GET` of the number, `PUBSUB NUMSUB`, and ``Script/report``. The last three may fail.
    private static func key(of replies: [Reply]) -> Answer {
        let value: String?
        switch replies[0] {
        case .text(let text): value = text
        case .error(let text) where text.hasPrefix("WRONGTYPE"): value = "a key that is not a string"
        case .null: value = nil
        case let other: return .failed(NodeError(other))
        }
        guard case .integer(let time) = replies[1], time >= -2 else { return .failed(NodeError(replies[1])) }
        var report = KeyReport()
        let beside = beside(replies[4])
        if let value, time != -2 {
            report = KeyReport(
                stored: value.utf8, rows: beside.rows,
                remaining: time == -1 ? .forever : Nanoseconds(clampingMilliseconds: time))
            if case .rows = report.value { report.rowCount = beside.count }
        }
        report.line = beside.line
        if case .text(let text) = replies[2] { report.fencingNumber = Int64(text) }
        if case .list(let pair) = replies[3], pair.count == 2, case .integer(let count) = pair[1] {
            report.subscribers = Int(count)
        }
        return .key(report)
    }

    /// Reads the reply of ``Script/report``, and skips what is malformed.
    private static func beside(_ reply: Reply) -> (count: Int, rows: [StoredValue.Row], line: [LineEntry]) {
        guard case .list(let parts) = reply, parts.count == 3, case .integer(let count) = parts[0],
            case .text(let rows) = parts[1], case .text(let line) = parts[2]
        else { return (0, [], []) }
        let holders = rows.utf8.split(separator: 0x0a).compactMap { StoredValue([UInt8]($0)).owner }
        let entries = line.utf8.split(separator: 0x0a).compactMap { text -> LineEntry? in
            let words = text.split(separator: 0x20, maxSplits: 2).map { StoredValue.cut($0) }
            guard words.count >= 2, let rank = Rank(words[0]) else { return nil }
            return LineEntry(rank: rank, want: Want(words[1]), label: words.count > 2 ? words[2] : "")
        }
        return (Int(clamping: count), holders.map { StoredValue.Row(token: $0.token, label: $0.label) }, entries)
    }
}

extension Question {
    /// How many commands of Redis ask it.
    package var replies: Int {
        switch self {
        case .clock: 1
        case .identity: NodeFactsReader.probeReplies
        case .key: 5
        }
    }
}

extension NodeError {
    /// Reads an error reply. Any other reply is invalid.
    init(_ reply: Reply) {
        switch reply {
        case .error(let text): self.init(errorReply: text)
        case .unexpected(let text): self.init(.invalid, text)
        case .ok: self.init(.invalid, "a status")
        case .status(let text): self.init(.invalid, "the status \(text)")
        case .push: self.init(.invalid, "a message of a channel")
        case .null: self.init(.invalid, "a null")
        case .text: self.init(.invalid, "a string")
        case .list: self.init(.invalid, "an array")
        case .integer(let number): self.init(.invalid, "the number \(number)")
        case .pair(let one, let other): self.init(.invalid, "the numbers \(one) and \(other)")
        }
    }

    private init(errorReply text: String) {
        switch text.prefix(while: { $0 != " " }) {
        case "NOPERM": self.init(.denied, text)
        case "ERR" where text.hasPrefix("ERR unknown"): self.init(.denied, text)
        case "READONLY": self.init(.replica, text)
        case "NOSCRIPT": self.init(.unknownScript, text)
        case "ASK", "TRYAGAIN": self.init(.other, "its hash slot is being moved (\(text))")
        case "CROSSSLOT":
            self.init(
                .other,
                "it is a proxy that spreads keys over servers; fencing needs the address of the cluster itself, and resources "
                    + "that are locked together need the same `{tag}` (\(text))")
        default: self.init(.other, text)
        }
    }
}
