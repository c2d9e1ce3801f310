internal import RedlockCore
internal import RedlockIO

/// Finds the cluster member that owns the hash slot of this client's keys.
///
/// The rule: *ask a member that the URL lists. If that member fails, or did not reply last time, also ask a few other
/// members. Use the first reply of a member that is not cut off.* The URL's hosts are asked first, because they may now
/// belong to a new cluster.
///
/// A member that is cut off from most primaries (``ClusterPeers``) misses failovers, and goes on naming the former
/// owner. Any other reply is out of date only for a moment, and a former owner rejects commands for a slot that it has
/// lost.
final class ClusterLookup: Lookup {
    /// Maximum number of members that are queried at the same time.
    private static let width = 3

    private let known: KnownServers
    private let address: NodeAddress
    private let keys: KeySpace
    /// The cluster members that have not been queried yet. Initially, the first one is a host from the URL.
    private var candidates: [NodeAddress]
    private var urlQuery: Query?
    private var queries: [Query] = []
    private var unanswered = 0
    private var firstFailure: ConnectionFailure?
    private var finish: Completion?

    init(of keys: KeySpace, at address: NodeAddress, known: KnownServers) {
        self.keys = keys
        self.address = address
        self.known = known
        // Prefer the member that replied to the last lookup, because the others may hang.
        let named = ((known.informant.map { [$0] } ?? []) + address.members.shuffled()).map { address.server($0) }
        let others = Set(named + known.members.map(address.server)).subtracting(named.prefix(1))
        candidates = named.prefix(1) + others.shuffled()
    }

    func start(_ finish: @escaping Completion) {
        self.finish = finish
        // Query several members at once, unless a host from the URL (`informant`) replied to the last lookup. Forget
        // that host until it replies again, because it may hang this time.
        let asksOthers = known.informant.take() == nil
        urlQuery = ask(candidates.removeFirst(), isOfURL: true)
        for _ in 1..<Self.width where asksOthers { askNext() }
    }

    func close() {
        finish = nil
        if let query = urlQuery.take() { exchange(&known.urlQuery, with: query)?.close() }
        for query in queries { query.close() }
    }

    private func askNext() {
        guard finish != nil else { return }
        if !candidates.isEmpty {
            let query = ask(candidates.removeFirst(), isOfURL: false)
            queries.append(query)
        } else if unanswered == 0, let firstFailure {
            finish.take()?(.failure(firstFailure))
        }
    }

    private func ask(_ member: NodeAddress, isOfURL: Bool) -> Query {
        let questions = [["CLUSTER", "SLOTS"], ["CLUSTER", "NODES"], ["INFO", "server"]].map(\.words)
        let order = isOfURL ? known.lookupOrder : AddressOrder()
        let query = Query(questions, at: member, by: known.connectors, order: order)
        unanswered += 1
        query.start { [self] replies in
            unanswered -= 1
            do throws(ConnectionFailure) {
                let map = try slotMap(in: try replies.get(), of: member)
                if isOfURL {
                    known.informant = member.endpoint
                    known.lookupOrder = AddressOrder()
                }
                try use(map, from: member)
            } catch {
                firstFailure = firstFailure ?? error
                askNext()
            }
        }
        return query
    }

    /// Returns the member's view of the cluster, or throws if the member is cut off.
    private func slotMap(in replies: [Reply], of member: NodeAddress) throws(ConnectionFailure) -> SlotMap {
        let map = try SlotMap(replies[0], from: member.endpoint)
        guard case .text(let nodes) = replies[1] else {
            throw Self.failure(ofNodes: replies[1], from: member)
        }
        let peers = ClusterPeers(nodes: nodes, info: replies[2])
        guard peers.isCutOff else { return map }
        // The member still knows the addresses of its peers, which a new process cannot learn elsewhere.
        if known.members.isEmpty {
            known.members = map.members
            candidates += map.members.map(address.server).filter { $0 != member }
        }
        throw ConnectionFailure(
            "\(member) reaches only \(peers.reached) of the cluster's \(peers.primaries) primaries", kind: .notReady)
    }

    private static func failure(ofNodes reply: Reply, from member: NodeAddress) -> ConnectionFailure {
        guard !reply.isDenial else {
            let advice = "add +cluster|nodes to the user's ACL"
            return ConnectionFailure("\(member): cannot check its connectivity to its peers; \(advice)", kind: .denied)
        }
        // Some Redis versions answer CLUSTER SLOTS while they load their data, but not CLUSTER NODES.
        let reason = reply.errorText ?? "unexpected reply"
        return ConnectionFailure("\(member): CLUSTER NODES: \(reason)", kind: .notReady)
    }

    private func use(_ map: SlotMap, from member: NodeAddress) throws(ConnectionFailure) {
        guard let owner = map.owner(of: keys.slot) else {
            throw ConnectionFailure(
                "\(member) reports that no member serves the hash slot \(keys.slot)", kind: .notReady)
        }
        known.members = map.members
        known.replicas = map.replicas(of: keys.slot)
        var servers = Servers(primary: address.server(owner), informant: member)
        servers.keeperOfCount = map.owner(of: HashSlot.of(keys.partitionCount)).map(address.server)
        servers.shards = map.shards
        let finish = finish
        close()
        finish?(.success(servers))
    }
}
