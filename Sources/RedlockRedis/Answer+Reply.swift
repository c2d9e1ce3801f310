package import RedlockCore

// This file is the only place that translates script results and Redis error codes into answers for the engine.

extension Answer {
    /// Converts the reply to a lock command (a `Verb`, such as acquire or release) into an answer.
    package init(_ reply: Reply, to verb: Verb) {
        switch (verb, reply) {
        case (.acquire, .ok), (.raise, .ok): self = .granted
        case (.acquire(_, .plain), .null): self = .refused()
        case (.acquire(_, .plain), _): self = .failed(NodeError(reply))
        case (.acquire, .list(let parts)), (.raise, .list(let parts)):
            self = Self.refusal(parts) ?? .failed(NodeError(reply))
        case (.repair, .integer(2)): self = .repaired
        case (.release(.nothing), .integer(1)): self = .released
        case (.extend, .integer(1)), (.repair, .integer(1)), (.release, .integer(1)): self = .granted
        case (.extend, .integer(0)), (.raise, .integer(0)), (.release, .integer(0)): self = .missing
        case (.extend, .integer(-1)), (.repair, .integer(-1)), (.raise, .integer(-1)), (.release(.lock), .integer(-1)):
            self = .refused()
        case (.release(.ticket), .list): self = .refused()
        case (.extend, .list(let parts)) where parts.count == 1:
            let owner: OwnerID? = if case .text(let text) = parts[0] { OwnerID(text.utf8) } else { nil }
            self = .refused(owner: owner ?? .anonymous)
        default: self = .failed(NodeError(reply))
        }
    }

    /// Converts one result of ``Script/keepPlaces``.
    init(place reply: Reply) {
        switch reply {
        case .integer(0): self = .missing
        case .text(let value): self = .refused(owner: OwnerID(value.utf8) ?? .anonymous)
        default: self = .failed(NodeError(reply))
        }
    }

    /// Parses the array that a script returns when it refuses a request. Returns nil if the array is malformed.
    private static func refusal(_ parts: [Reply]) -> Answer? {
        func integer(_ index: Int) -> Int64? {
            if index < parts.count, case .integer(let value) = parts[index] { value } else { nil }
        }
        func text(_ index: Int) -> String? {
            if index < parts.count, case .text(let value) = parts[index] { value } else { nil }
        }
        let blocker: Blocker
        switch text(0) {
        case "low": return integer(1).map { .tooLow($0) }
        case "held": blocker = .holder
        case "waiter": blocker = integer(4).map { .name(UInt8(clamping: $0), isReserved: true) } ?? .waiter
        case "name": blocker = .name(UInt8(clamping: integer(4) ?? 0))
        case "permit": blocker = .permitTaken(free: (text(4) ?? "").utf8.map { $0 == UInt8(ascii: "1") })
        default: return nil
        }
        guard let time = integer(1), let owner = text(2), let ahead = integer(3) else { return nil }
        let isOurFormat = text(0) == "waiter" || owner.hasPrefix("redlock:")
        return .refused(
            blocker, remaining: time == -1 ? .forever : Nanoseconds(clampingMilliseconds: time),
            owner: OwnerID(owner.utf8) ?? (isOurFormat ? .anonymous : .foreign),
            ahead: min(Int(UInt16(clamping: ahead)), Limits.waiters))
    }

    /// Converts the replies to a ``Question`` into an answer. The length of `replies` must equal `question.replies`.
    package init(_ replies: [Reply], to question: Question) {
        switch question {
        case .clock: self = Self.clock(of: replies[0])
        case .key: self = Self.key(of: replies)
        case .holder, .value: self = Self.key(of: replies + [.null, .null, .null])
        case .identity, .persistence:
            do { self = .identity(try ServerInfoReader.handshake(replies)) } catch {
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
        else { return .failed(.invalid, "TIME returned an invalid value") }
        return .clock(microseconds: Int64(seconds) * 1_000_000 + microseconds)
    }

    /// Builds the report on one lock key: its holders, TTL, fencing counter and waiters.
    ///
    /// - Parameter replies: The replies to `GET`, `PTTL`, `GET` of the fencing counter, and ``Script/report``. Errors
    ///   in the last two are ignored.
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
        let side = sideKeys(in: replies[3])
        if let value, time != -2 {
            report = KeyReport(
                stored: value.utf8, sharedHolders: side.sharedHolders,
                remaining: time == -1 ? .forever : Nanoseconds(clampingMilliseconds: time))
            if case .sharedHolders = report.value { report.holderCount = side.count }
        }
        report.waiters = side.waiters
        if case .text(let text) = replies[2] { report.fencingCounter = Int64(text) }
        return .key(report)
    }

    /// Parses the reply of ``Script/report``, skipping malformed entries.
    private static func sideKeys(in reply: Reply) -> (
        count: Int, sharedHolders: [StoredValue.SharedHolder], waiters: [WaitQueue.Waiter]
    ) {
        guard case .list(let parts) = reply, parts.count == 3, case .integer(let count) = parts[0],
            case .text(let sharedHolders) = parts[1], case .text(let waiters) = parts[2]
        else { return (0, [], []) }
        let holders = sharedHolders.utf8.split(separator: 0x0a).compactMap { StoredValue([UInt8]($0)).owner }
        let entries = waiters.utf8.split(separator: 0x0a).compactMap { text -> WaitQueue.Waiter? in
            let words = text.split(separator: 0x20, maxSplits: 2).map { StoredValue.cut($0) }
            guard words.count >= 2, let order = WaitQueue.Order(words[0]) else { return nil }
            return WaitQueue.Waiter(order: order, want: Want(words[1]), label: words.count > 2 ? words[2] : "")
        }
        return (
            Int(clamping: count), holders.map { StoredValue.SharedHolder(ownerID: $0.ownerID, label: $0.label) },
            entries
        )
    }
}

extension Question {
    /// The number of Redis commands that are sent for this question, and so the number of replies.
    package var replies: Int {
        switch self {
        case .clock: 1
        case .identity: ServerInfoReader.probeReplies
        case .persistence: ServerInfoReader.probeReplies + ServerInfo.Persistence.commands.count
        case .key: 4
        case .holder, .value: 2
        }
    }
}

extension NodeError {
    /// Converts an error reply. Any other type of reply becomes an error of kind `invalid`.
    init(_ reply: Reply) {
        switch reply {
        case .error(let text): self.init(errorReply: text)
        case .unexpected(let text): self.init(.invalid, text)
        case .ok: self.init(.invalid, "a status")
        case .status(let text): self.init(.invalid, "the status \(text)")
        case .push: self.init(.invalid, "a Pub/Sub message")
        case .null: self.init(.invalid, "a null")
        case .text: self.init(.invalid, "a string")
        case .list: self.init(.invalid, "an array")
        case .integer(let number): self.init(.invalid, "the number \(number)")
        }
    }

    private init(errorReply reply: String) {
        // Before Redis 7, an error inside a script arrives as `ERR Error running script …: -READONLY …`.
        let inner = reply.hasPrefix("ERR Error running script") ? reply.firstRange(of: ": -") : nil
        let text = inner.map { String(reply[$0.upperBound...]) } ?? reply
        switch text.prefix(while: { $0 != " " }) {
        // If EVALSHA is denied or renamed, the script is sent again with its source.
        case "NOPERM" where text.contains("evalsha"),
            "ERR" where text.hasPrefix("ERR unknown") && text.contains("EVALSHA"):
            self.init(.unknownScript, text)
        case "NOPERM": self.init(.denied, text)
        case "ERR" where text.hasPrefix("ERR unknown"): self.init(.denied, text)
        case "READONLY": self.init(.replica, text)
        case "NOSCRIPT": self.init(.unknownScript, text)
        case "ASK", "TRYAGAIN": self.init(.other, "the hash slot is being moved (\(text))")
        case "CROSSSLOT":
            self.init(
                .other,
                "this server shards its keys; give all clients a key prefix with a hash tag, such as '{app}:' (\(text))"
            )
        // Remove the script's digest and line number, which Redis appends and which are of no use to an operator.
        default: self.init(.other, text.split(separator: " script: ").prefix(1).joined())
        }
    }
}
