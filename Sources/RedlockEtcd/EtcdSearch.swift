#if Etcd
internal import RedlockJSON
internal import RedlockIO
internal import RedlockCore

/// Chooses the member of a cluster that a link uses. It asks all addresses of all hosts for the identity of the data, and takes the
/// first that answers. So a member that hangs, or has lost its majority, costs no time.
final class EtcdSearch {
    /// What a member said.
    struct Finding {
        var session: EtcdSession
        var answer: JSON
        var date: Int64?

        /// Whether both cannot be members of one cluster.
        fileprivate func contradicts(_ other: Finding) -> Bool {
            answer["header"]?["cluster_id"] != other.answer["header"]?["cluster_id"]
        }
    }

    let client: HTTPClient
    private let address: NodeAddress
    private let resolvers: [Resolver]
    private var sessions: [EtcdSession] = []
    /// Hosts and addresses that have not failed.
    private var candidates = 0
    private var failure: EtcdFailure?
    private var winner: Finding?
    private var handler: ((Result<Finding, EtcdFailure>) -> Void)?

    /// - Parameter resolvers: One for each member in the address.
    init(_ client: HTTPClient, for address: NodeAddress, resolvers: [Resolver]) {
        self.client = client
        self.address = address
        self.resolvers = resolvers
    }

    /// Whether a link that leaves its member may find another one.
    var hasAlternative: Bool { candidates > 1 }

    /// - Parameter handler: Gets the first answer, or a failure if there is none. A failure follows the answer if another address
    ///   belongs to another cluster.
    func begin(_ handler: @escaping (Result<Finding, EtcdFailure>) -> Void) {
        self.handler = handler
        candidates = resolvers.count
        for (member, resolver) in zip(address.members, resolvers) {
            resolver.resolve { [self] outcome in
                switch outcome {
                case .success(let addresses):
                    for host in addresses.prefix(NodeAddress.mostMembers).compactMap(\.numericHost) {
                        ask(member, at: host)
                    }
                    dropCandidate(nil)
                case .failure(let error): dropCandidate(EtcdFailure(text: error.description, kind: .unreachable))
                }
            }
        }
    }

    /// Ends all sessions, also the one that was found.
    func close() {
        handler = nil
        for resolver in resolvers { resolver.cancel() }
        for session in sessions { session.close() }
    }

    private func ask(_ member: NodeAddress.Endpoint, at host: String) {
        guard handler != nil else { return }
        let session = EtcdSession(client, to: address, member: member, at: host)
        sessions.append(session)
        candidates += 1
        session.signIn { [self] result in
            if case .failure(let failure) = result { return dropCandidate(failure) }
            session.ask("/v3/kv/txn", request: EtcdRequest.transaction(success: [EtcdRequest.range(EtcdKeys.marker)])) {
                [self] answer in
                switch answer {
                case .success(let (value, date)): take(Finding(session: session, answer: value, date: date))
                case .failure(let failure): dropCandidate(failure)
                }
            }
        }
    }

    private func take(_ finding: Finding) {
        guard finding.answer["header"] != nil else { return dropCandidate(.noHeader) }
        guard let winner else {
            winner = finding
            handler?(.success(finding))
            return
        }
        guard finding.contradicts(winner) else { return }
        handler?(
            .failure(
                EtcdFailure(text: "the addresses belong to different clusters; use a separate URL for each cluster")))
    }

    /// A rejection by a server says most. A refused connection says least, and is evidence only if all addresses refuse.
    private func replacesEarlierFailure(_ new: EtcdFailure) -> Bool {
        guard let earlier = failure else { return true }
        return ![.turnedAway, .denied].contains(earlier.kind) && new.kind != .refused
    }

    private func dropCandidate(_ failure: EtcdFailure?) {
        if let failure, replacesEarlierFailure(failure) { self.failure = failure }
        candidates -= 1
        guard candidates == 0 else { return }
        handler?(.failure(self.failure ?? EtcdFailure(text: "the host has no address", kind: .unreachable)))
    }
}
#endif
