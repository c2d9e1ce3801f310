internal import RedlockCore

/// Names the data of an etcd cluster: the value of ``EtcdKeys/identity``.
///
/// etcd has each write on the disks of a majority before it answers, so its members may restart, and locks are not lost. What counts
/// as a server here is therefore the data. Data that may have lost writes gets another identity.
struct EtcdIdentity: Hashable, Sendable {
    private static let version = "redlock-identity-2"
    /// The value by which an administrator asks for another identity.
    static let restored = [UInt8]("restored".utf8)

    /// A random name.
    var name: String
    /// When it was made, by the clock of a member, in seconds since 1970.
    var since: Int64
    /// Whether it took the place of another identity.
    var isTakeover = false
    /// The cluster just before the value was written.
    var cluster: EtcdCluster

    var value: [UInt8] {
        let members = cluster.members.joined(separator: ",")
        let text = "\(Self.version) \(name) \(since) \(isTakeover) \(cluster.id) \(cluster.logIndex ?? 0) \(members)"
        return [UInt8](text.utf8)
    }

    /// Whether the cluster has every write that it has confirmed since the value was written.
    ///
    /// - Parameter revisions: How many revisions it has made since then, at least.
    func isContinued(by present: EtcdCluster, revisions: Int64) -> Bool {
        // A cluster that is restored from a snapshot begins a new log, and each revision takes an entry of the log. So
        // did the value itself.
        if let index = present.logIndex, index - (cluster.logIndex ?? 0) <= revisions { return false }
        // `--force-new-cluster` keeps the ID and one member. Only a majority is sure to have all writes.
        let kept = cluster.members.count(where: present.members.contains)
        let hasMajority = cluster.members.isEmpty || present.members.isEmpty || 2 * kept > cluster.members.count
        return present.id == cluster.id && hasMajority
    }

    /// - Parameter date: The clock of a member now, in seconds since 1970.
    func facts(at date: Int64, revision: Int64) -> NodeFacts {
        // The members' clocks may differ, and locks do not depend on them.
        let age = Nanoseconds.seconds(min(max(date - since, 0), Limits.longestUptime.count / 1_000_000_000))
        var facts = NodeFacts(runID: name, uptime: age, durability: .everyWrite)
        facts.provenance = Provenance(
            name: name, position: revision, positionAtStart: revision, sinceTakeover: isTakeover ? age : nil)
        return facts
    }
}

extension EtcdIdentity {
    /// Nil if the value is not one of this library.
    init?(_ value: [UInt8]) {
        let parts = String(decoding: value, as: UTF8.self).split(separator: " ", omittingEmptySubsequences: false)
        guard parts.count == 7, parts[0] == Self.version, !parts[1].isEmpty, let since = Int64(parts[2]), since >= 0,
            let isTakeover = Bool(String(parts[3])), let index = Int64(parts[5]), index >= 0
        else { return nil }
        let members = parts[6].split(separator: ",").map { String($0) }
        self.init(
            name: String(parts[1]), since: since, isTakeover: isTakeover,
            cluster: EtcdCluster(id: String(parts[4]), logIndex: index, members: members))
    }
}
