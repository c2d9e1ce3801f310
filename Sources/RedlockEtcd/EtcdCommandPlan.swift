internal import RedlockCore
internal import RedlockIO
internal import RedlockJSON

/// The etcd transaction that implements one command, and the function that turns its result into a reply. The
/// transactions of many commands are nested in one outer transaction.
struct EtcdCommandPlan: Sendable {
    enum Outcome: Sendable {
        case answer(Answer)
        /// The outcome depends on the remaining TTL of this etcd lease, which needs a separate request.
        case ask(lease: Int64, @Sendable (_ seconds: Int64) -> Outcome)
        /// The transaction has not decided the answer. The associated plan must run next.
        case instead(EtcdCommandPlan)
    }

    /// The values that the connection supplies when it sends the transaction.
    struct Context {
        /// The ID of the etcd lease to attach the key to. The lease was granted for the plan's TTL (``seconds``).
        var lease: Int64
        /// An etcd revision. If a key has changed after this revision, a renewal must not move the key to `lease`. The
        /// change may have extended the key, and the move could shorten its expiry again.
        var revision: Int64
        /// The server's time when it granted `lease`, in seconds since 1970; nil if the server did not report it.
        var date: Int64?
        /// The ID of the etcd lease for the queue entry, if the request stays in the queue.
        var waiterLease: Int64 = 0
        /// For a release, the turn key of the waiter that was first when the lock was granted.
        var successor: [UInt8]?
    }

    /// What a renewal or a release writes for a lock with a minimum hold, or for a leader's announcement.
    private struct NewValue {
        let value: [UInt8]
        var hasHold = true
        var leaseSeconds: Int64?

        func stored(for seconds: Int64, in context: Context) -> [UInt8] {
            guard hasHold, let date = context.date else { return value }
            return value
                + EtcdHold(seconds: seconds, leaseSeconds: leaseSeconds, date: date).stored(lease: context.lease)
        }
    }

    /// The resource's key. Commands that write the same key are sent separately, because etcd rejects a transaction
    /// that may change a key twice.
    var key: [UInt8] = []
    /// The key's TTL in seconds, which selects the etcd lease; nil if the transaction needs no etcd lease.
    var seconds: Int64?
    /// Builds the transaction; nil if the command needs no request to etcd.
    var request: (@Sendable (Context) -> JSON)?
    /// Interprets the transaction's result. `date` is the server's clock, in seconds since 1970.
    var outcome: @Sendable (_ result: JSON, _ date: Int64) -> Outcome
    /// The command that this plan implements; nil for a follow-up plan from ``Outcome/instead(_:)``.
    var command: Command?
    /// The request's place, if the transaction changes or renews its queue entry.
    var place: EtcdPlace?
    /// Returns the ``Context/successor`` in the result of a grant.
    var successor: @Sendable (_ result: JSON) -> [UInt8]? = { _ in nil }

    /// The queue entry, if the transaction needs an etcd lease for it.
    var stayingEntry: WaitQueue.Entry? { place.flatMap { $0.entry.staysInQueue ? $0.entry : nil } }

    /// Interprets the result of a transaction that libcurl has sent twice. Only a release cannot tell its own effect
    /// from a loss of the key. If no other client has the lock, that makes no difference.
    func outcome(ofRepeated result: JSON, date: Int64) -> Outcome {
        guard case .release(.nothing) = command?.verb, !result.succeeded else { return outcome(result, date) }
        let doubt = "the reply was lost, and another client has the lock now"
        return .answer(result.responses.first?.pair == nil ? .released : .failed(.other, doubt))
    }

    var isAcquire: Bool { command?.isAcquire == true }
    /// Whether the plan reads the server's clock or identity.
    var isCheck: Bool { !writes && key.isEmpty }
    var writes: Bool { if case .ask? = command?.operation { false } else { true } }
}

extension EtcdCommandPlan {
    /// The remaining time that is reported for a key whose etcd lease has expired. etcd deletes such a key soon.
    static let overdueTime = Nanoseconds.milliseconds(100)

    init(_ command: Command, client: EtcdClient = EtcdClient()) {
        self.init(of: command, client: client)
        self.command = command
    }

    private init(of command: Command, client: EtcdClient) {
        let identity: @Sendable (Context) -> JSON = { _ in
            EtcdRequest.transaction(success: [EtcdRequest.range(EtcdKeys.marker)])
        }
        switch (command.operation, Capabilities.etcd.refusal(of: command)) {
        case (_, let refusal?): self.init(answering: refusal)
        case (.verb(let verb), nil): self.init(verb, of: command, client: client)
        case (.keepPlace, nil): self.init(keeping: EtcdPlace(command.key, entry: command.entry, client: client))
        case (.ask(.key), nil):
            self.init(
                reading: command.key, at: EtcdKeys.lock(command.key), queue: EtcdPlace(command.key, client: client))
        case (.ask(.holder), nil): self.init(readingHolderOf: command.key)
        case (.ask(.value), nil): self.init(reading: command.key, at: EtcdKeys.value(command.key))
        case (.write(let value, let milliseconds), nil):
            self.init(writing: value, to: command.key, seconds: milliseconds.map(Self.seconds))
        case (.ask(.identity), nil), (.ask(.persistence), nil):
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
                if: [isExpected], success: [EtcdRequest.put(storeKey, value: [UInt8](text.utf8))],
                else: [EtcdRequest.range(storeKey)])
            self.init(request: { _ in request }) { result, _ in
                .answer(
                    result.succeeded || result.responses.first?.pair?.value == Array(text.utf8) ? .granted : .refused())
            }
            // A client tests whether a node accepts writes by rewriting the data-loss marker unchanged. The test must
            // fail if etcd's database is full. A full etcd still accepts writes in a nested transaction, but refuses to
            // grant leases. So request an etcd lease too.
            if text == old { seconds = Capabilities.etcd.shortestTTL.secondsRoundedUp }
        case (.ask(.clock), nil):
            // etcd has no clock query, but each response has a date.
            self.init(request: identity) { _, date in
                .answer(.clock(microseconds: Int64(UInt32(clamping: date)) * 1_000_000))
            }
        }
    }

    private init(_ verb: Verb, of command: Command, client: EtcdClient) {
        let label = client.label
        let key = command.key
        let ownerID = command.ownerID
        let storeKey = EtcdKeys.lock(key)
        let value = [UInt8]("\(ownerID) \(label)".utf8)
        let newValue =
            command.leaseTime.map { NewValue(value: value, leaseSeconds: Self.seconds(Int64($0))) }
            ?? command.announcement.map { NewValue(value: value + $0.stored.utf8, hasHold: false) }
        switch verb {
        case .acquire(let milliseconds, let acquisition):
            self.init(
                acquiringAt: EtcdPlace(key, entry: acquisition == .plain ? nil : command.entry, client: client),
                value: value, seconds: Self.seconds(milliseconds), acquisition: acquisition)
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
            let extend = Self(extending: key, ownerID: ownerID, seconds: Self.seconds(milliseconds), writing: newValue)
            guard let ticket = command.ticket else {
                self = extend
                return
            }
            self.init(passing: key, from: ticket, to: ownerID, label: label, then: .instead(extend)) {
                .refused(owner: $0 ?? .anonymous)
            }
        case .release(.ticket):
            self.init(passing: key, from: ownerID, to: command.ticket!, label: label, then: .answer(.granted)) { _ in
                .refused()
            }
        case .repair(let milliseconds):
            self.init(
                repairing: key, ownerID: ownerID, value: value, seconds: Self.seconds(milliseconds), writing: newValue)
        case .release(.nothing):
            self.init(releasingAt: EtcdPlace(key, entry: command.entry, client: client), ownerID: ownerID)
        case .release(.lock(let milliseconds)):
            let seconds = Self.seconds(milliseconds)
            self.init(key, seconds: seconds) { context in
                let value = NewValue(value: value, leaseSeconds: nil).stored(for: seconds, in: context)
                return EtcdRequest.transaction(
                    if: Self.isHeld(storeKey, by: ownerID),
                    success: [EtcdRequest.put(storeKey, value: value, lease: context.lease)],
                    else: [EtcdRequest.range(storeKey)])
            } answer: {
                $0.succeeded ? .granted : $0.responses.first?.pair == nil ? .missing : .refused()
            }
        }
    }

    /// Creates a plan that passes the key from a ticket to its adopter, or back.
    ///
    /// - Parameters:
    ///   - next: What follows if the key has the new owner ID afterwards.
    ///   - refusal: The answer if the key has this other owner.
    private init(
        passing key: [UInt8], from old: OwnerID, to new: OwnerID, label: String, then next: Outcome,
        refusal: @escaping @Sendable (OwnerID?) -> Answer
    ) {
        let storeKey = EtcdKeys.lock(key)
        let request = EtcdRequest.transaction(
            if: Self.isHeld(storeKey, by: old),
            success: [EtcdRequest.replaceValue(of: storeKey, by: [UInt8]("\(new) \(label)".utf8))],
            else: [EtcdRequest.range(storeKey)])
        self.init(key: key, request: { _ in request }) { result, _ in
            if result.succeeded { return next }
            guard let pair = result.responses.first?.pair else { return .answer(.missing) }
            return pair.ownerID == new ? next : .answer(refusal(pair.ownerID))
        }
    }

    static let tooFewResponses = Answer.failed(.invalid, "too few responses")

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

    /// Returns the conditions that test whether a lock has this owner ID. A lock's value is `OWNER LABEL`, and etcd has
    /// no prefix test. So the conditions check that the value sorts between `OWNER` and `OWNER!`.
    static func isHeld(_ storeKey: [UInt8], by ownerID: OwnerID) -> [JSON] {
        let value = [UInt8](ownerID.description.utf8)
        return [
            EtcdRequest.value(of: storeKey, is: .greater, value: value),
            EtcdRequest.value(of: storeKey, is: .less, value: value + [UInt8(ascii: " ") + 1]),
        ]
    }
}

// MARK: - Extending

extension EtcdCommandPlan {
    /// Creates a plan that extends the key's expiry to `seconds` from now if the key has this owner ID.
    ///
    /// The plan moves the key to another etcd lease. The move must never shorten the key's expiry, even if this request
    /// is delayed and a newer request extends the key first. So the transaction requires that the key's TTL is at most
    /// `seconds`, and that the key has not changed after ``Context/revision``. If either condition fails, the plan
    /// retries.
    ///
    /// With a minimum hold, each renewal has a shorter TTL than the one before, but never an earlier expiry. So only
    /// the second condition applies.
    private init(extending key: [UInt8], ownerID: OwnerID, seconds: Int64, writing newValue: NewValue?) {
        let storeKey = EtcdKeys.lock(key)
        self.init(key: key, seconds: seconds) { context in
            let isUnchanged = EtcdRequest.revision(of: storeKey, is: .less, revision: context.revision + 1)
            let isNotLonger = newValue?.hasHold != true ? [Self.isNotLonger(storeKey, than: seconds)] : []
            let value = newValue?.stored(for: seconds, in: context)
            return EtcdRequest.transaction(
                if: Self.isHeld(storeKey, by: ownerID) + isNotLonger + [isUnchanged],
                success: [EtcdRequest.put(storeKey, value: value, lease: context.lease)],
                else: [EtcdRequest.range(storeKey)])
        } outcome: { result, _ in
            if result.succeeded { return .answer(.granted) }
            guard let pair = result.responses.first?.pair else { return .answer(.missing) }
            guard pair.ownerID == ownerID else { return .answer(.refused()) }
            return Self.extend(pair, of: key, ownerID: ownerID, seconds: seconds, writing: newValue)
        }
    }

    /// Returns the next try at extending a key that is ours.
    private static func extend(
        _ pair: EtcdPair, of key: [UInt8], ownerID: OwnerID, seconds: Int64, writing newValue: NewValue?
    ) -> Outcome {
        let seconds = newValue?.hasHold != true ? max(seconds, EtcdLease.seconds(of: pair.lease)) : seconds
        return .instead(EtcdCommandPlan(extending: key, ownerID: ownerID, seconds: seconds, writing: newValue))
    }

    private init(repairing key: [UInt8], ownerID: OwnerID, value: [UInt8], seconds: Int64, writing newValue: NewValue?)
    {
        let storeKey = EtcdKeys.lock(key)
        self.init(key: key, seconds: seconds) { context in
            let value = newValue?.stored(for: seconds, in: context) ?? value
            return EtcdRequest.transaction(
                if: [EtcdRequest.isMissing(storeKey)],
                success: [EtcdRequest.put(storeKey, value: value, lease: context.lease)],
                else: [EtcdRequest.range(storeKey)])
        } outcome: { result, _ in
            if result.succeeded { return .answer(.repaired) }
            guard let pair = result.responses.first?.pair, pair.ownerID == ownerID else { return .answer(.refused()) }
            return Self.extend(pair, of: key, ownerID: ownerID, seconds: seconds, writing: newValue)
        }
    }

    /// Returns the condition that the key's current etcd lease has a TTL of at most `seconds`. In that case, moving the
    /// key to a new lease of `seconds` does not shorten its expiry.
    private static func isNotLonger(_ storeKey: [UInt8], than seconds: Int64) -> JSON {
        EtcdRequest.lease(of: storeKey, is: .less, lease: EtcdLease.firstID(seconds: seconds + 1))
    }

    /// Looks up the remaining time of a key. `outcome` gets nil if the key is missing, or its minimum hold is over.
    static func remaining(
        of pair: EtcdPair?, at date: Int64, _ outcome: @escaping @Sendable (Nanoseconds?) -> Outcome
    ) -> Outcome {
        guard let pair else { return outcome(nil) }
        guard pair.lease != 0 else { return outcome(.forever) }
        // etcd reports the remaining TTL in whole seconds, rounded down, and -1 for an expired lease.
        return .ask(lease: pair.lease) { seconds in
            guard seconds >= 0 else { return outcome(overdueTime) }
            let ofLease = min(seconds, Int64(Int32.max)) + 1
            let remaining = pair.hold?.remaining(ofLease: ofLease, at: date) ?? ofLease
            return outcome(remaining > 0 ? .seconds(remaining) : nil)
        }
    }
}

extension EtcdPair {
    /// The holder's owner ID; nil if another program wrote the key.
    var ownerID: OwnerID? { if case .lock(let ownerID, _) = StoredValue(value) { ownerID } else { nil } }
}

// MARK: - Fencing tokens

extension EtcdCommandPlan {
    /// The number of digits in a stored fencing token. Tokens are zero-padded to the length of the largest possible
    /// token.
    private static let digits = 19

    static func text(of token: Int64) -> [UInt8] {
        let text = String(max(token, 0))
        return [UInt8]((String(repeating: "0", count: digits - text.utf8.count) + text).utf8)
    }

    /// Parses a zero-padded fencing token (see ``text(of:)``); nil for any other format. The padding is required
    /// because etcd compares values as text, where "9" is greater than "10".
    static func token(of text: [UInt8]) -> Int64? {
        Int64(String(decoding: text, as: UTF8.self)).flatMap { Self.text(of: $0) == text ? $0 : nil }
    }

    /// Returns a transaction that stores the token if it is higher than the key's fencing counter. If the key has no
    /// counter, the token is compared with the low-water mark, which stands in for all deleted counters.
    static func raise(_ key: [UInt8], to token: Int64) -> JSON {
        let storeKey = EtcdKeys.counter(key)
        let put = EtcdRequest.put(storeKey, value: text(of: token))
        /// Writes the token if it is higher than the value of the key `bound`. If that key does not exist, runs
        /// `missing` instead. Existence is tested separately, because in etcd any comparison with a missing key's value
        /// is false.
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

    /// Converts the response to a ``raise(_:to:)`` transaction into a reply.
    static func answer(toRaise response: JSON) -> Answer {
        let response = response.innermost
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
        // Test whether the stored version is the same or higher. A stored value is the version followed by more text,
        // so it compares as `.greater` even if the versions are equal.
        let isUpToDate = EtcdRequest.value(of: storeKey, is: .greater, value: [UInt8](value.paddedVersion.utf8))
        self.init(key, seconds: seconds) { context in
            let put = EtcdRequest.put(storeKey, value: [UInt8](value.stored.utf8), lease: context.lease)
            return EtcdRequest.transaction(if: [isUpToDate], success: [], else: [put])
        } answer: { _ in
            .granted
        }
    }

    private init(readingHolderOf key: [UInt8]) {
        let request = EtcdRequest.transaction(success: [EtcdRequest.range(EtcdKeys.lock(key))])
        self.init(key: key, request: { _ in request }) { result, date in
            guard let pair = result.responses.first?.pair else { return .answer(.key(KeyReport())) }
            let outcome: @Sendable (Nanoseconds?) -> Outcome = { remaining in
                .answer(.key(remaining.map { KeyReport(stored: pair.value, remaining: $0) } ?? KeyReport()))
            }
            guard pair.hold == nil, pair.lease > 0 else { return Self.remaining(of: pair, at: date, outcome) }
            return outcome(.seconds(EtcdLease.seconds(of: pair.lease) + EtcdLease.sharing))
        }
    }

    private init(reading key: [UInt8], at storeKey: [UInt8], queue: EtcdPlace? = nil) {
        let ranges =
            [EtcdRequest.range(storeKey), EtcdRequest.range(EtcdKeys.counter(key))]
            + (queue.map { [$0.readWaiters(Limits.reportedWaiters)] } ?? [])
        // Set `key`, so that this read waits for earlier writes to the same key. Otherwise the read could overtake a
        // write that needs two transactions.
        self.init(key: key, request: { _ in EtcdRequest.transaction(success: ranges) }) { result, date in
            let responses = result.responses
            guard responses.count == ranges.count else { return .answer(Self.tooFewResponses) }
            let counter = responses[1].pair.flatMap { Int64(String(decoding: $0.value, as: UTF8.self)) }
            let pair = responses[0].pair
            return Self.remaining(of: pair, at: date) { remaining in
                var report = KeyReport()
                if let pair, let remaining {
                    report = KeyReport(stored: pair.value, remaining: remaining)
                    report.revision = pair.revision
                }
                report.fencingCounter = counter
                report.waiters = queue.map { responses[2].pairs.compactMap($0.waiter) } ?? []
                return .answer(.key(report))
            }
        }
    }
}
