internal import RedlockCore

/// Names the data of an etcd cluster: the value of ``EtcdKeys/identity``.
///
/// etcd has each write on the disks of a majority before it answers, so its members may restart, and locks are not lost. What counts
/// as a server here is therefore the data. A cluster that lost its data, or was restored from a backup, gets another identity.
struct EtcdIdentity: Hashable, Sendable {
    private static let version = "redlock-identity-1"

    /// A random name.
    var name: String
    /// When it was made, by the clock of a member, in seconds since 1970.
    var since: Int64
    /// The cluster in which it was made. etcd gives a restored cluster another ID if its members or its token have changed.
    var cluster: String

    init(name: String, since: Int64, cluster: String) {
        self.name = name
        self.since = since
        self.cluster = cluster
    }

    /// Nil if the value is not one of this library.
    init?(_ value: [UInt8]) {
        let parts = String(decoding: value, as: UTF8.self).split(separator: " ", omittingEmptySubsequences: false)
        guard parts.count == 4, parts[0] == Self.version, !parts[1].isEmpty, let since = Int64(parts[2]), since >= 0
        else {
            return nil
        }
        self.init(name: String(parts[1]), since: since, cluster: String(parts[3]))
    }

    var value: [UInt8] { [UInt8]("\(Self.version) \(name) \(since) \(cluster)".utf8) }

    /// - Parameters:
    ///   - date: The clock of a member now, in seconds since 1970.
    ///   - earlier: The data that this client met last at the same address.
    func greeting(at date: Int64, after earlier: EtcdIdentity? = nil) -> Greeting {
        // The members' clocks may differ, and locks do not depend on them.
        let uptime = min(max(date - since, 0), Limits.longestUptime.count / 1_000_000_000)
        // Such data lacks the locks of the earlier data, as a promoted replica may lack those of its primary.
        let isReplacement = earlier.map { $0.name != name } ?? false
        return .server(
            NodeFacts(
                runID: name, uptime: .seconds(uptime), durability: .everyWrite,
                lineage: isReplacement ? NodeFacts.Lineage(present: name, beforePromotion: "other data") : nil))
    }
}
