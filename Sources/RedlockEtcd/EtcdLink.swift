#if Etcd
internal import JSONText
internal import PrintableText
internal import RedlockCore
internal import NodeLinks

/// The link for commands to one etcd cluster. What gathers while a transaction is under way is the next one.
///
/// The link watches the identity of the data. So it notices at once if the data changes, or if the server ends.
final class EtcdLink {
    /// Commands of one transaction. etcd takes 128 operations.
    static let commandsPerBatch = 100
    /// How often a part of a batch is repeated that needs another lease.
    private static let repetitions = 3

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
        var repetitionsLeft = repetitions

        init(_ scripts: some Collection<EtcdScript>) {
            self.scripts = Array(scripts)
            answers = Array(repeating: nil, count: scripts.count)
        }

        /// The commands without an answer.
        var open: [Int] { answers.indices.filter { answers[$0] == nil } }
    }

    private struct Lease {
        var id: Int64
        /// When it was asked for, in nanoseconds.
        var since: Int64
    }

    private let session: EtcdSession
    private let time: TimeSource
    /// The data that this client met last at this address.
    private let earlier: EtcdIdentity?
    private let handler: (LinkEvent) -> Void
    private(set) var identity: EtcdIdentity?
    private var phase = Phase.connecting
    private var queue: [EtcdScript] = []
    /// The last leases, by the ttl of their keys in seconds.
    private var leases: [Int64: Lease] = [:]

    init(_ session: EtcdSession, after earlier: EtcdIdentity?, loop: EventLoop, handler: @escaping (LinkEvent) -> Void)
    {
        self.session = session
        self.earlier = earlier
        self.handler = handler
        time = loop.time
    }

    func close(discardUnsent: Bool) {
        if !discardUnsent, case .idle = phase {
            // Usually these are releases of a client that shuts down.
            let requests = queue.prefix(Self.commandsPerBatch).filter { $0.seconds == nil }.compactMap {
                $0.request?(0)
            }
            if !requests.isEmpty { transact(requests) { _, _ in } }
        }
        phase = .closed
        session.close(discardUnsent: discardUnsent)
    }

    private func end(_ failure: EtcdFailure) {
        guard phase != .closed else { return }
        close(discardUnsent: true)
        handler(.closed(reason: failure.text, kind: failure.kind))
    }

    func take(_ script: EtcdScript) {
        if phase == .idle || phase == .busy { queue.append(script) }
    }

    var hasWork: Bool { phase == .idle && !queue.isEmpty }

    /// Begins a transaction with what was taken, unless one is under way.
    func flush() {
        // A batch that needs no transaction is over at once.
        while hasWork {
            let next = EtcdScript.withoutReleased(queue.prefix(Self.commandsPerBatch))
            var keys: Set<[UInt8]> = []
            // A release follows its acquire in the next transaction.
            let batch = Batch(next.prefix { $0.key.isEmpty || keys.insert($0.key).inserted })
            queue.removeFirst(batch.scripts.count)
            phase = .busy
            run(batch)
        }
    }

    /// Asks what must succeed for the link to go on.
    private func ask(_ path: String, _ request: JSON, _ answered: @escaping (_ value: JSON, _ date: Int64?) -> Void) {
        session.ask(path, request) { [self] answer in
            switch answer {
            case .success(let (value, date)): answered(value, date)
            case .failure(let failure): end(failure)
            }
        }
    }
}

// MARK: - Greeting

extension EtcdLink {
    func open() {
        session.signIn { [self] result in
            if case .failure(let failure) = result { end(failure) } else { readIdentity(triesLeft: Self.repetitions) }
        }
    }

    private func readIdentity(triesLeft: Int) {
        ask("/v3/kv/txn", EtcdRequest.transaction([EtcdRequest.range(EtcdKeys.identity)])) { [self] answer, date in
            guard let header = answer["header"], let revision = header.integer("revision"), revision < .max,
                case .string(let cluster)? = header["cluster_id"]
            else { return end(EtcdFailure(text: "this is not the JSON gateway of etcd: its answer has no header")) }
            let pair = answer.responses.first?.pair
            let identity = pair.flatMap { EtcdIdentity($0.value) }
            if let pair, identity == nil {
                let key = String(decoding: pair.key, as: UTF8.self).excerpt()
                return end(EtcdFailure(text: "the key \(key) is of another program or version; delete it"))
            }
            if let identity, identity.cluster == cluster { return watch(identity, date, from: revision + 1) }
            guard triesLeft > 0 else { return end(EtcdFailure(text: "it does not keep the key redlock/identity")) }
            makeIdentity(date, cluster, insteadOf: pair?.revision ?? 0) { [self] in
                readIdentity(triesLeft: triesLeft - 1)
            }
        }
    }

    /// The first client of the data makes its identity. If several do, one succeeds.
    private func makeIdentity(
        _ date: Int64?, _ cluster: String, insteadOf revision: Int64, _ done: @escaping () -> Void
    ) {
        var generator: any RandomNumberGenerator = SystemRandomNumberGenerator()
        let name = String(Token(using: &generator).description.prefix(20))
        let identity = EtcdIdentity(name: name, since: max(date ?? 0, 0), cluster: cluster.printable)
        let place = EtcdKeys.identity
        let make = EtcdRequest.transaction(
            if: [EtcdRequest.revision(of: place, is: revision)], [EtcdRequest.put(place, identity.value)])
        ask("/v3/kv/txn", make) { _, _ in done() }
    }

    private func watch(_ identity: EtcdIdentity, _ date: Int64?, from revision: Int64) {
        let request = EtcdRequest.watch(EtcdKeys.identity, from: revision, onlyDeletions: false)
        session.follow("/v3/watch", request) { [self] part in
            guard phase == .connecting, part["created"] == .bool(true), part["canceled"] == nil else {
                return end(EtcdFailure(text: "its data was replaced, or the watch of it ended", kind: .unreachable))
            }
            self.identity = identity
            phase = .idle
            guard let date else { return handler(.connected(.unknown("its answers have no date"))) }
            handler(.connected(identity.greeting(at: date, after: earlier)))
        } ended: { [self] in
            end($0)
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
        let open = batch.open
        guard !open.isEmpty else { return finish(batch) }
        let now = time.nanoseconds
        leases = leases.filter { now - $0.value.since < EtcdLease.sharing * 1_000_000_000 }
        if let seconds = open.lazy.compactMap({ batch.scripts[$0].seconds }).first(where: { self.leases[$0] == nil }) {
            return grant(seconds, for: batch)
        }
        let requests = open.map { index in
            let script = batch.scripts[index]
            return script.request!(script.seconds.flatMap { leases[$0]?.id } ?? 0)
        }
        transact(requests) { [self] result, date in
            switch result {
            case .success(let results): take(results, date, for: open, batch)
            case .failure(let failure) where failure.isLeaseMissing && batch.repetitionsLeft > 0:
                // Somebody revoked the lease. Nothing was done.
                leases = [:]
                batch.repetitionsLeft -= 1
                run(batch)
            case .failure(let failure): fail(batch, open, failure)
            }
        }
    }

    private func transact(
        _ requests: [JSON], _ done: @escaping (Result<[JSON], EtcdFailure>, _ date: Int64) -> Void
    ) {
        session.ask("/v3/kv/txn", EtcdRequest.transaction(requests.map(EtcdRequest.nested))) { answer in
            let results = answer.flatMap { value, _ in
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
        session.ask("/v3/lease/grant", request) { [self] answer in
            switch answer {
            case .success(let (value, _)):
                guard value.integer("ID") == lease.id, let granted = value.integer("TTL"), granted >= ttl else {
                    return end(EtcdFailure(text: "it grants no lease of \(ttl) s"))
                }
                leases[seconds] = lease
                run(batch)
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
            case .instead(let script) where batch.repetitionsLeft > 0: batch.scripts[index] = script
            case .instead: batch.answers[index] = .failed(.other, "the key changes too often")
            }
        }
        askLeases(questions[...], [:], batch)
    }

    /// Asks how much longer other clients have their locks, one lease after the other. Only waiting clients want to know.
    private func askLeases(
        _ questions: ArraySlice<(index: Int, lease: Int64, answer: @Sendable (Int64) -> Answer)>,
        _ known: [Int64: Int64],
        _ batch: Batch
    ) {
        var batch = batch
        guard let (index, lease, answer) = questions.first else {
            guard !batch.open.isEmpty else { return finish(batch) }
            batch.repetitionsLeft -= 1
            return run(batch)
        }
        if let seconds = known[lease] {
            batch.answers[index] = answer(seconds)
            return askLeases(questions.dropFirst(), known, batch)
        }
        ask("/v3/lease/timetolive", .record(["ID": .string(String(lease))])) { [self] answer, _ in
            askLeases(questions, known.merging([lease: answer.integer("TTL") ?? 0]) { $1 }, batch)
        }
    }

    private func finish(_ batch: Batch) {
        phase = .idle
        handler(.answers(batch.answers.map { $0! }))
    }
}
#endif
