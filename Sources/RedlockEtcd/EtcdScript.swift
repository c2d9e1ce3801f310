internal import JSONText
internal import RedlockCore
internal import RedlockRedis

/// How etcd carries out one command: a transaction within the transaction of a batch, and what its result means.
struct EtcdScript: Sendable {
    enum Outcome: Sendable {
        case reply(Reply)
        /// The reply needs the time that is left of a lease.
        case ask(lease: Int64, @Sendable (_ milliseconds: Int64) -> Reply)
        /// Nothing was done, and this is to be done instead.
        case instead(EtcdScript)
    }

    /// The resource. etcd refuses a transaction that may change a key twice.
    var key: [UInt8] = []
    /// The ttl in seconds of the lease that the transaction needs; nil if it needs none.
    var seconds: Int64?
    /// Makes the transaction; nil if there is nothing to ask.
    var request: (@Sendable (_ lease: Int64) -> JSON)?
    /// Reads the result of the transaction, and the server's clock in seconds since 1970.
    var outcome: @Sendable (_ result: JSON, _ date: Int64) -> Outcome
    /// Nil if this is done in place of a command.
    private var command: Command?
}

extension EtcdScript {
    /// The shortest ttl of a lock. etcd counts whole seconds, and looks for leases that are over twice a second.
    static let shortestMilliseconds: Int64 = 5_000
    /// How long a key is said to live whose lease is over, in milliseconds. etcd deletes it soon.
    private static let overdueTime: Int64 = 100

    /// - Parameter label: Names this client as the holder of what it takes.
    init(_ command: Command, label: String = "") {
        self.init(of: command, label)
        self.command = command
    }

    /// Asks nothing for an acquire whose release follows, and for that release. Otherwise many requests for one resource that are
    /// cancelled at once would each take two transactions, one after the other.
    static func withoutReleased(_ scripts: some Collection<EtcdScript>) -> [EtcdScript] {
        var scripts = Array(scripts)
        var acquires: [Token: Int] = [:]
        for (index, command) in scripts.map(\.command).enumerated() {
            guard let command else { continue }
            switch command.operation {
            case .acquire, .acquireFenced, .contend: acquires[command.token] = index
            case .release:
                guard let acquire = acquires[command.token] else { break }
                scripts[acquire] = EtcdScript(answering: .error("ERR not sent, because the lock is released already"))
                scripts[index] = EtcdScript(answering: .integer(0))
            // It may set the key itself, as a repair does.
            default: acquires[command.token] = nil
            }
        }
        return scripts
    }

    private init(of command: Command, _ label: String) {
        let (key, token) = (command.key, command.token)
        guard command.mode == .exclusive else {
            self.init(answering: .error("ERR etcd has exclusive locks of one resource only"))
            return
        }
        let place = EtcdKeys.lock(key)
        let value = [UInt8]("\(token) \(label)".utf8)
        switch command.operation {
        case .acquire(let milliseconds):
            self.init(taking: key, value, milliseconds, then: [], granted: { _ in .ok }, refused: nil)
        case .contend(let milliseconds):
            self.init(taking: key, value, milliseconds, then: []) { _ in
                .ok
            } refused: {
                .integer($0)
            }
        case .acquireFenced(let milliseconds, let number):
            self.init(taking: key, value, milliseconds, then: [Self.raise(key, to: number)]) {
                Self.raised(to: number, $0[1])
            } refused: {
                .pair(0, $0)
            }
        case .raise(let number):
            self.init(key) { _ in
                EtcdRequest.transaction(
                    if: Self.isHeld(place, by: token), [Self.raise(key, to: number)], else: [EtcdRequest.range(place)])
            } reply: { result in
                guard let response = result.responses.first else { return .unexpected("no response") }
                guard result.succeeded else { return .pair(0, response.pair == nil ? -2 : 0) }
                return Self.raised(to: number, response)
            }
        case .extend(let milliseconds):
            self.init(extending: key, token, seconds: Self.seconds(milliseconds))
        case .repair(let milliseconds):
            self.init(repairing: key, token, value, seconds: Self.seconds(milliseconds))
        case .release:
            let reply: Int64 = command.notice == .nothing ? 1 : -1
            self.init(key) { _ in
                EtcdRequest.transaction(if: Self.isHeld(place, by: token), [EtcdRequest.delete(place)])
            } reply: {
                .integer($0.succeeded ? reply : 0)
            }
        case .leave(.lock, let milliseconds):
            self.init(key, seconds: Self.seconds(milliseconds)) { lease in
                EtcdRequest.transaction(
                    if: Self.isHeld(place, by: token), [EtcdRequest.put(place, nil, lease: lease)])
            } reply: {
                .integer($0.succeeded ? 1 : 0)
            }
        case .leave(.marker, _):
            self.init(answering: .error("ERR etcd cannot remember that work is done"))
        case .announce:
            // All clients hear of it when a key is deleted.
            self.init(answering: .error("NOPERM etcd passes on no messages"))
        case .readClock:
            // The engine reports this error to nobody. The request shows that the node answers.
            self.init([]) { _ in
                EtcdRequest.transaction([EtcdRequest.range(EtcdKeys.identity)])
            } reply: { _ in
                .error("NOCLOCK the leases of etcd do not depend on a clock that can be set")
            }
        case .look:
            self.init(request: { _ in EtcdRequest.transaction([EtcdRequest.range(EtcdKeys.identity)]) }) {
                result, date in
                let identity = result.responses.first?.pair.flatMap { EtcdIdentity($0.value) }
                return .reply(identity?.reply(at: date) ?? .null)
            }
        case .read(let facet):
            self.init(reading: facet, of: key)
        }
    }

    private init(answering reply: Reply) {
        self.init { _, _ in .reply(reply) }
    }

    private init(
        _ key: [UInt8], seconds: Int64? = nil, request: @escaping @Sendable (_ lease: Int64) -> JSON,
        reply: @escaping @Sendable (JSON) -> Reply
    ) {
        self.init(key: key, seconds: seconds, request: request) { result, _ in .reply(reply(result)) }
    }

    private static func seconds(_ milliseconds: Int64) -> Int64 { (milliseconds + 999) / 1_000 }

    /// The value of a lock is the token, a space and a label.
    private static func isHeld(_ place: [UInt8], by token: Token) -> [JSON] {
        let value = [UInt8](token.description.utf8)
        return [
            EtcdRequest.value(of: place, is: .greater, value),
            EtcdRequest.value(of: place, is: .less, value + [UInt8(ascii: " ") + 1]),
        ]
    }
}

// MARK: - Taking and extending

extension EtcdScript {
    /// Takes the key if it is free.
    ///
    /// - Parameters:
    ///   - more: Operations that follow.
    ///   - granted: Makes the reply from the responses.
    ///   - refused: Makes the reply from the time that the key is still held, in milliseconds; -1 for a key without an end. Nil for
    ///     a reply without that time.
    private init(
        taking key: [UInt8], _ value: [UInt8], _ milliseconds: Int64, then more: [JSON],
        granted: @escaping @Sendable ([JSON]) -> Reply, refused: (@Sendable (Int64) -> Reply)?
    ) {
        guard milliseconds >= Self.shortestMilliseconds else {
            let shortest = Self.shortestMilliseconds / 1_000
            self.init(
                answering: .error(
                    "ERR etcd ends locks by whole seconds, and up to 1 s late; the ttl must be \(shortest) s or more"))
            return
        }
        let place = EtcdKeys.lock(key)
        self.init(key: key, seconds: Self.seconds(milliseconds)) { lease in
            EtcdRequest.transaction(
                if: [EtcdRequest.isMissing(place)], [EtcdRequest.put(place, value, lease: lease)] + more,
                else: [EtcdRequest.range(place)])
        } outcome: { result, _ in
            let responses = result.responses
            if result.succeeded {
                return .reply(responses.count == 1 + more.count ? granted(responses) : .unexpected("too few responses"))
            }
            return refused.map { Self.remaining(of: responses.first?.pair, $0) } ?? .reply(.null)
        }
    }

    /// Raises the expiry of the key to this time from now if it holds the token, and never lowers it.
    private init(extending key: [UInt8], _ token: Token, seconds: Int64) {
        let place = EtcdKeys.lock(key)
        self.init(key: key, seconds: seconds) { lease in
            EtcdRequest.transaction(
                if: Self.isHeld(place, by: token) + [Self.isNotLonger(place, than: seconds)],
                [EtcdRequest.put(place, nil, lease: lease)], else: [EtcdRequest.range(place)])
        } outcome: { result, _ in
            if result.succeeded { return .reply(.integer(1)) }
            guard let pair = result.responses.first?.pair else { return .reply(.integer(0)) }
            guard Self.isLonger(pair, token, than: seconds) else { return .reply(.integer(-1)) }
            return .instead(EtcdScript(extending: key, token, seconds: EtcdLease.seconds(of: pair.lease)))
        }
    }

    private init(repairing key: [UInt8], _ token: Token, _ value: [UInt8], seconds: Int64) {
        let place = EtcdKeys.lock(key)
        self.init(key: key, seconds: seconds) { lease in
            EtcdRequest.transaction(
                if: [EtcdRequest.isMissing(place)], [EtcdRequest.put(place, value, lease: lease)],
                else: [EtcdRequest.range(place)])
        } outcome: { result, _ in
            if result.succeeded { return .reply(.integer(1)) }
            guard let pair = result.responses.first?.pair, pair.token == token else { return .reply(.integer(-1)) }
            return .instead(EtcdScript(extending: key, token, seconds: seconds))
        }
    }

    /// Whether the present lease of a key has this ttl or a shorter one. Then a new lease ends later.
    private static func isNotLonger(_ place: [UInt8], than seconds: Int64) -> JSON {
        EtcdRequest.lease(of: place, is: .less, EtcdLease.firstID(seconds: seconds + 1))
    }

    private static func isLonger(_ pair: EtcdPair, _ token: Token, than seconds: Int64) -> Bool {
        pair.token == token && EtcdLease.seconds(of: pair.lease) > seconds
    }

    private static func remaining(of pair: EtcdPair?, _ reply: @escaping @Sendable (Int64) -> Reply) -> Outcome {
        guard let pair else { return .reply(reply(overdueTime)) }
        guard pair.lease != 0 else { return .reply(reply(-1)) }
        // etcd says whole seconds, rounded down, and -1 for a lease that is over.
        return .ask(lease: pair.lease) { seconds in
            reply(seconds < 0 ? overdueTime : (min(seconds, Int64(Int32.max)) + 1) * 1_000)
        }
    }
}

extension EtcdPair {
    /// The token of the holder; nil for a key of another program.
    fileprivate var token: Token? { if case .lock(let token, _) = StoredValue(value) { token } else { nil } }
}

// MARK: - Fencing numbers

extension EtcdScript {
    /// Digits of a stored number: as many as the largest one has.
    private static let digits = 19

    static func text(of number: Int64) -> [UInt8] {
        let text = String(max(number, 0))
        return [UInt8]((String(repeating: "0", count: digits - text.utf8.count) + text).utf8)
    }

    /// Stores the number if it is higher than the stored one, or than the floor if there is none.
    private static func raise(_ key: [UInt8], to number: Int64) -> JSON {
        let place = EtcdKeys.number(key)
        let put = EtcdRequest.put(place, text(of: number))
        /// A comparison with a missing key is false, so that is asked first.
        func write(ifAbove bound: [UInt8], orMissing missing: JSON) -> JSON {
            let isLower = EtcdRequest.value(of: bound, is: .less, text(of: number))
            return EtcdRequest.nested(
                EtcdRequest.transaction(
                    if: [EtcdRequest.isMissing(bound)], [missing],
                    else: [
                        EtcdRequest.nested(
                            EtcdRequest.transaction(if: [isLower], [put], else: [EtcdRequest.range(bound)]))
                    ]))
        }
        return write(ifAbove: place, orMissing: write(ifAbove: EtcdKeys.floor, orMissing: put))
    }

    /// - Parameter response: That to ``raise(_:to:)``.
    private static func raised(to number: Int64, _ response: JSON) -> Reply {
        var response = response
        while let inner = response.transaction.responses.first { response = inner }
        if response["response_put"] != nil { return .pair(1, number) }
        let stored = response.pair.flatMap { Int64(String(decoding: $0.value, as: UTF8.self)) }
        return stored.map { .pair(2, $0) } ?? .error("FENCING the key of the number holds no whole number")
    }
}

// MARK: - Reading

extension EtcdScript {
    /// Reads something that people want to know, and answers as Redis does.
    private init(reading facet: Command.Facet, of key: [UInt8]) {
        let place = facet == .number ? EtcdKeys.number(key) : EtcdKeys.lock(key)
        self.init(request: { _ in EtcdRequest.transaction([EtcdRequest.range(place)]) }) { result, _ in
            guard let pair = result.responses.first?.pair else {
                return .reply(facet == .expiry ? .integer(-2) : .null)
            }
            guard facet != .subscribers else { return .reply(.integer(pair.revision)) }
            guard facet != .expiry else { return Self.remaining(of: pair) { .integer($0) } }
            let text = String(decoding: pair.value, as: UTF8.self)
            return .reply(.text(facet == .number ? Int64(text).map { String($0) } ?? text : text))
        }
    }
}
