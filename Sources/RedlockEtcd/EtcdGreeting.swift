#if Etcd
internal import JSONText
internal import RedlockCore

/// Checks the identity of a cluster's data against the cluster, and writes another one if it does not fit.
struct EtcdGreeting {
    /// Writes of one greeting. If several clients write at once, one succeeds, and the others read its value.
    private static let writes = 3

    struct Outcome {
        var greeting: Greeting
        var cluster: EtcdCluster
        /// Holds as long as the identity is the one that was read.
        var condition: JSON
        /// The name of the stored identity; nil if an onlooker has found none that fits.
        var name: String?
        /// The revision at which the identity was read.
        var revision: Int64
    }

    let session: EtcdSession
    /// Whether the client takes no locks. It writes no identity: a bar that began with its look would be over before the clients
    /// move here. And it asks what only the doctor wants to know.
    let isOnlooker: Bool
    let memory: EtcdMemory
    let done: (Result<Outcome, EtcdFailure>) -> Void

    /// - Parameter read: The answer to a transaction that has read the identity.
    func begin(with read: JSON, date: Int64?, writesLeft: Int = writes) {
        guard let revision = read["header"]?.integer("revision"), (0..<Int64.max).contains(revision),
            let id = read["header"]?.identifier("cluster_id")
        else { return done(.failure(.noHeader)) }
        // After the read, so that the log has the entries of all revisions that were counted.
        askIfAllowed("/v3/maintenance/status", .object([])) { status in
            // A balancer may have passed the request to a member that lags. Its log would look like a new one.
            guard status["header"]?.integer("revision") ?? revision >= revision else {
                return done(.failure(EtcdFailure(text: "a member that lags has answered", kind: .unreachable)))
            }
            askIfAllowed("/v3/cluster/member/list", .object([])) { list in
                let cluster = EtcdCluster(
                    id: id, logIndex: status.integer("raftIndex").map { max($0, 0) },
                    members: EtcdCluster.members(in: list))
                let pair = read.responses.first?.pair
                switch judge(pair, of: cluster, revision: revision, date: date) {
                case .fits(let identity):
                    finish(identity, pair, cluster, status: status, revision: revision, date: date)
                case .write(var identity, _) where isOnlooker:
                    let isNew = EtcdIdentity(pair?.value ?? [])?.name != identity.name
                    // Two URLs of one cluster must show the same name.
                    if isNew { identity.name = id }
                    finish(identity, pair, cluster, isUnmet: isNew, status: status, revision: revision, date: date)
                case .write(let identity, let earlier) where writesLeft > 0:
                    write(identity, insteadOf: earlier, writesLeft: writesLeft - 1)
                case .write: done(.failure(EtcdFailure(text: "it does not keep the key redlock/identity")))
                case .foreign:
                    done(
                        .failure(
                            EtcdFailure(text: "the key redlock/identity is of another program or version; delete it")))
                }
            }
        }
    }

    private enum Verdict {
        case fits(EtcdIdentity)
        case write(EtcdIdentity, insteadOfRevision: Int64)
        case foreign
    }

    private func judge(_ pair: EtcdPair?, of cluster: EtcdCluster, revision: Int64, date: Int64?) -> Verdict {
        var generator: any RandomNumberGenerator = SystemRandomNumberGenerator()
        let name = String(Token(using: &generator).description.prefix(20))
        let new = EtcdIdentity(name: name, since: max(date ?? 0, 0), isTakeover: pair != nil, cluster: cluster)
        guard let pair else { return .write(new, insteadOfRevision: 0) }
        guard var identity = EtcdIdentity(pair.value) else {
            return pair.value == EtcdIdentity.restored ? .write(new, insteadOfRevision: pair.revision) : .foreign
        }
        guard memory.admits(identity.name, of: cluster.id, revision: revision),
            identity.isContinued(by: cluster, revisions: revision - max(pair.revision, 0))
        else {
            return .write(new, insteadOfRevision: pair.revision)
        }
        guard !cluster.members.isEmpty, cluster.members != identity.cluster.members else { return .fits(identity) }
        identity.cluster = cluster
        return .write(identity, insteadOfRevision: pair.revision)
    }

    private func write(_ identity: EtcdIdentity, insteadOf revision: Int64, writesLeft: Int) {
        let (place, read) = (EtcdKeys.identity, EtcdRequest.range(EtcdKeys.identity))
        let put = EtcdRequest.transaction(
            if: [EtcdRequest.revision(of: place, is: .equal, revision)], [EtcdRequest.put(place, identity.value)])
        ask("/v3/kv/txn", put) { _, _ in
            ask("/v3/kv/txn", EtcdRequest.transaction([read])) { begin(with: $0, date: $1, writesLeft: writesLeft) }
        }
    }

    private func finish(
        _ identity: EtcdIdentity, _ stored: EtcdPair?, _ cluster: EtcdCluster, isUnmet: Bool = false, status: JSON,
        revision: Int64,
        date: Int64?
    ) {
        func finish(hasAllHistory: Bool) {
            var facts = date.map { identity.facts(at: $0, revision: revision) }
            facts?.remarks = cluster.remarks(status: status, hasAllHistory: hasAllHistory) + (isUnmet ? [.unmet] : [])
            let greeting = facts.map(Greeting.server) ?? .unknown("its answers have no date")
            let name = isUnmet ? nil : identity.name
            let condition =
                stored.map { EtcdRequest.value(of: EtcdKeys.identity, is: .equal, $0.value) }
                ?? EtcdRequest.isMissing(EtcdKeys.identity)
            done(
                .success(
                    Outcome(greeting: greeting, cluster: cluster, condition: condition, name: name, revision: revision))
            )
        }
        guard isOnlooker, revision > EtcdCluster.revisionsBeforeCompaction else { return finish(hasAllHistory: false) }
        askIfAllowed("/v3/kv/range", EtcdRequest.firstRevision(of: EtcdKeys.identity)) {
            finish(hasAllHistory: $0 != .null)
        }
    }

    private func ask(_ path: String, _ request: JSON, _ answered: @escaping (_ value: JSON, _ date: Int64?) -> Void) {
        session.ask(path, request) { answer in
            switch answer {
            case .success(let (value, date)): answered(value, date)
            case .failure(let failure): done(.failure(failure))
            }
        }
    }

    /// The answer is null if etcd refuses the request.
    private func askIfAllowed(_ path: String, _ request: JSON, _ answered: @escaping (JSON) -> Void) {
        session.ask(path, request) { answer in
            switch answer {
            case .success(let (value, _)): answered(value)
            case .failure(let failure): failure.errorKind == nil ? done(.failure(failure)) : answered(.null)
            }
        }
    }
}
#endif
