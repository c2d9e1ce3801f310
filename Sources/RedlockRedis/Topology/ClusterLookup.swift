internal import RedlockCore
internal import RedlockIO

/// Finds the cluster member that owns the hash slot of this client's keys.
///
/// The rule: *ask a member that the URL lists. If that member fails, or did not reply last time, also ask a few other
/// members. Use the first reply of a member that serves keys.* The URL's hosts are asked first, because they may now
/// belong to a new cluster.
///
/// A member that is cut off from the majority misses failovers, and goes on naming the former owner. It stops serving
/// keys before the majority promotes a replica, so the error `CLUSTERDOWN` identifies such a member. Any other reply is
/// out of date only for a moment, and a former owner rejects commands for a slot that it has lost.
final class ClusterLookup: Lookup {
    /// Maximum number of members that are queried at the same time.
    private static let width = 3

    private let known: KnownServers
    private let address: NodeAddress
    private let keys: KeySpace
    private let isReadOnly: Bool
    /// The host from the URL that is queried first; nil for a second opinion.
    private let urlHost: NodeAddress?
    /// The other cluster members that have not been queried yet.
    private var candidates: [NodeAddress]
    private var urlQuery: Query?
    private var queries: [Query] = []
    private var unanswered = 0
    private var firstFailure: ConnectionFailure?
    private var finish: Completion?

    /// Creates a lookup.
    ///
    /// - Parameter doubted: A member whose claim to own the slot needs a second opinion. The lookup then asks only the
    ///   other known members, of which there must be at least one.
    init(
        of keys: KeySpace, at address: NodeAddress, known: KnownServers, isReadOnly: Bool = false,
        doubting doubted: NodeAddress.Endpoint? = nil
    ) {
        self.keys = keys
        self.isReadOnly = isReadOnly
        self.address = address
        self.known = known
        // Prefer the member that replied to the last lookup, because the others may hang.
        let hosts = doubted == nil ? (known.informant.map { [$0] } ?? []) + address.members.shuffled() : []
        let named = hosts.map { address.server($0) }
        let peers = known.members.filter { $0.endpoint != doubted }.map(address.server)
        urlHost = named.first
        candidates = Set(named + peers).subtracting(named.prefix(1)).shuffled()
    }

    func start(_ finish: @escaping Completion) {
        self.finish = finish
        // Query several members at once, unless a host from the URL (`informant`) replied to the last lookup. Forget
        // that host until it replies again, because it may hang this time.
        let asksOthers = known.informant.take() == nil || urlHost == nil
        urlQuery = urlHost.map { ask($0, isOfURL: true) }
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

    /// A command that shows whether a member serves keys. It changes nothing, because its key does not exist. With
    /// `cluster-allow-reads-when-down`, a member that is cut off rejects only writes.
    private var trial: [[UInt8]] {
        [isReadOnly ? "GET" : "DEL"].words + [keys.marker + ":trial:\(UInt64.random(in: 0 ... .max))".utf8]
    }

    private func ask(_ member: NodeAddress, isOfURL: Bool) -> Query {
        let order = isOfURL ? known.addressOrder : AddressOrder()
        let query = Query([["CLUSTER", "SLOTS"].words, trial], at: member, by: known.connectors, order: order)
        unanswered += 1
        query.start { [self] replies in
            unanswered -= 1
            do throws(ConnectionFailure) {
                let replies = try replies.get()
                let map = try slotMap(in: replies, of: member)
                if isOfURL { known.informant = member.endpoint }
                let isMoved = if case .error(let text) = replies[1] { text.hasPrefix("MOVED") } else { false }
                try use(map, from: member, isOwnClaim: !isMoved && urlHost != nil)
            } catch {
                firstFailure = firstFailure ?? error
                askNext()
            }
        }
        return query
    }

    /// Returns the member's view of the cluster, or throws if the member serves no keys.
    private func slotMap(in replies: [Reply], of member: NodeAddress) throws(ConnectionFailure) -> SlotMap {
        let map = try SlotMap(replies[0], from: member.endpoint)
        guard case .error(let text) = replies[1], text.hasPrefix("CLUSTERDOWN") else { return map }
        // The member still knows the addresses of its peers, which a new process cannot learn elsewhere.
        if known.members.isEmpty {
            known.members = map.members
            candidates += map.members.map(address.server).filter { $0 != member }
        }
        throw ConnectionFailure("\(member): \(text)", kind: .notReady)
    }

    private func use(_ map: SlotMap, from member: NodeAddress, isOwnClaim: Bool) throws(ConnectionFailure) {
        guard let owner = map.owner(of: keys.slot) else {
            throw ConnectionFailure(
                "\(member) reports that no member serves the hash slot \(keys.slot)", kind: .notReady)
        }
        known.members = map.members
        known.replicas = map.replicas(of: keys.slot)
        var servers = Servers(primary: address.server(owner), informant: member)
        servers.keeperOfCount = map.owner(of: HashSlot.of(keys.partitionCount)).map(address.server)
        servers.isOwnClaim = isOwnClaim
        servers.shards = map.shards
        let finish = finish
        close()
        finish?(.success(servers))
    }
}
