internal import RedlockCore
internal import RedlockRedis

/// How a SQL server carries out one command: statements of one transaction, and what their results mean.
struct SQLScript: Sendable {
    /// Scripts are carried out in the order of their keys, so that two clients never wait for each other.
    var key: [UInt8] = []
    var statements: [SQLStatement] = []
    /// Makes the reply from the results, one for each statement.
    var reply: @Sendable ([SQLResult]) -> Reply
    /// Whether the key was neither free nor held: another client was taking it, or deleting its row. A moment later it is known what
    /// became of it.
    var isUndecided: @Sendable ([SQLResult]) -> Bool = { _ in false }

    /// How long a key that another client is taking is said to be held, in milliseconds: the client that waits is to ask again soon.
    private static let undecidedTime: Int64 = 5
}

extension SQLScript {
    /// - Parameters:
    ///   - notifies: Whether the store can tell clients of a release.
    ///   - label: Names this client as the holder of what it takes.
    init(_ command: Command, of store: Store, notifies: Bool, label: String = "") {
        let (key, token) = (command.key, command.token)
        guard command.mode == .exclusive else {
            let refusal = Reply.error("ERR \(store.name) has exclusive locks of one resource only")
            self.init { _ in refusal }
            return
        }
        switch command.operation {
        case .acquire(let milliseconds):
            self.init(taking: key, token, milliseconds, label, then: []) { _, _ in
                .ok
            } refused: { _ in
                .null
            }
        case .contend(let milliseconds):
            self.init(taking: key, token, milliseconds, label, then: []) { _, _ in
                .ok
            } refused: {
                .integer($0)
            }
            announceTaken(command, milliseconds, notifies)
        case .acquireFenced(let milliseconds, let number):
            let raise = SQLStatement.raise(key: key, token: token, number: number)
            self.init(taking: key, token, milliseconds, label, then: [raise]) { results, state in
                results[1].changed > 0 ? .pair(1, number) : .pair(2, state?.number ?? Limits.fencingNumber)
            } refused: {
                .pair(0, $0)
            }
            announceTaken(command, milliseconds, notifies)
        case .raise(let number):
            self.init(
                key, [.raise(key: key, token: token, number: number), .state(key: key, token: token)]
            ) { results in
                guard let state = KeyState(results[1]) else { return .pair(0, -2) }
                guard state.isOurs else { return .pair(0, state.milliseconds) }
                return results[0].changed > 0 ? .pair(1, number) : .pair(2, state.number)
            }
        case .extend(let milliseconds):
            self.init(
                key,
                [.extend(key: key, token: token, milliseconds: milliseconds), .state(key: key, token: token)]
            ) { results in
                KeyState(results[1]).map { .integer($0.isOurs ? 1 : -1) } ?? .integer(0)
            }
        case .repair(let milliseconds):
            self.init(
                key,
                [
                    .take(key: key, token: token, milliseconds: milliseconds, label: label),
                    .extend(key: key, token: token, milliseconds: milliseconds), .state(key: key, token: token),
                ]
            ) { .integer(KeyState($0[2])?.isOurs == true ? 1 : -1) }
        case .release:
            let notice = SQLStatement.Notice(command.notice)
            self.init(key, [.free(key: key, token: token, notifies ? notice : .nothing)]) { results in
                guard results[0].changed > 0 else { return .integer(0) }
                return .integer(
                    notifies ? 1 + Int64(UInt32(clamping: results[0][0] ?? 0)) : command.notice == .nothing ? 1 : -1)
            }
        case .leave(.lock, let milliseconds):
            self.init(key, [.shorten(key: key, token: token, milliseconds: milliseconds)]) {
                .integer($0[0].changed > 0 ? 1 : 0)
            }
        case .leave(.marker, _):
            let refusal = Reply.error("ERR \(store.name) cannot remember that work is done")
            self.init { _ in refusal }
        case .announce:
            guard notifies else {
                let refusal = Reply.error("NOPERM \(store.name) cannot tell waiting clients of a release")
                self.init { _ in refusal }
                return
            }
            let message = command.notice == .everywhere ? Channel.Message.released : .free
            self.init(key, [.announce(key: key, message: message.payload)]) { .integer($0[0][0] ?? 0) }
        case .readClock:
            self.init(statements: [.clock]) { results in
                let (seconds, microseconds) = (results[0][0] ?? -1).quotientAndRemainder(dividingBy: 1_000_000)
                return .list([.text(String(seconds)), .text(String(microseconds))])
            }
        case .look:
            self = .facts
        case .read(let facet):
            self.init(reading: facet, of: key, notifies)
        }
    }

    /// Reads something that people want to know, and answers as Redis does.
    private init(reading facet: Command.Facet, of key: [UInt8], _ notifies: Bool) {
        switch facet {
        case .value:
            self.init(key, [.holder(key: key)]) { $0[0].row.first.flatMap { $0 }.map { .text($0) } ?? .null }
        case .expiry:
            self.init(key, [.holder(key: key)]) { .integer($0[0][1] ?? -2) }
        case .number:
            self.init(key, [.number(key: key)]) { $0[0][0].map { .text(String($0)) } ?? .null }
        case .subscribers where !notifies:
            self.init { _ in .null }
        case .subscribers:
            let channel = Reply.text(String(decoding: Channel.name(of: key), as: UTF8.self))
            self.init(key, [.subscribers(key: key)]) { .list([channel, .integer($0[0][0] ?? 0)]) }
        }
    }

    /// Takes the key if it is free.
    ///
    /// - Parameters:
    ///   - more: Statements after the first one.
    ///   - refused: Makes the reply from the time that the key is still held, in milliseconds.
    private init(
        taking key: [UInt8], _ token: Token, _ milliseconds: Int64, _ label: String, then more: [SQLStatement],
        granted: @escaping @Sendable ([SQLResult], KeyState?) -> Reply, refused: @escaping @Sendable (Int64) -> Reply
    ) {
        let take = SQLStatement.take(key: key, token: token, milliseconds: milliseconds, label: label)
        let place = more.count + 1
        self.init(key, [take] + more + [.state(key: key, token: token)]) { results in
            let state = KeyState(results[place])
            return results[0].changed > 0
                ? granted(results, state) : refused(state?.milliseconds ?? Self.undecidedTime)
        }
        isUndecided = { $0[0].changed == 0 && KeyState($0[place]) == nil }
    }

    private init(_ key: [UInt8], _ statements: [SQLStatement], reply: @escaping @Sendable ([SQLResult]) -> Reply) {
        self.init(key: key, statements: statements, reply: reply)
    }

    /// Tells waiting clients for how long the key is taken, as the scripts of Redis nodes do.
    private mutating func announceTaken(_ command: Command, _ milliseconds: Int64, _ notifies: Bool) {
        guard notifies, command.notice != .nothing else { return }
        let message = Channel.Message.taken(.milliseconds(milliseconds)).payload
        statements.append(.announceTaken(key: command.key, token: command.token, message: message))
    }

    /// The reply is a list of the values, for the store to read.
    static let facts = SQLScript(statements: [.facts]) { results in
        .list(results[0].row.map { $0.map { .text($0) } ?? .null })
    }

    /// A subscription to the channel of a key, or its end.
    static func subscription(_ isWanted: Bool, to key: [UInt8]) -> SQLScript {
        let channel = Channel.name(of: key)
        return SQLScript(statements: [isWanted ? .subscribe(key: key) : .unsubscribe(key: key)]) { _ in
            .push(isWanted ? .subscribed(channel: channel) : .unsubscribed(channel: channel))
        }
    }

    static func refusedSubscription(_ reason: String) -> SQLScript {
        SQLScript { _ in .push(.refused(reason)) }
    }
}

extension SQLStatement.Notice {
    fileprivate init(_ notice: Command.Notice) {
        switch notice {
        case .nothing: self = .nothing
        case .count: self = .count
        case .node: self = .message(Channel.Message.free.payload)
        case .everywhere: self = .message(Channel.Message.released.payload)
        }
    }
}

/// A key that has not expired, as ``SQLStatement/state(key:token:)`` reads it.
private struct KeyState {
    var isOurs: Bool
    var milliseconds: Int64
    /// The highest fencing number that the node accepted.
    var number: Int64

    init?(_ result: SQLResult) {
        guard let isOurs = result[0], let milliseconds = result[1], let number = result[2] else { return nil }
        self.isOurs = isOurs == 1
        self.milliseconds = max(milliseconds, 0)
        self.number = number
    }
}
