internal import RedlockCore
internal import RedlockJSON

/// Holds the commands of one connection until they have a reply, and decides which requests to send to etcd. Times are
/// in nanoseconds.
///
/// One transaction is in flight at a time. A command is *delayed* while it waits for an etcd lease, a second
/// transaction or a TTL lookup. Later commands may be sent first, but never before a pending write to the same key.
///
/// Replies are delivered in the original order, so a delayed command holds up all later replies. It may therefore
/// give up shortly before its own timeout, while the later replies are still in time.
struct EtcdQueue {
    /// The maximum number of commands in one transaction. This is below etcd's limit of 128 operations.
    static let commandsPerTransaction = 100
    /// The maximum number of etcd lease grants in flight. The same limit applies to TTL lookups. Each such request
    /// needs its own TCP connection.
    static let requestsAtOnce = 8
    /// The maximum number of transactions for one command. A renewal can need many retries: if several processes share
    /// one lock (through a `LeaseTicket`) and renew it at once, only one succeeds each time.
    static let tries = 100

    enum Request {
        case transaction([JSON])
        case grant(id: Int64, seconds: Int64)
        case grantForWaiters(id: Int64, seconds: Int64)
        case keepAlive(id: Int64, seconds: Int64)
        case timeToLive(lease: Int64)
    }

    private struct Entry {
        enum State {
            case unsent
            case sent
            /// The command needs a TTL lookup of this etcd lease. The closure interprets the result.
            case asking(lease: Int64, @Sendable (_ seconds: Int64) -> EtcdCommandPlan.Outcome)
            case answered(Answer)
        }

        var plan: EtcdCommandPlan
        /// The place of the command's first plan.
        let place: EtcdPlace?
        let givenAt: Int64
        /// The time at which the command was last queued: initially ``givenAt``, and reset for each retry.
        var readyAt: Int64
        var state = State.unsent
        var tries = 0
        var successor: [UInt8]?
        /// Whether the command may be delayed, for example by a TTL lookup. ``EtcdQueue`` times out only such commands.
        var isDelayed = false

        var isUnsent: Bool { if case .unsent = state { true } else { false } }
        var answer: Answer? { if case .answered(let answer) = state { answer } else { nil } }
        var question: Int64? { if case .asking(let lease, _) = state { lease } else { nil } }
    }

    /// How long the client waits for a command's reply, in nanoseconds; nil for no limit.
    private let voteTime: Int64?
    private var entries: [Entry] = []
    /// The number of commands already removed from ``entries``, which is also the sequence number of the first entry.
    private var answered = 0
    /// The transaction in flight: the sequence numbers of its commands, and its start time.
    private var transaction: (commands: [Int], start: Int64)?
    /// The duration of the last transaction, in nanoseconds.
    private var roundTrip: Int64 = 0
    private var leases: EtcdLeases
    private var waiterLeases = EtcdWaiterLeases()
    /// The turn key of the first waiter at the time of a grant, by the holder's owner ID; see ``EtcdPlace``.
    private var successors: [OwnerID: [UInt8]] = [:]
    /// The IDs of the etcd leases for which a TTL lookup is in flight.
    private var questions: Set<Int64> = []
    /// The sequence numbers of unsent acquires, by owner ID, so that a release can cancel its acquire. Any later
    /// command with the same owner ID removes the entry.
    private var unsentAcquires: [OwnerID: Int] = [:]
    /// The earliest time at which a delayed command times out.
    private(set) var deadline: Int64?

    init(voteTime: Nanoseconds?, revision: Int64) {
        self.voteTime = voteTime?.count
        leases = EtcdLeases(revision: revision)
    }

    mutating func take(_ plan: EtcdCommandPlan, at now: Int64) {
        var entry = Entry(plan: plan, place: plan.place, givenAt: now, readyAt: now)
        defer { entries.append(entry) }
        if plan.request == nil, case .answer(let answer) = plan.outcome(.null, 0) {
            return entry.state = .answered(answer)
        }
        guard let command = plan.command else { return }
        let acquire = unsentAcquires.removeValue(forKey: command.ownerID)
        if plan.isAcquire { unsentAcquires[command.ownerID] = answered + entries.count }
        // If the acquire for this release has not been sent yet, send neither command. This saves two transactions for
        // each cancelled lock request, which matters when many are cancelled at once. A release that leaves a wait queue
        // is still needed, because an earlier attempt may have joined it.
        guard case .release(.nothing) = command.verb else { return }
        entry.successor = successors.removeValue(forKey: command.ownerID)
        guard let acquire else { return }
        fail(acquire - answered, reason: "not sent, because the lock was already released")
        if command.entry?.leavesQueue != true { entry.state = .answered(.missing) }
    }

    /// Removes and returns the replies at the front of the queue, up to the first command that has no reply yet.
    mutating func takeAnswers() -> [Answer] {
        let answers = entries.prefix { $0.answer != nil }.compactMap(\.answer)
        for (entry, answer) in zip(entries, answers) {
            if let place = entry.place { waiterLeases.record(answer, for: place, givenAt: entry.givenAt) }
        }
        entries.removeFirst(answers.count)
        answered += answers.count
        return answers
    }

    private mutating func fail(_ index: Int, reason: String, kind: NodeError.Kind = .other) {
        setState(.answered(.failed(kind, reason)), of: index)
    }

    private mutating func setState(_ state: Entry.State, of index: Int) {
        entries[index].state = state
        if let ownerID = entries[index].plan.command?.ownerID, unsentAcquires[ownerID] == answered + index {
            unsentAcquires[ownerID] = nil
        }
    }
}

// MARK: - Requests

extension EtcdQueue {
    /// Returns the requests to send now. Call this method after each change and at the ``deadline``, and then call
    /// ``takeAnswers()``.
    mutating func nextRequests(at now: Int64) -> [Request] {
        leases.forget(endingBy: entries.first?.givenAt ?? now)
        giveUpLateCommands(at: now)
        // Put the transaction first, so that it gets a TCP connection that is already open.
        let forWaiters = extendWaiterLeases(at: now)
        let requests = beginTransaction(at: now) + beginGrants(at: now) + forWaiters + beginQuestions()
        deadline = entries.compactMap { deadline(of: $0) }.min().map { $0 + 1 }
        return requests
    }

    /// Returns the time at which a command times out; nil if the command has no deadline.
    private func deadline(of entry: Entry) -> Int64? {
        guard let voteTime, entry.isDelayed else { return nil }
        let end = entry.givenAt + voteTime
        let margin = voteTime / 8
        return switch entry.state {
        case .asking: end - margin
        // Give up early enough for two transactions: one for this command, and one for a later command that waits for
        // the same key.
        case .unsent: end - roundTrip - max(roundTrip, margin)
        case .sent, .answered: nil
        }
    }

    private mutating func giveUpLateCommands(at now: Int64) {
        for index in entries.indices where deadline(of: entries[index]).map({ $0 < now }) == true {
            if case .asking(let lease, let outcome) = entries[index].state,
                case .answer(let answer) = outcome(EtcdLease.seconds(of: lease))
            {
                entries[index].state = .answered(answer)
            } else if entries[index].isUnsent, entries[index].tries == 0 {
                fail(index, reason: "not sent: too many different TTLs at once")
            } else {
                fail(index, reason: "timed out before a required follow-up request could be sent")
            }
        }
    }

    /// Returns the context for the command's transaction; nil if the command is still waiting for an etcd lease.
    private func context(of entry: Entry) -> EtcdCommandPlan.Context? {
        var context = lockContext(of: entry)
        context?.successor = entry.successor
        guard let queueEntry = entry.plan.stayingEntry else { return context }
        guard let lease = waiterLeases.id(for: queueEntry, givenAt: entry.readyAt) else { return nil }
        context?.waiterLease = lease
        return context
    }

    private func lockContext(of entry: Entry) -> EtcdCommandPlan.Context? {
        guard let seconds = entry.plan.seconds else { return EtcdCommandPlan.Context(lease: 0, revision: 0) }
        return leases.context(for: seconds, givenAt: entry.readyAt)
    }

    private mutating func extendWaiterLeases(at now: Int64) -> [Request] {
        entries.filter(\.isUnsent).compactMap { entry in
            entry.plan.stayingEntry.flatMap { waiterLeases.request(for: $0, givenAt: entry.readyAt, at: now) }
        }
    }

    private mutating func beginTransaction(at now: Int64) -> [Request] {
        guard transaction == nil else { return [] }
        var written: Set<[UInt8]> = []
        var first: [(index: Int, context: EtcdCommandPlan.Context)] = []
        var retries = first
        for (index, entry) in entries.enumerated() where !written.contains(entry.plan.key) {
            // An acquire that waits for a TTL lookup may still take over the key, so its release must not overtake it.
            if entry.question != nil, entry.plan.writes { written.insert(entry.plan.key) }
            guard entry.isUnsent else { continue }
            guard first.count < Self.commandsPerTransaction else { break }
            if entry.plan.writes { written.insert(entry.plan.key) }
            guard let context = context(of: entry) else { continue }
            if entry.tries == 0 { first.append((index, context)) } else { retries.append((index, context)) }
        }
        let chosen = (first + retries).prefix(Self.commandsPerTransaction).sorted { $0.index < $1.index }
        guard !chosen.isEmpty else { return [] }
        // The checks that precede a command wait with it for its etcd lease, which saves a transaction.
        let awaitsLease = entries.contains { $0.isUnsent && !$0.isDelayed && context(of: $0) == nil }
        if awaitsLease, chosen.allSatisfy({ entries[$0.index].plan.isCheck }) { return [] }
        transaction = (chosen.map { answered + $0.index }, now)
        for (index, _) in chosen { setState(.sent, of: index) }
        return [.transaction(chosen.map { entries[$0.index].plan.request!($0.context) })]
    }

    private mutating func beginGrants(at now: Int64) -> [Request] {
        var lacking = entries.indices.filter { entries[$0].isUnsent && lockContext(of: entries[$0]) == nil }
        // Move the acquires to the end, so that the commands for held locks get their etcd leases first.
        lacking = lacking.filter { !entries[$0].plan.isAcquire } + lacking.filter { entries[$0].plan.isAcquire }
        var requests: [Request] = []
        for index in lacking {
            guard let seconds = entries[index].plan.seconds, !leases.isAsked(seconds) else { continue }
            if leases.askedCount < Self.requestsAtOnce {
                requests.append(.grant(id: leases.ask(seconds, at: now), seconds: seconds))
            } else {
                entries[index].isDelayed = true
            }
        }
        return requests
    }

    private mutating func beginQuestions() -> [Request] {
        var requests: [Request] = []
        for lease in entries.compactMap(\.question) where questions.count < Self.requestsAtOnce {
            if questions.insert(lease).inserted { requests.append(.timeToLive(lease: lease)) }
        }
        return requests
    }
}

// MARK: - Results

extension EtcdQueue {
    /// Handles the results of the transaction in flight.
    ///
    /// - Parameters:
    ///   - date: The server's clock, in seconds since 1970.
    ///   - wasRepeated: Whether the transaction was sent twice.
    mutating func endTransaction(
        _ results: [JSON], revision: Int64, date: Int64, wasRepeated: Bool = false, at now: Int64
    ) {
        leases.observe(revision: revision, at: now)
        for (index, result) in zip(takeTransaction(at: now), results) {
            let plan = entries[index].plan
            let outcome = wasRepeated ? plan.outcome(ofRepeated: result, date: date) : plan.outcome(result, date)
            apply(outcome, to: index, at: now)
            if let ownerID = plan.command?.ownerID, let successor = plan.successor(result) {
                // Some leases expire without a release.
                if successors.count >= Limits.watchedResources { successors = [:] }
                successors[ownerID] = successor
            }
        }
    }

    private mutating func apply(_ outcome: EtcdCommandPlan.Outcome, to index: Int, at now: Int64) {
        switch outcome {
        case .answer(let answer): entries[index].state = .answered(answer)
        case .ask(let lease, let next):
            entries[index].state = .asking(lease: lease, next)
            entries[index].isDelayed = true
        case .instead(let plan):
            entries[index].plan = plan
            sendAgain(index, orFailWith: "too many concurrent changes to the key", at: now)
        }
    }

    /// Handles a transaction that etcd rejected without changing anything.
    mutating func failTransaction(_ kind: NodeError.Kind, reason: String, isLeaseMissing: Bool, at now: Int64) {
        // Discard all cached etcd leases, because one has been revoked and the error does not identify which.
        if isLeaseMissing {
            leases.forget(endingBy: .max)
            waiterLeases.forgetAll()
        }
        for index in takeTransaction(at: now) {
            if isLeaseMissing {
                sendAgain(index, orFailWith: reason, at: now)
            } else {
                fail(index, reason: reason, kind: kind)
            }
        }
    }

    /// Marks the transaction in flight as finished, and returns the indices of its commands in ``entries``.
    private mutating func takeTransaction(at now: Int64) -> [Int] {
        guard let (commands, start) = transaction.take() else {
            preconditionFailure("received a result with no transaction in progress")
        }
        roundTrip = now - start
        return commands.map { $0 - answered }
    }

    private mutating func sendAgain(_ index: Int, orFailWith reason: String, at now: Int64) {
        entries[index].tries += 1
        entries[index].state = .unsent
        entries[index].readyAt = now
        // A retry may have to wait for an etcd lease, so give it a deadline. A command that needs no lease, such as a
        // release that deletes the key, is retried however late it is.
        entries[index].isDelayed = entries[index].plan.seconds != nil
        if entries[index].tries == Self.tries { fail(index, reason: reason) }
    }

    mutating func endGrant(_ seconds: Int64, date: Int64? = nil) {
        leases.endGrant(seconds, isGranted: true, date: date)
    }

    /// Forgets a grant, so that ``nextRequests(at:)`` asks for another lease. That counts as a try of each command.
    mutating func askForGrantAgain(_ seconds: Int64, at now: Int64) {
        leases.endGrant(seconds, isGranted: false)
        for (index, entry) in entries.enumerated() where entry.isUnsent && entry.plan.seconds == seconds {
            sendAgain(index, orFailWith: "etcd grants no lease", at: now)
        }
    }

    mutating func failGrant(_ seconds: Int64, kind: NodeError.Kind, reason: String) {
        leases.endGrant(seconds, isGranted: false)
        for (index, entry) in entries.enumerated() where entry.isUnsent && entry.plan.seconds == seconds {
            if lockContext(of: entry) == nil { fail(index, reason: reason, kind: kind) }
        }
    }

    /// Handles the result of a grant or a keep-alive for queue entries. A failed grant fails the commands that need it.
    mutating func endRequestForWaiters(id: Int64, seconds: Int64, isAlive: Bool, error: NodeError? = nil) {
        waiterLeases.endRequest(id: id, seconds: seconds, isAlive: isAlive)
        guard let error else { return }
        for (index, entry) in entries.enumerated() where entry.isUnsent {
            if entry.plan.stayingEntry.map(EtcdWaiterLeases.seconds) == seconds {
                fail(index, reason: error.text, kind: error.kind)
            }
        }
    }

    /// Completes the commands that were waiting for the TTL lookup of this etcd lease.
    ///
    /// - Parameter seconds: The remaining TTL of the lease.
    mutating func endQuestion(about lease: Int64, seconds: Int64, at now: Int64) {
        questions.remove(lease)
        for index in entries.indices {
            if case .asking(lease, let outcome) = entries[index].state { apply(outcome(seconds), to: index, at: now) }
        }
    }
}
