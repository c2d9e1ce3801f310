#if Etcd
internal import RedlockJSON
internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText

/// The connection for commands to one etcd cluster. Sends the HTTP requests that its ``EtcdQueue`` produces.
///
/// There is no single TCP connection: each request may use a new one. This has two consequences:
///
/// - The client cannot rely on a socket closing when the server shuts down. So an etcd watch is kept open, and a
///   shutdown ends that watch immediately.
/// - A proxy may route a new TCP connection to another cluster. So the cluster ID is checked in the response to every
///   transaction.
final class EtcdNodeConnection {
    private enum Phase {
        case connecting
        case ready
        case closed
    }

    let search: EtcdSearch
    /// The ``EtcdSession`` for the cluster member that `search` selected.
    private(set) var session: EtcdSession?
    private let time: any TimeSource
    private let handler: (ConnectionEvent) -> Void
    private var phase = Phase.connecting
    private var queue = EtcdQueue(voteTime: nil, revision: 0)
    /// Whether this connection's ``EtcdQueue`` has changed since the last ``flush()``.
    private var hasChanged = false
    /// The cluster ID from the handshake.
    private var cluster: String?
    private var cleaning = Cleaning(pageKeys: EtcdCounterPage.size)

    init(_ search: EtcdSearch, loop: EventLoop, handler: @escaping (ConnectionEvent) -> Void) {
        self.search = search
        self.handler = handler
        time = loop.time
    }

    var client: HTTPClient { search.client }

    func close() {
        phase = .closed
        search.close()
    }

    private func end(_ failure: EtcdFailure) {
        guard phase != .closed else { return }
        close()
        handler(.closed(reason: failure.text, kind: failure.kind))
    }

    func take(_ plan: EtcdCommandPlan) {
        guard phase == .ready else { return }
        if case .acquire(_, .fenced) = plan.command?.verb { cleaning.recordWrite(plan.key) }
        queue.take(plan, at: time.nanoseconds)
        hasChanged = true
    }

    var hasWork: Bool { phase == .ready && (hasChanged || deadline.map { $0 <= time.nanoseconds } == true) }

    /// The time at which ``flush()`` must next be called, in nanoseconds.
    var deadline: Int64? { phase == .ready ? queue.deadline : nil }

    func flush() {
        guard hasWork else { return }
        hasChanged = false
        for request in queue.nextRequests(at: time.nanoseconds) {
            switch request {
            case .transaction(let requests): transact(requests)
            case .grant(let id, let seconds): grant(id, seconds: seconds)
            case .grantForWaiters(let id, let seconds): grantForWaiters(id, seconds: seconds)
            case .keepAlive(let id, let seconds): keepAlive(id, seconds: seconds)
            case .timeToLive(let lease): askTime(of: lease)
            }
        }
        // A clean-up runs beside the commands, so it need not wait for them.
        if let cursor = cleaning.begin(isIdle: true, at: time.nanoseconds) { clean(after: cursor) }
        passAnswersOn()
    }

    private func passAnswersOn() {
        let answers = queue.takeAnswers().map(refiningClock)
        if phase == .ready, !answers.isEmpty { handler(.answers(answers)) }
    }

    /// Adds the fraction of a second to the server's time. etcd's responses have only whole seconds, which are too coarse
    /// to order waiters. So this machine's clock counts, as far as it agrees with them.
    private func refiningClock(_ answer: Answer) -> Answer {
        guard let date = answer.wallClock else { return answer }
        let own = Nanoseconds.microseconds(time.wallMicroseconds)
        return .clock(date == .zero ? own : min(max(own, date), date + .seconds(1)))
    }
}

// MARK: - Handshake

extension EtcdNodeConnection {
    /// Selects a cluster member and performs the handshake.
    ///
    /// - Parameter timeLimit: The timeout of each HTTP request, which closes this connection. If the client knows no
    ///   other member, a request gets at least as long as a dial. It always needs a limit, because one TCP connection
    ///   can hang while the others keep this connection alive.
    func open(timeLimit: Nanoseconds?, isReadOnlyClient: Bool) {
        if let failure = libcurlLibrary.failure { return end(EtcdFailure(text: failure)) }
        search.begin { [self] result in
            switch result {
            case .failure(let failure): end(failure)
            case .success(let member):
                session = member.session
                let patientLimit = timeLimit.map { max($0, Capabilities.etcd.shortestDialTimeout) }
                member.session.timeLimit = { [search] in search.hasAlternative ? timeLimit : patientLimit }
                guard let revision = member.answer["header"]?.integer("revision"), (0..<Int64.max).contains(revision),
                    let id = member.answer["header"]?.identifier("cluster_id")
                else { return end(.noHeader) }
                var serverInfo = ServerInfo(cluster: id, read: member.answer, date: member.date)
                guard isReadOnlyClient else { return watch(serverInfo, revision: revision, voteTime: timeLimit) }
                member.session.askForRemarks(revision: revision) { [self] in
                    serverInfo.remarks = $0
                    watch(serverInfo, revision: revision, voteTime: nil)
                }
            }
        }
    }

    private func watch(_ serverInfo: ServerInfo, revision: Int64, voteTime: Nanoseconds?) {
        session?.follow("/v3/watch", request: EtcdRequest.watchDeletions(of: EtcdKeys.marker)) { [self] part in
            guard phase == .connecting, part["created"] == .bool(true), part["canceled"] == nil else {
                return end(
                    EtcdFailure(
                        text: "the data-loss marker was deleted, or its watch was cancelled", kind: .unreachable))
            }
            phase = .ready
            cluster = serverInfo.name
            queue = EtcdQueue(voteTime: voteTime, revision: revision)
            handler(.connected(.server(serverInfo)))
        } ended: { [self] in
            end($0)
        }
    }
}

// MARK: - Requests

extension EtcdNodeConnection {
    /// Sends an HTTP request. After the response, delivers the answers of the commands that have finished.
    ///
    /// - Parameter failed: Called for an error that affects only this request. Other errors close the connection.
    private func ask(
        _ path: String, request: JSON, answered: @escaping (EtcdSession.Response) -> Void,
        failed: @escaping (NodeError.Kind, EtcdFailure) -> Void
    ) {
        session?.ask(path, request: request) { [self] answer in
            switch answer {
            case .success(let response): answered(response)
            case .failure(let failure):
                guard let kind = failure.errorKind else { return end(failure) }
                failed(kind, failure)
            }
            hasChanged = true
            passAnswersOn()
        }
    }

    private func transact(_ requests: [JSON]) {
        let request = EtcdRequest.transaction(success: requests.map(EtcdRequest.nested))
        ask("/v3/kv/txn", request: request) { [self] response in
            let value = response.value
            guard value.succeeded, value["header"]?.identifier("cluster_id") == cluster,
                let revision = value["header"]?.integer("revision")
            else { return end(EtcdFailure(text: "the response came from a different cluster", kind: .unreachable)) }
            // Copy the header into each nested result, because only the outer transaction reports the cluster ID.
            let results = value.responses.map(\.transaction).map {
                JSON.record(["header": value["header"], "succeeded": $0["succeeded"], "responses": $0["responses"]])
            }
            guard results.count == requests.count else {
                return end(EtcdFailure(text: "a transaction returned the wrong number of results"))
            }
            queue.endTransaction(
                results, revision: revision, date: response.date ?? 0, wasRepeated: response.wasRepeated,
                at: time.nanoseconds)
        } failed: { [self] kind, failure in
            queue.failTransaction(
                kind, reason: failure.text, isLeaseMissing: failure.status == .notFound, at: time.nanoseconds)
        }
    }

    private func grant(_ id: Int64, seconds: Int64) {
        let ttl = seconds + EtcdLease.sharing
        ask("/v3/lease/grant", request: .record(["ID": .string(String(id)), "TTL": .string(String(ttl))])) {
            [self] response in
            guard response.value.integer("ID") == id, let granted = response.value.integer("TTL"), granted >= ttl else {
                return end(EtcdFailure(text: "etcd did not grant a lease of \(ttl) s"))
            }
            if session?.hasUser == true {
                anchor(lease: id, seconds: seconds, grantedTTL: granted)
            } else {
                queue.endGrant(seconds, date: response.date)
            }
        } failed: { [self] kind, failure in
            // The ID is random, so the first copy of a repeated request has created the lease. Its age is unknown.
            guard failure.status != .failedPrecondition else {
                return queue.askForGrantAgain(seconds, at: time.nanoseconds)
            }
            queue.failGrant(seconds, kind: kind, reason: failure.text)
        }
    }

    /// Creates an etcd lease for queue entries. It needs no anchor, because a lost entry costs only a waiter's place.
    private func grantForWaiters(_ id: Int64, seconds: Int64) {
        ask("/v3/lease/grant", request: .record(["ID": .string(String(id)), "TTL": .string(String(seconds))])) {
            [self] _ in
            queue.endRequestForWaiters(id: id, seconds: seconds, isAlive: true)
        } failed: { [self] kind, failure in
            // The ID is random, so an existing lease is that of the first copy of a repeated request.
            let exists = failure.status == .failedPrecondition
            queue.endRequestForWaiters(
                id: id, seconds: seconds, isAlive: exists, error: exists ? nil : NodeError(kind, failure.text))
        }
    }

    private func keepAlive(_ id: Int64, seconds: Int64) {
        ask("/v3/lease/keepalive", request: .record(["ID": .string(String(id))])) { [self] response in
            queue.endRequestForWaiters(
                id: id, seconds: seconds, isAlive: response.value["result"]?.integer("TTL") ?? 0 > 0)
        } failed: { [self] _, _ in
            queue.endRequestForWaiters(id: id, seconds: seconds, isAlive: false)
        }
    }

    /// Protects a new etcd lease from other users of the cluster, by attaching an empty key to the lease.
    ///
    /// Any user may revoke an etcd lease that has no keys, and create the same ID again with another TTL. The rule:
    /// *first attach the empty key, then let etcd confirm the lease's TTL, and only then attach locks.* An attached
    /// lock depends only on the new lease, so a TTL that is too short would end the lock early.
    private func anchor(lease id: Int64, seconds: Int64, grantedTTL: Int64) {
        ask(
            "/v3/kv/txn",
            request: EtcdRequest.transaction(success: [EtcdRequest.put(EtcdKeys.anchor(of: id), value: [], lease: id)])
        ) {
            [self] _ in
            confirm(lease: id, seconds: seconds, grantedTTL: grantedTTL)
        } failed: { [self] kind, failure in
            queue.failGrant(seconds, kind: kind, reason: failure.text)
        }
    }

    private func confirm(lease id: Int64, seconds: Int64, grantedTTL: Int64) {
        ask("/v3/lease/timetolive", request: .record(["ID": .string(String(id)), "keys": true])) { [self] response in
            let value = response.value
            let isAnchored = value.elements(of: "keys").contains(.string(Base64.encode(EtcdKeys.anchor(of: id))))
            guard isAnchored, value.integer("grantedTTL") == grantedTTL else {
                return queue.failGrant(
                    seconds, kind: .other, reason: "another etcd client has revoked or replaced this client's lease")
            }
            queue.endGrant(seconds, date: response.date)
        } failed: { [self] kind, failure in
            queue.failGrant(seconds, kind: kind, reason: failure.text)
        }
    }

    /// Deletes the old fencing counters of one page. No command waits for this, and a failure closes nothing.
    private func clean(after cursor: [UInt8]) {
        session?.ask("/v3/kv/txn", request: EtcdCounterPage.request(after: cursor)) { [self] answer in
            guard case .success(let response) = answer, let date = response.date,
                case let page = EtcdCounterPage(response.value), page.mark != nil
            else { return cleaning.fail(at: time.nanoseconds) }
            let horizon = LowWaterMark.horizon(at: min(time.wallMicroseconds, date * 1_000_000))
            let old = EtcdCounterPage.counters(in: page.counters, upTo: horizon)
            guard !old.isEmpty else { return cleaning.end(at: page.next) }
            session?.ask("/v3/kv/txn", request: EtcdCounterPage.deletion(of: old, upTo: horizon)) { [self] answer in
                if case .success = answer { cleaning.end(at: page.next) } else { cleaning.fail(at: time.nanoseconds) }
            }
        }
    }

    /// Requests the remaining TTL of the etcd lease that a key is attached to.
    private func askTime(of lease: Int64) {
        ask("/v3/lease/timetolive", request: .record(["ID": .string(String(lease))])) { [self] response in
            queue.endQuestion(about: lease, seconds: response.value.integer("TTL") ?? 0, at: time.nanoseconds)
        } failed: { [self] _, failure in
            end(failure)
        }
    }
}
#endif
