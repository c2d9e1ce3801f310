internal import RedlockCore
internal import RedlockIO

/// Asks members of a cluster which of them owns a slot.
///
/// Any member knows, but it may be down or hung. The rule: *the member that answered last is asked; without one, a few are asked
/// at once, and the first answer counts.* One answer is enough, because the owner itself refuses a slot that it has lost, and stops
/// serving when it is cut off from most of the cluster.
final class ClusterLookup: Lookup {
    /// How many members are asked at a time.
    private static let width = 3

    private let known: KnownServers
    private let address: NodeAddress
    private let keys: KeySpace
    private var candidates: [NodeAddress]
    private let width: Int
    private var queries: [Query] = []
    private var failures: [LinkFailure] = []
    private var finish: Completion?

    init(of keys: KeySpace, at address: NodeAddress, _ known: KnownServers) {
        (self.keys, self.address, self.known) = (keys, address, known)
        // If this lookup hangs, the next one does without that member.
        let first = known.informant.take()
        let members = Set(address.members.map { address.server($0) } + known.members.map(address.server))
        candidates = (first.map { [address.server($0)] } ?? []) + members.shuffled()
        width = first == nil ? Self.width : 1
    }

    func start(_ finish: @escaping Completion) {
        self.finish = finish
        for _ in 0..<width { askNext() }
    }

    func close() {
        finish = nil
        for query in queries { query.close() }
    }

    private func askNext() {
        guard finish != nil else { return }
        guard !candidates.isEmpty else {
            if failures.count == queries.count { finish.take()?(.failure(failures[0])) }
            return
        }
        let member = candidates.removeFirst()
        let query = Query([["CLUSTER", "SLOTS"].words], at: member, by: known.connectors)
        queries.append(query)
        query.start { [self] replies in
            do throws(LinkFailure) {
                try use(SlotMap(try replies.get()[0], from: member.endpoint), from: member)
            } catch {
                failures.append(error)
                askNext()
            }
        }
    }

    private func use(_ map: SlotMap, from member: NodeAddress) throws(LinkFailure) {
        guard let owner = map.owner(of: keys.slot) else {
            throw LinkFailure("\(member) knows no member that serves the hash slot \(keys.slot)", .notReady)
        }
        known.members = map.members
        // The owner would be the last to tell that it hangs.
        known.informant = map.members.first { $0 != owner && $0.endpoint == member.endpoint }
        var servers = Servers(primary: address.server(owner), informant: member)
        servers.keeperOfCount = map.owner(of: HashSlot.of(keys.partitionCount)).map(address.server)
        servers.shards = map.shards
        let finish = finish
        close()
        finish?(.success(servers))
    }
}
