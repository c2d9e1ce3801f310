internal import RedlockCore
internal import RedlockIO

/// A parsed reply to `CLUSTER SLOTS`, a command that Redis, Valkey and the managed services all support.
struct SlotMap {
    struct Member: Hashable {
        let endpoint: NodeAddress.Endpoint
        /// The host name that the member announces in addition to its IP address.
        let hostName: String?
    }

    /// Maximum number of cluster members that a client caches.
    static let maximumMembers = 16

    private var ranges: [(slots: ClosedRange<Int64>, owner: Member, replicas: Int)] = []
    /// A random sample of the cluster's primaries and replicas, at most ``maximumMembers``. The member that sent the
    /// reply comes first, if the reply lists it.
    private(set) var members: [Member] = []

    /// Parses a reply to `CLUSTER SLOTS`. Throws if the reply is an error, or is not an array.
    ///
    /// - Parameter sender: The cluster member that sent the reply.
    init(_ reply: Reply, from sender: NodeAddress.Endpoint) throws(ConnectionFailure) {
        if case .error(let text) = reply {
            throw ConnectionFailure("\(sender): CLUSTER SLOTS: \(text)", kind: reply.isDenial ? .denied : .turnedAway)
        }
        guard case .list(let entries) = reply else {
            throw ConnectionFailure("\(sender): the reply to CLUSTER SLOTS is not a list", kind: .turnedAway)
        }
        var all = Set<Member>()
        for entry in entries {
            guard case .list(let parts) = entry, parts.count >= 3, case .integer(let first) = parts[0],
                case .integer(let last) = parts[1], first <= last, let owner = Member(parts[2], from: sender)
            else {
                // Skip an invalid entry, so that only its own slots are affected. For example, a member that has lost
                // its address is listed with port 0.
                continue
            }
            ranges.append((first...last, owner, parts.count - 3))
            all.formUnion(parts[2...].compactMap { Member($0, from: sender) })
        }
        // In a cluster of one server, use the address that was dialled. Such a server reports an empty host, and its
        // port may be wrong behind a port mapping.
        if all.count == 1, case .list(let entry) = entries[0], case .list(let member) = entry.last,
            member.first == .text("")
        {
            ranges = ranges.map { ($0.slots, Member(endpoint: sender, hostName: nil), 0) }
            return
        }
        let preferred = all.filter { $0.endpoint == sender }
        members = Array((preferred + all.subtracting(preferred).shuffled()).prefix(Self.maximumMembers))
    }

    var shards: Int { Set(ranges.map(\.owner)).count }

    func owner(of slot: Int) -> Member? { ranges.first { $0.slots.contains(Int64(slot)) }?.owner }

    /// Returns the number of replicas of the slot's owner, excluding replicas that the cluster has marked as failed.
    func replicas(of slot: Int) -> Int { ranges.first { $0.slots.contains(Int64(slot)) }?.replicas ?? 0 }
}

extension SlotMap.Member {
    /// Parses a member in the form `[host, port, id, [name, value, …]]`.
    fileprivate init?(_ reply: Reply, from sender: NodeAddress.Endpoint) {
        guard case .list(let parts) = reply, parts.count >= 2, case .integer(let port) = parts[1] else { return nil }
        let details: [Reply] = if case .list(let words) = parts.last { words } else { [] }
        var host = if case .text(let text) = parts[0] { text } else { "" }
        // A cluster that prefers host names writes `?` for a member that has announced none, and adds its IP address.
        if host == "?" { host = ServerInfoReader.setting("ip", words: details) ?? host }
        guard let endpoint = NodeAddress.Endpoint(host: host, port: String(port), from: sender) else { return nil }
        self.endpoint = endpoint
        hostName = ServerInfoReader.setting("hostname", words: details)
    }
}

extension NodeAddress {
    func server(_ member: SlotMap.Member) -> NodeAddress { server(member.endpoint, hostName: member.hostName) }
}
