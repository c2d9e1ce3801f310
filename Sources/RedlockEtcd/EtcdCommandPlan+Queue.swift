internal import RedlockCore
internal import RedlockJSON

// The commands that concern a lock's wait queue: acquiring, waiting and releasing. See ``EtcdPlace``.

extension EtcdCommandPlan {
    /// Creates a plan that sets the key if it is free, and no waiter is ahead.
    ///
    /// - Parameter revision: The revision of a key whose minimum hold is over (see ``EtcdHold``); zero for no key.
    init(
        acquiringAt place: EtcdPlace, value: [UInt8], seconds: Int64, acquisition: Verb.Acquisition,
        replacing revision: Int64 = 0
    ) {
        let storeKey = EtcdKeys.lock(place.key)
        let raise = acquisition.proposedToken.map { [Self.raise(place.key, to: $0)] } ?? []
        let isQueued = place.entry.order != .last
        self.init(key: place.key, seconds: seconds) { context in
            // The second copy of a repeated request finds its own key, and must not join the queue.
            let update = EtcdRequest.transaction(
                if: [EtcdRequest.value(of: storeKey, is: .equal, value: value)], success: [],
                else: place.update(lease: context.waiterLease))
            return EtcdRequest.transaction(
                if: [EtcdRequest.revision(of: storeKey, is: .equal, revision: revision), place.isFirst],
                success: [EtcdRequest.put(storeKey, value: value, lease: context.lease)] + raise
                    + (isQueued ? place.leave + [place.readWaiters(1)] : []),
                else: [EtcdRequest.range(storeKey), place.readAhead] + (isQueued ? [EtcdRequest.nested(update)] : []))
        } outcome: { result, date in
            let responses = result.responses
            guard responses.count > (result.succeeded ? raise.count : 1) else { return .answer(Self.tooFewResponses) }
            if result.succeeded { return .answer(raise.isEmpty ? .granted : Self.answer(toRaise: responses[1])) }
            let pair = responses[0].pair
            // Each attempt has its own owner ID, so the first copy of a repeated request has set this key. Whether it
            // has also stored the token is unknown, so that is offered again.
            if let pair, let ownerID = pair.ownerID, pair.value == value {
                guard let token = acquisition.proposedToken else { return .answer(.granted) }
                return .instead(EtcdCommandPlan(Command(.verb(.raise(to: token)), key: place.key, ownerID: ownerID)))
            }
            let refusal = Refusal(responses, isPlain: acquisition == .plain)
            if revision == 0, let answer = refusal.answerWithoutTime { return .answer(answer) }
            return refusal.outcome(at: date) {
                EtcdCommandPlan(
                    acquiringAt: place, value: value, seconds: seconds, acquisition: acquisition,
                    replacing: pair?.revision ?? 0)
            }
        }
        guard isQueued else { return }
        self.place = place
        successor = { $0.succeeded ? $0.responses.last?.pair.flatMap(place.turnKey) : nil }
    }

    /// What a failed acquire has read.
    private struct Refusal {
        private let lock: EtcdPair?
        private let firstWaiter: EtcdPair?
        private let ahead: Int
        private let hasJustJoined: Bool
        private let isPlain: Bool

        init(_ responses: [JSON], isPlain: Bool) {
            lock = responses[0].pair
            firstWaiter = responses[1].pair
            ahead = Int(min(max(responses[1]["response_range"]?.integer("count") ?? 0, 0), Int64(Limits.waiters)))
            hasJustJoined = responses.last?.innermost["response_put"] != nil
            self.isPlain = isPlain
        }

        /// The answer, if it needs no remaining time, which costs a request. A request that has just joined the queue
        /// behind others asks again before that time matters.
        var answerWithoutTime: Answer? {
            guard lock?.hold == nil else { return nil }
            if isPlain { return .refused() }
            return hasJustJoined && ahead > 0 ? answer(holder: lock, remaining: nil) : nil
        }

        private func answer(holder: EtcdPair?, remaining: Nanoseconds?) -> Answer {
            guard !isPlain else { return .refused() }
            return .refused(
                holder == nil ? .waiter : .holder, remaining: remaining, owner: holder?.ownerID ?? .anonymous,
                ahead: ahead)
        }

        /// Looks up the remaining time of the lock, or else that of the first waiter.
        ///
        /// - Parameter retry: The plan to run if neither blocks the request.
        func outcome(at date: Int64, retry: @escaping @Sendable () -> EtcdCommandPlan) -> Outcome {
            EtcdCommandPlan.remaining(of: lock, at: date) { remaining in
                if let remaining {
                    // An expiry notifies nobody, so the first waiter polls during the lock's last second.
                    let time = ahead > 0 ? remaining : max(remaining - .seconds(1), EtcdCommandPlan.overdueTime)
                    return .answer(answer(holder: lock, remaining: remaining == .forever ? remaining : time))
                }
                guard firstWaiter != nil else { return .instead(retry()) }
                return EtcdCommandPlan.remaining(of: firstWaiter, at: date) {
                    .answer(answer(holder: nil, remaining: $0))
                }
            }
        }
    }
}

extension EtcdCommandPlan {
    /// Creates a plan for ``Command/Operation/keepPlace``. The entry's lease is kept alive beside this read, so a second
    /// transaction is needed only if the entry is missing, or must move to a new lease.
    init(keeping place: EtcdPlace, joins: Bool = false) {
        let reads = [EtcdRequest.range(EtcdKeys.lock(place.key)), place.readAhead]
        self.init(key: place.key) { context in
            guard !joins else {
                return EtcdRequest.transaction(success: reads + [place.join(lease: context.waiterLease)])
            }
            return EtcdRequest.transaction(
                if: [EtcdRequest.lease(of: place.entryKey, is: .equal, lease: context.waiterLease)], success: reads)
        } outcome: { result, _ in
            let responses = result.responses
            guard result.succeeded else { return .instead(EtcdCommandPlan(keeping: place, joins: true)) }
            guard responses.count >= reads.count else { return .answer(Self.tooFewResponses) }
            if let lock = responses[0].pair { return .answer(.refused(owner: lock.ownerID ?? .anonymous)) }
            return .answer(responses[1].pair == nil ? .missing : .refused(.waiter))
        }
        self.place = place
    }

    /// Creates a plan that deletes the key if it has this owner ID, and notifies the first waiter if the lock is free.
    init(releasingAt place: EtcdPlace, ownerID: OwnerID) {
        let storeKey = EtcdKeys.lock(place.key)
        self.init(key: place.key) { context in
            let successor = context.successor.flatMap { $0 == place.turnKey ? nil : $0 }
            let notification = successor.map { [EtcdRequest.delete($0, returnsPair: true)] } ?? []
            return EtcdRequest.transaction(
                if: Self.isHeld(storeKey, by: ownerID),
                success: [EtcdRequest.delete(storeKey)] + notification + place.update(lease: context.waiterLease)
                    + [place.readWaiters(1)],
                else: [EtcdRequest.range(storeKey)]
                    + (place.entry.leavesQueue ? place.leave + [place.readWaiters(1)] : []))
        } outcome: { result, _ in
            let responses = result.responses
            let answer: Answer = result.succeeded ? .released : .missing
            guard responses.first?.pair == nil, let turn = responses.last?.pair.flatMap(place.turnKey),
                turn != place.turnKey, !responses.contains(where: { $0.deletedPair?.key == turn })
            else { return .answer(answer) }
            let notification = EtcdRequest.transaction(success: [EtcdRequest.delete(turn)])
            return .instead(EtcdCommandPlan(key: place.key, request: { _ in notification }) { _, _ in .answer(answer) })
        }
        if place.entry.order != .last { self.place = place }
    }
}
