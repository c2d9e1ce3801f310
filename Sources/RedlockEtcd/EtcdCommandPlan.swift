internal import RedlockCore
internal import RedlockIO
internal import RedlockJSON

/// How etcd carries out one command: a transaction within that of many commands, and what its result means.
struct EtcdCommandPlan: Sendable {
    enum Outcome: Sendable {
        case answer(Answer)
        /// The answer needs the time that is left of a lease.
        case ask(lease: Int64, @Sendable (_ seconds: Int64) -> Answer)
        /// Nothing was done, and this is to be done instead.
        case instead(EtcdCommandPlan)
    }

    /// What the link knows when it sends a transaction.
    struct Context {
        /// The lease for ``seconds``.
        var lease: Int64
        /// The keys that were last changed up to this revision need not outlast the lease, unless their TTL is longer.
        var revision: Int64
    }

    /// The resource. etcd refuses a transaction that may change a key twice.
    var key: [UInt8] = []
    /// The TTL in seconds of the lease that the transaction needs; nil if it needs none.
    var seconds: Int64?
    /// Makes the transaction; nil if there is nothing to ask.
    var request: (@Sendable (Context) -> JSON)?
    /// Reads the result of the transaction, and the server's clock in seconds since 1970.
    var outcome: @Sendable (_ result: JSON, _ date: Int64) -> Outcome
    /// Nil for the script of an ``Outcome/instead(_:)``.
    private(set) var command: Command?

    var isAcquire: Bool { command?.isAcquire == true }
    var writes: Bool { if case .ask? = command?.operation { false } else { true } }
}

extension EtcdCommandPlan {
    /// The remaining time that is reported for a key whose lease has expired. etcd deletes the key soon.
    private static let overdueTime = Nanoseconds.milliseconds(100)

    /// - Parameter label: Names this client as the holder of the locks that it acquires.
    init(_ command: Command, label: String = "") {
        self.init(of: command, label: label)
        self.command = command
    }

    private init(of command: Command, label: String) {
        let identity: @Sendable (Context) -> JSON = { _ in
            EtcdRequest.transaction(success: [EtcdRequest.range(EtcdKeys.marker)])
        }
        switch (command.operation, Capabilities.etcd.refusal(of: command)) {
        // The request shows that the node answers.
        case (.ask(.clock), let refusal?): self.init([], request: identity) { _ in refusal }
        case (_, let refusal?): self.init(answering: refusal)
        case (.verb(let verb), nil): self.init(verb, of: command, label: label)
        case (.ask(.key), nil): self.init(reading: command.key, at: EtcdKeys.lock(command.key))
        case (.ask(.value), nil): self.init(reading: command.key, at: EtcdKeys.value(command.key))
        case (.write(let value, let milliseconds), nil):
            self.init(writing: value, to: command.key, seconds: milliseconds.map(Self.seconds))
        case (.ask(.identity), nil):
            self.init(request: identity) { result, date in
                let id = result["header"]?.identifier("cluster_id") ?? ""
                return .answer(.identity(.server(ServerInfo(cluster: id, read: result, date: date))))
            }
        case (.replaceMarker(let text, let old), nil):
            let storeKey = EtcdKeys.marker
            let isExpected =
                old.map { EtcdRequest.value(of: storeKey, is: .equal, value: [UInt8]($0.utf8)) }
                ?? EtcdRequest.isMissing(storeKey)
            let request = EtcdRequest.transaction(
                if: [isExpected], success: [EtcdRequest.put(storeKey, value: [UInt8](text.utf8))])
            self.init(request: { _ in request }) { result, _ in .answer(result.succeeded ? .granted : .refused()) }
            // A full etcd refuses leases, but not the writes in a nested transaction. So a trial write asks for a lease.
            if text == old { seconds = Capabilities.etcd.shortestTTL.secondsRoundedUp }
        case (.ask(.clock), nil):
            preconditionFailure("etcd has no wall clock")
        }
    }

    private init(_ verb: Verb, of command: Command, label: String) {
        let key = command.key
        let ownerID = command.ownerID
        let storeKey = EtcdKeys.lock(key)
        let value = [UInt8]("\(ownerID) \(label)".utf8)
        switch verb {
        case .acquire(let milliseconds, let acquisition):
            self.init(acquiring: key, value: value, seconds: Self.seconds(milliseconds), acquisition: acquisition)
        case .raise(let token):
            self.init(key) { _ in
                EtcdRequest.transaction(
                    if: Self.isHeld(storeKey, by: ownerID), success: [Self.raise(key, to: token)],
                    else: [EtcdRequest.range(storeKey)]
                )
            } answer: { result in
                guard let response = result.responses.first else { return Self.tooFewResponses }
                guard result.succeeded else { return response.pair == nil ? .missing : .refused() }
                return Self.answer(toRaise: response)
            }
        case .extend(let milliseconds):
            self.init(extending: key, ownerID: ownerID, seconds: Self.seconds(milliseconds))
        case .repair(let milliseconds):
            self.init(repairing: key, ownerID: ownerID, value: value, seconds: Self.seconds(milliseconds))
        case .release(.nothing):
            self.init(key) { _ in
                EtcdRequest.transaction(if: Self.isHeld(storeKey, by: ownerID), success: [EtcdRequest.delete(storeKey)])
            } answer: {
                $0.succeeded ? .released : .missing
            }
        case .release(.lock(let milliseconds)):
            self.init(key, seconds: Self.seconds(milliseconds)) { context in
                EtcdRequest.transaction(
                    if: Self.isHeld(storeKey, by: ownerID),
                    success: [EtcdRequest.put(storeKey, value: nil, lease: context.lease)],
                    else: [EtcdRequest.range(storeKey)])
            } answer: {
                $0.succeeded ? .granted : $0.responses.first?.pair == nil ? .missing : .refused()
            }
        }
    }

    private static let tooFewResponses = Answer.failed(.invalid, "too few responses")

    private init(answering answer: Answer) {
        self.init { _, _ in .answer(answer) }
    }

    private init(
        _ key: [UInt8], seconds: Int64? = nil, request: @escaping @Sendable (Context) -> JSON,
        answer: @escaping @Sendable (JSON) -> Answer
    ) {
        self.init(key: key, seconds: seconds, request: request) { result, _ in .answer(answer(result)) }
    }

    private static func seconds(_ milliseconds: Int64) -> Int64 { (milliseconds + 999) / 1_000 }

    /// The value of a lock is the owner ID, a space and a label.
    private static func isHeld(_ storeKey: [UInt8], by ownerID: OwnerID) -> [JSON] {
        let value = [UInt8](ownerID.description.utf8)
        return [
            EtcdRequest.value(of: storeKey, is: .greater, value: value),
            EtcdRequest.value(of: storeKey, is: .less, value: value + [UInt8(ascii: " ") + 1]),
        ]
    }
}

// MARK: - Acquiring and extending

extension EtcdCommandPlan {
    /// Sets the key if it is free.
    private init(acquiring key: [UInt8], value: [UInt8], seconds: Int64, acquisition: Verb.Acquisition) {
        let storeKey = EtcdKeys.lock(key)
        let raise = acquisition.proposedToken.map { [Self.raise(key, to: $0)] } ?? []
        self.init(key: key, seconds: seconds) { context in
            EtcdRequest.transaction(
                if: [EtcdRequest.isMissing(storeKey)],
                success: [EtcdRequest.put(storeKey, value: value, lease: context.lease)] + raise,
                else: [EtcdRequest.range(storeKey)])
        } outcome: { result, _ in
            let responses = result.responses
            guard result.succeeded else {
                guard acquisition != .plain else { return .answer(.refused()) }
                let owner = responses.first?.pair.flatMap { OwnerID($0.value.prefix(OwnerID.digits)) } ?? .anonymous
                return Self.remaining(of: responses.first?.pair) { .refused(remaining: $0, owner: owner) }
            }
            guard responses.count == 1 + raise.count else { return .answer(Self.tooFewResponses) }
            return .answer(raise.isEmpty ? .granted : Self.answer(toRaise: responses[1]))
        }
    }

    /// Raises the expiry of the key to this time from now if it holds the owner ID, and never lowers it.
    ///
    /// A lease runs from its grant. So a request that arrives late must not replace the lease of a later one.
    private init(extending key: [UInt8], ownerID: OwnerID, seconds: Int64) {
        let storeKey = EtcdKeys.lock(key)
        self.init(key: key, seconds: seconds) { context in
            EtcdRequest.transaction(
                if: Self.isHeld(storeKey, by: ownerID) + [
                    Self.isNotLonger(storeKey, than: seconds),
                    EtcdRequest.revision(of: storeKey, is: .less, revision: context.revision + 1),
                ],
                success: [EtcdRequest.put(storeKey, value: nil, lease: context.lease)],
                else: [EtcdRequest.range(storeKey)])
        } outcome: { result, _ in
            if result.succeeded { return .answer(.granted) }
            guard let pair = result.responses.first?.pair else { return .answer(.missing) }
            guard pair.ownerID == ownerID else { return .answer(.refused()) }
            return .instead(
                EtcdCommandPlan(
                    extending: key, ownerID: ownerID, seconds: max(seconds, EtcdLease.seconds(of: pair.lease))))
        }
    }

    private init(repairing key: [UInt8], ownerID: OwnerID, value: [UInt8], seconds: Int64) {
        let storeKey = EtcdKeys.lock(key)
        self.init(key: key, seconds: seconds) { context in
            EtcdRequest.transaction(
                if: [EtcdRequest.isMissing(storeKey)],
                success: [EtcdRequest.put(storeKey, value: value, lease: context.lease)],
                else: [EtcdRequest.range(storeKey)])
        } outcome: { result, _ in
            if result.succeeded { return .answer(.repaired) }
            guard let pair = result.responses.first?.pair, pair.ownerID == ownerID else { return .answer(.refused()) }
            return .instead(
                EtcdCommandPlan(
                    extending: key, ownerID: ownerID, seconds: max(seconds, EtcdLease.seconds(of: pair.lease))))
        }
    }

    /// Whether the present lease of a key has this TTL or a shorter one. Then a new lease ends later.
    private static func isNotLonger(_ storeKey: [UInt8], than seconds: Int64) -> JSON {
        EtcdRequest.lease(of: storeKey, is: .less, lease: EtcdLease.firstID(seconds: seconds + 1))
    }

    private static func remaining(of pair: EtcdPair?, _ answer: @escaping @Sendable (Nanoseconds) -> Answer) -> Outcome
    {
        guard let pair else { return .answer(answer(overdueTime)) }
        guard pair.lease != 0 else { return .answer(answer(.forever)) }
        // etcd says whole seconds, rounded down, and -1 for a lease that is over.
        return .ask(lease: pair.lease) { seconds in
            answer(seconds < 0 ? overdueTime : .seconds(min(seconds, Int64(Int32.max)) + 1))
        }
    }
}

extension EtcdPair {
    /// The owner ID of the holder; nil for a key of another program.
    fileprivate var ownerID: OwnerID? { if case .lock(let ownerID, _) = StoredValue(value) { ownerID } else { nil } }
}

// MARK: - Fencing tokens

extension EtcdCommandPlan {
    /// Digits of a stored fencing token: as many as the largest one has.
    private static let digits = 19

    static func text(of token: Int64) -> [UInt8] {
        let text = String(max(token, 0))
        return [UInt8]((String(repeating: "0", count: digits - text.utf8.count) + text).utf8)
    }

    /// Reads what ``text(of:)`` writes. Nil for any other form, because etcd would not compare that as the same number.
    static func token(of text: [UInt8]) -> Int64? {
        Int64(String(decoding: text, as: UTF8.self)).flatMap { Self.text(of: $0) == text ? $0 : nil }
    }

    /// Stores the token if it is higher than the fencing counter, or than the low-water mark if there is none.
    private static func raise(_ key: [UInt8], to token: Int64) -> JSON {
        let storeKey = EtcdKeys.counter(key)
        let put = EtcdRequest.put(storeKey, value: text(of: token))
        /// A comparison with a missing key is false, so that is asked first.
        func write(ifAbove bound: [UInt8], orMissing missing: JSON) -> JSON {
            let isLower = EtcdRequest.value(of: bound, is: .less, value: text(of: token))
            return EtcdRequest.nested(
                EtcdRequest.transaction(
                    if: [EtcdRequest.isMissing(bound)], success: [missing],
                    else: [
                        EtcdRequest.nested(
                            EtcdRequest.transaction(if: [isLower], success: [put], else: [EtcdRequest.range(bound)]))
                    ]))
        }
        return write(ifAbove: storeKey, orMissing: write(ifAbove: EtcdKeys.lowWaterMark, orMissing: put))
    }

    /// - Parameter response: The response to ``raise(_:to:)``.
    private static func answer(toRaise response: JSON) -> Answer {
        var response = response
        while let inner = response.transaction.responses.first { response = inner }
        if response["response_put"] != nil { return .granted }
        let stored = response.pair.flatMap { token(of: $0.value) }
        return stored.map { .tooLow($0) }
            ?? .failed(.other, "the fencing counter or the low-water mark is not a \(digits)-digit number")
    }
}

// MARK: - Writing and reading

extension EtcdCommandPlan {
    private init(writing value: VersionedValue, to key: [UInt8], seconds: Int64?) {
        let storeKey = EtcdKeys.value(key)
        // A stored value with the same version has these digits and more, so it is greater too.
        let isUpToDate = EtcdRequest.value(of: storeKey, is: .greater, value: [UInt8](value.paddedVersion.utf8))
        self.init(key, seconds: seconds) { context in
            let put = EtcdRequest.put(storeKey, value: [UInt8](value.stored.utf8), lease: context.lease)
            return EtcdRequest.transaction(if: [isUpToDate], success: [], else: [put])
        } answer: { _ in
            .granted
        }
    }

    private init(reading key: [UInt8], at storeKey: [UInt8]) {
        let ranges = [EtcdRequest.range(storeKey), EtcdRequest.range(EtcdKeys.counter(key))]
        // With its key, it does not overtake a command before it that takes two transactions.
        self.init(key: key, request: { _ in EtcdRequest.transaction(success: ranges) }) { result, _ in
            let responses = result.responses
            guard responses.count == ranges.count else { return .answer(Self.tooFewResponses) }
            let counter = responses[1].pair.flatMap { Int64(String(decoding: $0.value, as: UTF8.self)) }
            guard let pair = responses[0].pair else { return .answer(.key(KeyReport(fencingCounter: counter))) }
            return Self.remaining(of: pair) {
                .key(
                    KeyReport(
                        value: StoredValue(pair.value), remaining: $0, fencingCounter: counter, revision: pair.revision)
                )
            }
        }
    }
}
