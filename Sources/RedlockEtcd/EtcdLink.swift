#if Etcd
internal import JSONText
internal import RedlockCore
internal import NodeLinks

/// The link for commands to one etcd cluster. It makes the requests that its ``EtcdQueue`` asks for.
///
/// The link watches the identity of the data. So it notices at once if the data changes, or if the server ends. Each transaction checks
/// it too, because it may take a new connection, which a proxy may pass to another cluster.
final class EtcdLink {
    /// How often a link that is in use reads the list of members, in nanoseconds. The identity must follow that list, or members
    /// that are replaced one by one would look like a new cluster.
    private static let membersInterval: Int64 = 60_000_000_000

    private enum Phase {
        case connecting
        case ready
        case closed
    }

    private let search: EtcdSearch
    /// With the member that was found.
    private(set) var session: EtcdSession?
    private let time: TimeSource
    private let handler: (LinkEvent) -> Void
    private var phase = Phase.connecting
    private var queue = EtcdQueue(voteTime: nil, revision: 0)
    /// Whether the queue has changed since the last ``flush()``.
    private var hasChanged = false
    private var known: EtcdGreeting.Outcome?
    private let memory: EtcdMemory
    private var membersDue = Int64.max

    init(_ search: EtcdSearch, memory: EtcdMemory, loop: EventLoop, handler: @escaping (LinkEvent) -> Void) {
        self.memory = memory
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
        guard phase == .ready else { return }
        queue.take(script, at: time.nanoseconds)
        hasChanged = true
    }

    var hasWork: Bool { phase == .ready && (hasChanged || deadline.map { $0 <= time.nanoseconds } == true) }

    /// When ``flush()`` must be called, in nanoseconds.
    var deadline: Int64? { phase == .ready ? queue.deadline : nil }

    func flush() {
        guard hasWork else { return }
        hasChanged = false
        if time.nanoseconds >= membersDue { compareMembers() }
        for request in queue.nextRequests(at: time.nanoseconds) {
            switch request {
            case .transaction(let requests): transact(requests)
            case .grant(let id, let seconds): grant(id, seconds)
            case .timeToLive(let lease): askTime(of: lease)
            }
        }
        passAnswersOn()
    }

    private func passAnswersOn() {
        let answers = queue.takeAnswers()
        if phase == .ready, !answers.isEmpty { handler(.answers(answers)) }
    }
}

// MARK: - Greeting

extension EtcdLink {
    /// - Parameter timeLimit: How long a request may take if there is another member to go to.
    func open(timeLimit: Nanoseconds?, isOnlooker: Bool) {
        if let failure = LibCurl.failure { return end(EtcdFailure(text: failure)) }
        search.begin { [self] result in
            switch result {
            case .failure(let failure): end(failure)
            case .success(let member):
                session = member.session
                let greeting = EtcdGreeting(session: member.session, isOnlooker: isOnlooker, memory: memory) {
                    [self] result in
                    member.session.timeLimit = { [search] in search.hasAlternative ? timeLimit : nil }
                    switch result {
                    case .success(let outcome): watch(outcome, voteTime: isOnlooker ? nil : timeLimit)
                    case .failure(let failure): end(failure)
                    }
                }
                greeting.begin(with: member.answer, date: member.date)
            }
        }
    }

    private func watch(_ outcome: EtcdGreeting.Outcome, voteTime: Nanoseconds?) {
        let request = EtcdRequest.watch(EtcdKeys.identity, from: outcome.revision + 1, onlyDeletions: false)
        session?.follow("/v3/watch", request) { [self] part in
            guard phase == .connecting, part["created"] == .bool(true), part["canceled"] == nil else {
                return end(
                    EtcdFailure(text: "its identity was written anew, or the watch of it ended", kind: .unreachable))
            }
            (phase, known) = (.ready, outcome)
            queue = EtcdQueue(voteTime: voteTime, revision: outcome.revision)
            if !outcome.cluster.members.isEmpty { membersDue = time.nanoseconds + Self.membersInterval }
            handler(.connected(outcome.greeting))
        } ended: { [self] in
            end($0)
        }
    }

    /// Ends the link if the members have changed. The next greeting judges the change.
    private func compareMembers() {
        membersDue = time.nanoseconds + Self.membersInterval
        session?.ask("/v3/cluster/member/list", .object([])) { [self] answer in
            guard case .success(let (list, _)) = answer, EtcdCluster.members(in: list) != known?.cluster.members else {
                return
            }
            end(EtcdFailure(text: "the members of the cluster have changed", kind: .unreachable))
        }
    }
}

// MARK: - Requests

extension EtcdLink {
    /// - Parameter failed: Takes an error that does not end the link.
    private func ask(
        _ path: String, _ request: JSON, answered: @escaping (JSON, _ date: Int64?) -> Void,
        failed: @escaping (NodeError.Kind, EtcdFailure) -> Void
    ) {
        session?.ask(path, request) { [self] answer in
            switch answer {
            case .success(let (value, date)): answered(value, date)
            case .failure(let failure):
                guard let kind = failure.errorKind else { return end(failure) }
                failed(kind, failure)
            }
            hasChanged = true
            passAnswersOn()
        }
    }

    private func transact(_ requests: [JSON]) {
        guard let known else { preconditionFailure("commands follow the greeting") }
        let request = EtcdRequest.transaction(if: [known.condition], requests.map(EtcdRequest.nested))
        ask("/v3/kv/txn", request) { [self] value, date in
            guard value.succeeded, value["header"]?.identifier("cluster_id") == known.cluster.id,
                let revision = value["header"]?.integer("revision"),
                known.name.map({ memory.admits($0, of: known.cluster.id, revision: revision) }) != false
            else { return end(EtcdFailure(text: "its data is not the same any more", kind: .unreachable)) }
            let results = value.responses.map(\.transaction)
            guard results.count == requests.count else {
                return end(EtcdFailure(text: "its answer to a transaction is of another length"))
            }
            queue.endTransaction(results, revision: revision, date: date ?? 0, at: time.nanoseconds)
        } failed: { [self] kind, failure in
            queue.failTransaction(kind, failure.text, isLeaseMissing: failure.isLeaseMissing, at: time.nanoseconds)
        }
    }

    private func grant(_ id: Int64, _ seconds: Int64) {
        let ttl = seconds + EtcdLease.sharing
        ask("/v3/lease/grant", .record(["ID": .string(String(id)), "TTL": .string(String(ttl))])) { [self] value, _ in
            guard value.integer("ID") == id, let granted = value.integer("TTL"), granted >= ttl else {
                return end(EtcdFailure(text: "it grants no lease of \(ttl) s"))
            }
            queue.endGrant(seconds)
        } failed: { [self] kind, failure in
            queue.failGrant(seconds, kind, failure.text)
        }
    }

    /// Asks how much longer another client has its lock. Only waiting clients and looks want to know.
    private func askTime(of lease: Int64) {
        ask("/v3/lease/timetolive", .record(["ID": .string(String(lease))])) { [self] value, _ in
            queue.endQuestion(about: lease, seconds: value.integer("TTL") ?? 0)
        } failed: { [self] _, failure in
            end(failure)
        }
    }
}
#endif
