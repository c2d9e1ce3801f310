internal import RedlockCore
internal import RedlockJSON

/// The commands of one link, from when they are given until they are answered. It decides which requests to make. Times are in nanoseconds.
///
/// One transaction is under way at a time, and has all commands that are ready. A command waits only for earlier ones that write its key.
/// If it needs a lease, another transaction or the time that is left of a lease, the others go on meanwhile.
///
/// Answers keep their order. So a command that is delayed gives up before its vote's time is over. Later commands have later
/// deadlines, so it makes none of them late.
struct EtcdQueue {
    /// The most commands in one transaction. etcd allows 128 operations.
    static let commandsPerTransaction = 100
    /// Grants of leases that are under way at once, and questions about leases. Each takes a connection.
    static let requestsAtOnce = 8
    /// The most transactions for one command. Of the processes that extend one ticket at once, one succeeds each time.
    static let tries = 100

    enum Request {
        case transaction([JSON])
        case grant(id: Int64, seconds: Int64)
        case timeToLive(lease: Int64)
    }

    private struct Entry {
        enum State {
            case unsent
            case sent
            /// Its answer needs the time that is left of a lease.
            case asking(lease: Int64, @Sendable (_ seconds: Int64) -> Answer)
            case answered(Answer)
        }

        var plan: EtcdCommandPlan
        let givenAt: Int64
        /// When it was given, or came back from its last transaction.
        var readyAt: Int64
        var state = State.unsent
        var tries = 0
        /// Whether it needs more than a lease that is asked for at once, and one transaction.
        var isDelayed = false

        var isUnsent: Bool { if case .unsent = state { true } else { false } }
        var answer: Answer? { if case .answered(let answer) = state { answer } else { nil } }
        var question: Int64? { if case .asking(let lease, _) = state { lease } else { nil } }
    }

    /// The time that a vote has; nil for no limit.
    private let voteTime: Int64?
    private var entries: [Entry] = []
    /// The number of commands before ``entries``.
    private var answered = 0
    /// The sequence numbers of the commands in the transaction that is under way, and its start.
    private var transaction: (commands: [Int], start: Int64)?
    /// How long the last transaction took.
    private var roundTrip: Int64 = 0
    private var leases: EtcdLeases
    /// The leases whose time is being asked for.
    private var questions: Set<Int64> = []
    /// The sequence numbers of the acquires that are not sent yet, and that no other command with their owner ID follows.
    private var unsentAcquires: [OwnerID: Int] = [:]
    /// When the next command gives up.
    private(set) var deadline: Int64?

    init(voteTime: Nanoseconds?, revision: Int64) {
        self.voteTime = voteTime?.count
        leases = EtcdLeases(revision: revision)
    }

    mutating func take(_ plan: EtcdCommandPlan, at now: Int64) {
        var entry = Entry(plan: plan, givenAt: now, readyAt: now)
        defer { entries.append(entry) }
        if plan.request == nil, case .answer(let answer) = plan.outcome(.null, 0) {
            return entry.state = .answered(answer)
        }
        guard let command = plan.command else { return }
        let acquire = unsentAcquires.removeValue(forKey: command.ownerID)
        if plan.isAcquire { unsentAcquires[command.ownerID] = answered + entries.count }
        // Otherwise many requests for one resource that are cancelled at once would each take two transactions.
        if case .release(.nothing) = command.verb, let acquire {
            fail(acquire - answered, reason: "not sent, because the lock was already released")
            entry.state = .answered(.missing)
        }
    }

    /// Removes and returns the answers whose turn it is.
    mutating func takeAnswers() -> [Answer] {
        let answers = entries.prefix { $0.answer != nil }.compactMap(\.answer)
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
    /// Returns the requests to make now. Call it after each change and at the ``deadline``, and ``takeAnswers()`` after it.
    mutating func nextRequests(at now: Int64) -> [Request] {
        leases.forget(endingBy: entries.first?.givenAt ?? now)
        giveUpLateCommands(at: now)
        // The transaction is first, so that it gets a connection that is open.
        let requests = beginTransaction(at: now) + beginGrants(at: now) + beginQuestions()
        deadline = entries.compactMap { deadline(of: $0) }.min().map { $0 + 1 }
        return requests
    }

    /// When a command gives up; nil if it does not.
    private func deadline(of entry: Entry) -> Int64? {
        guard let voteTime, entry.isDelayed else { return nil }
        let end = entry.givenAt + voteTime
        let margin = voteTime / 8
        return switch entry.state {
        case .asking: end - margin
        // Leave time for its own transaction, and for that of a command that waits for its key.
        case .unsent: end - roundTrip - max(roundTrip, margin)
        case .sent, .answered: nil
        }
    }

    private mutating func giveUpLateCommands(at now: Int64) {
        for index in entries.indices where deadline(of: entries[index]).map({ $0 < now }) == true {
            if case .asking(let lease, let answer) = entries[index].state {
                entries[index].state = .answered(answer(EtcdLease.seconds(of: lease)))
            } else if entries[index].tries == 0 {
                fail(index, reason: "not sent: too many different TTLs at once")
            } else {
                fail(index, reason: "timed out before a required follow-up request could be sent")
            }
        }
    }

    /// Nil if the command lacks its lease.
    private func context(of entry: Entry) -> EtcdCommandPlan.Context? {
        guard let seconds = entry.plan.seconds else { return EtcdCommandPlan.Context(lease: 0, revision: 0) }
        return leases.context(for: seconds, givenAt: entry.readyAt)
    }

    private mutating func beginTransaction(at now: Int64) -> [Request] {
        guard transaction == nil else { return [] }
        var written: Set<[UInt8]> = []
        var first: [(index: Int, context: EtcdCommandPlan.Context)] = []
        var retries = first
        for (index, entry) in entries.enumerated() where entry.isUnsent && !written.contains(entry.plan.key) {
            guard first.count < Self.commandsPerTransaction else { break }
            if entry.plan.writes { written.insert(entry.plan.key) }
            guard let context = context(of: entry) else { continue }
            if entry.tries == 0 { first.append((index, context)) } else { retries.append((index, context)) }
        }
        let chosen = (first + retries).prefix(Self.commandsPerTransaction).sorted { $0.index < $1.index }
        guard !chosen.isEmpty else { return [] }
        transaction = (chosen.map { answered + $0.index }, now)
        for (index, _) in chosen { setState(.sent, of: index) }
        return [.transaction(chosen.map { entries[$0.index].plan.request!($0.context) })]
    }

    private mutating func beginGrants(at now: Int64) -> [Request] {
        var lacking = entries.indices.filter { entries[$0].isUnsent && context(of: entries[$0]) == nil }
        // Locks that are held come first.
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

// MARK: - Their results

extension EtcdQueue {
    /// - Parameter date: The server's clock, in seconds since 1970.
    mutating func endTransaction(_ results: [JSON], revision: Int64, date: Int64, at now: Int64) {
        leases.observe(revision: revision, at: now)
        for (index, result) in zip(takeTransaction(at: now), results) {
            switch entries[index].plan.outcome(result, date) {
            case .answer(let answer): entries[index].state = .answered(answer)
            case .ask(let lease, let answer):
                entries[index].state = .asking(lease: lease, answer)
                entries[index].isDelayed = true
            case .instead(let plan):
                entries[index].plan = plan
                sendAgain(index, orFailWith: "too many concurrent changes to the key", at: now)
            }
        }
    }

    /// Ends a transaction that has done nothing.
    mutating func failTransaction(_ kind: NodeError.Kind, reason: String, isLeaseMissing: Bool, at now: Int64) {
        // Somebody has revoked a lease, and the answer does not say which.
        if isLeaseMissing { leases.forget(endingBy: .max) }
        for index in takeTransaction(at: now) {
            if isLeaseMissing {
                sendAgain(index, orFailWith: reason, at: now)
            } else {
                fail(index, reason: reason, kind: kind)
            }
        }
    }

    /// Returns the indices of its commands.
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
        // A release that needs no lease is sent, however late.
        entries[index].isDelayed = entries[index].plan.seconds != nil
        if entries[index].tries == Self.tries { fail(index, reason: reason) }
    }

    mutating func endGrant(_ seconds: Int64) { leases.endGrant(seconds, isGranted: true) }

    mutating func failGrant(_ seconds: Int64, kind: NodeError.Kind, reason: String) {
        leases.endGrant(seconds, isGranted: false)
        for (index, entry) in entries.enumerated() where entry.isUnsent && entry.plan.seconds == seconds {
            if context(of: entry) == nil { fail(index, reason: reason, kind: kind) }
        }
    }

    /// - Parameter seconds: The time that is left of the lease.
    mutating func endQuestion(about lease: Int64, seconds: Int64) {
        questions.remove(lease)
        for index in entries.indices {
            if case .asking(lease, let answer) = entries[index].state {
                entries[index].state = .answered(answer(seconds))
            }
        }
    }
}
