#if Etcd
internal import JSONText
internal import RedlockCore
internal import NodeLinks

/// The link for commands to one etcd cluster. What gathers while a transaction is under way is the next one.
///
/// Answers keep their order, so all commands wait for each request that one of them needs. ``hasTime(for:)`` limits those requests.
///
/// The link watches the identity of the data. So it notices at once if the data changes, or if the server ends.
final class EtcdLink {
    /// Commands of one transaction. etcd takes 128 operations.
    static let commandsPerBatch = 100
    /// How often a part of a batch is repeated: at the least if it needs another lease or another transaction, and at the most if
    /// others extend its key meanwhile. Of the processes that extend one ticket at once, one succeeds each time.
    private static let repetitions = 2...100
    /// How often a link that is in use reads the list of members, in nanoseconds. The identity must follow that list, or members
    /// that are replaced one by one would look like a new cluster.
    private static let membersInterval: Int64 = 60_000_000_000

    private enum Phase {
        case connecting
        case idle
        case busy
        case closed
    }

    /// Commands that are carried out together.
    private struct Batch {
        var scripts: [EtcdScript]
        var answers: [Answer?]
        var repetitions = 0
        /// When its first command was taken, in nanoseconds.
        let start: Int64

        init(_ scripts: some Collection<EtcdScript>, at start: Int64) {
            self.start = start
            self.scripts = Array(scripts)
            answers = Array(repeating: nil, count: scripts.count)
        }

        /// The commands without an answer.
        var open: [Int] { answers.indices.filter { answers[$0] == nil } }

        /// Whether it is repeated for a command that needs another lease or another transaction.
        var mayChange: Bool { repetitions < EtcdLink.repetitions.lowerBound }
    }

    private struct Lease {
        var id: Int64
        /// When it was asked for, in nanoseconds.
        var since: Int64
    }

    private let search: EtcdSearch
    /// With the member that was found.
    private(set) var session: EtcdSession?
    private let time: TimeSource
    private let handler: (LinkEvent) -> Void
    private var phase = Phase.connecting
    /// With the times at which they were taken, in nanoseconds.
    private var queue: [(script: EtcdScript, since: Int64)] = []
    /// The last leases, by the ttl of their keys in seconds.
    private var leases: [Int64: Lease] = [:]
    private var revision: Int64 = 0
    /// The time that a vote has; nil for no limit.
    private var voteTime: Nanoseconds?
    /// How long the last request of a batch took, in nanoseconds.
    private var roundTrip: Int64 = 0
    private var members: [String] = []
    private var membersDue = Int64.max

    init(_ search: EtcdSearch, loop: EventLoop, handler: @escaping (LinkEvent) -> Void) {
        self.search = search
        self.handler = handler
        time = loop.time
    }

    func close() {
        phase = .closed
        search.close()
    }

    private func end(_ failure: EtcdFailure) {
        guard phase != .closed else { return }
        close()
        handler(.closed(reason: failure.text, kind: failure.kind))
    }

    func take(_ script: EtcdScript) {
        if phase == .idle || phase == .busy { queue.append((script, time.nanoseconds)) }
    }

    var hasWork: Bool { phase == .idle && !queue.isEmpty }

    /// Begins a transaction with what was taken, unless one is under way.
    func flush() {
        if hasWork, time.nanoseconds >= membersDue { compareMembers() }
        // A batch that needs no transaction is over at once.
        while hasWork {
            let next = EtcdScript.withoutReleased(queue.prefix(Self.commandsPerBatch).map(\.script))
            var keys: Set<[UInt8]> = []
            // A release follows its acquire in the next transaction.
            let batch = Batch(next.prefix { $0.key.isEmpty || keys.insert($0.key).inserted }, at: queue[0].since)
            queue.removeFirst(batch.scripts.count)
            phase = .busy
            run(batch)
        }
    }
}

// MARK: - Greeting

extension EtcdLink {
    /// - Parameter timeLimit: How long a request may take if there is another member to go to.
    func open(timeLimit: Nanoseconds?, isOnlooker: Bool) {
        if let failure = LibCurl.failure { return end(EtcdFailure(text: failure)) }
        voteTime = isOnlooker ? nil : timeLimit
        search.begin { [self] result in
            switch result {
            case .failure(let failure): end(failure)
            case .success(let member):
                session = member.session
                let greeting = EtcdGreeting(session: member.session, isOnlooker: isOnlooker) { [self] result in
                    member.session.timeLimit = { [search] in search.hasAlternative ? timeLimit : nil }
                    switch result {
                    case .success(let outcome): watch(outcome)
                    case .failure(let failure): end(failure)
                    }
                }
                greeting.begin(with: member.answer, date: member.date)
            }
        }
    }

    private func watch(_ outcome: EtcdGreeting.Outcome) {
        let request = EtcdRequest.watch(EtcdKeys.identity, from: outcome.revision + 1, onlyDeletions: false)
        session?.follow("/v3/watch", request) { [self] part in
            guard phase == .connecting, part["created"] == .bool(true), part["canceled"] == nil else {
                return end(
                    EtcdFailure(text: "its identity was written anew, or the watch of it ended", kind: .unreachable))
            }
            phase = .idle
            (members, revision) = (outcome.members, outcome.revision)
            if !members.isEmpty { membersDue = time.nanoseconds + Self.membersInterval }
            handler(.connected(outcome.greeting))
        } ended: { [self] in
            end($0)
        }
    }

    /// Ends the link if the members have changed. The next greeting judges the change.
    private func compareMembers() {
        membersDue = time.nanoseconds + Self.membersInterval
        session?.ask("/v3/cluster/member/list", .object([])) { [self] answer in
            guard case .success(let (list, _)) = answer, EtcdCluster.members(in: list) != members else { return }
            end(EtcdFailure(text: "the members of the cluster have changed", kind: .unreachable))
        }
    }
}

// MARK: - Transactions

extension EtcdLink {
    private func run(_ batch: Batch) {
        var batch = batch
        for index in batch.open where batch.scripts[index].request == nil {
            if case .answer(let answer) = batch.scripts[index].outcome(.null, 0) { batch.answers[index] = answer }
        }
        guard !batch.open.isEmpty else { return finish(batch) }
        let now = time.nanoseconds
        leases = leases.filter { now - $0.value.since < EtcdLease.sharing * 1_000_000_000 }
        send(batch)
    }

    /// Grants the leases that the batch lacks, and sends its transaction.
    ///
    /// No lease becomes too old meanwhile, however long that takes. A key only has to last its ttl from the call of ``run(_:)``: its
    /// command is older than that, and so is ``revision``.
    private func send(_ batch: Batch, hasGranted: Bool = false) {
        var batch = batch
        let lacking = batch.open.filter { batch.scripts[$0].seconds.map { leases[$0] == nil } ?? false }
        // Locks that are held come first.
        let next = lacking.first { !batch.scripts[$0].isAcquire } ?? lacking.first
        if let seconds = next.flatMap({ batch.scripts[$0].seconds }), !hasGranted || hasTime(for: batch) {
            return grant(seconds, for: batch)
        }
        for index in lacking { batch.answers[index] = .failed(.other, "not sent: too many different ttls at once") }
        let open = batch.open
        let requests = open.map { index in
            let script = batch.scripts[index]
            return script.request!(
                EtcdScript.Context(lease: script.seconds.flatMap { leases[$0]?.id } ?? 0, revision: revision))
        }
        transact(requests) { [self, batch] result, date in
            switch result {
            case .success(let results): take(results, date, for: open, batch)
            case .failure(let failure) where failure.isLeaseMissing && batch.mayChange:
                // Somebody revoked the lease. Nothing was done.
                leases = [:]
                var batch = batch
                batch.repetitions += 1
                run(batch)
            case .failure(let failure): fail(batch, open, failure)
            }
        }
    }

    /// Whether another request would end within half of the time that the batch's votes have. The other half is for the commands
    /// that wait for the next batch, which needs a lease and a transaction.
    private func hasTime(for batch: Batch) -> Bool {
        voteTime.map { time.nanoseconds + roundTrip - batch.start < $0.count / 2 } ?? true
    }

    private func mayRepeat(_ batch: Batch) -> Bool {
        batch.repetitions < Self.repetitions.upperBound && hasTime(for: batch)
    }

    private func ask(_ path: String, _ request: JSON, _ answered: @escaping (EtcdSession.Answer) -> Void) {
        let start = time.nanoseconds
        session?.ask(path, request) { [self] answer in
            roundTrip = time.nanoseconds - start
            answered(answer)
        }
    }

    private func transact(
        _ requests: [JSON], _ done: @escaping (Result<[JSON], EtcdFailure>, _ date: Int64) -> Void
    ) {
        ask("/v3/kv/txn", EtcdRequest.transaction(requests.map(EtcdRequest.nested))) { [self] answer in
            let results = answer.flatMap { value, _ in
                revision = max(revision, value["header"]?.integer("revision") ?? 0)
                let results = value.responses.map(\.transaction)
                return results.count == requests.count
                    ? .success(results)
                    : .failure(EtcdFailure(text: "its answer to a transaction is of another length"))
            }
            done(results, (try? answer.get().date) ?? 0)
        }
    }

    /// Grants a lease that the batch lacks, and goes on.
    private func grant(_ seconds: Int64, for batch: Batch) {
        var generator = SystemRandomNumberGenerator()
        let lease = Lease(id: EtcdLease.makeID(seconds: seconds, using: &generator), since: time.nanoseconds)
        let ttl = seconds + EtcdLease.sharing
        let request = JSON.record(["ID": .string(String(lease.id)), "TTL": .string(String(ttl))])
        ask("/v3/lease/grant", request) { [self] answer in
            switch answer {
            case .success(let (value, _)):
                guard value.integer("ID") == lease.id, let granted = value.integer("TTL"), granted >= ttl else {
                    return end(EtcdFailure(text: "it grants no lease of \(ttl) s"))
                }
                leases[seconds] = lease
                send(batch, hasGranted: true)
            case .failure(let failure): fail(batch, batch.open.filter { batch.scripts[$0].seconds == seconds }, failure)
            }
        }
    }

    /// Answers commands of the batch with the failure, and goes on with the others.
    private func fail(_ batch: Batch, _ commands: [Int], _ failure: EtcdFailure) {
        guard let kind = failure.errorKind else { return end(failure) }
        var batch = batch
        for index in commands { batch.answers[index] = .failed(kind, failure.text) }
        run(batch)
    }

    private func take(_ results: [JSON], _ date: Int64, for open: [Int], _ batch: Batch) {
        var batch = batch
        var questions: [(index: Int, lease: Int64, answer: @Sendable (Int64) -> Answer)] = []
        for (index, result) in zip(open, results) {
            switch batch.scripts[index].outcome(result, date) {
            case .answer(let answer): batch.answers[index] = answer
            case .ask(let lease, let answer): questions.append((index, lease, answer))
            case .instead(let script) where batch.mayChange || mayRepeat(batch): batch.scripts[index] = script
            case .again where mayRepeat(batch): break
            case .instead, .again: batch.answers[index] = .failed(.other, "the key changes too often")
            }
        }
        askLeases(questions[...], [:], batch)
    }

    /// Asks how much longer other clients have their locks, one lease after the other. Only waiting clients and looks want to know.
    /// If there is no time for that, they get the whole ttl of the lease.
    private func askLeases(
        _ questions: ArraySlice<(index: Int, lease: Int64, answer: @Sendable (Int64) -> Answer)>,
        _ known: [Int64: Int64],
        _ batch: Batch
    ) {
        var batch = batch
        guard let (index, lease, answer) = questions.first else {
            guard !batch.open.isEmpty else { return finish(batch) }
            batch.repetitions += 1
            return run(batch)
        }
        if let seconds = known[lease] ?? (hasTime(for: batch) ? nil : EtcdLease.seconds(of: lease)) {
            batch.answers[index] = answer(seconds)
            return askLeases(questions.dropFirst(), known, batch)
        }
        ask("/v3/lease/timetolive", .record(["ID": .string(String(lease))])) { [self] answer in
            switch answer {
            case .success(let (value, _)):
                askLeases(questions, known.merging([lease: value.integer("TTL") ?? 0]) { $1 }, batch)
            case .failure(let failure): end(failure)
            }
        }
    }

    private func finish(_ batch: Batch) {
        phase = .idle
        handler(.answers(batch.answers.map { $0! }))
    }
}
#endif
