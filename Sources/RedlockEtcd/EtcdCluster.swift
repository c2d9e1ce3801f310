internal import JSONText
internal import RedlockCore

/// What a member says about its cluster.
struct EtcdCluster: Hashable, Sendable {
    /// etcd's default for `--quota-backend-bytes`. Members before 3.6 do not report theirs.
    static let defaultQuotaBytes: Int64 = 2 << 30
    /// Revisions after which a cluster should have compacted its history once.
    static let revisionsBeforeCompaction: Int64 = 10_000

    var id: String
    /// The index of the last entry of the Raft log; nil if the user may not ask for it.
    var logIndex: Int64?
    /// The IDs of the members that vote, sorted; empty if the user may not ask for them.
    var members: [String] = []

    /// Reads the answer to `/v3/cluster/member/list`.
    static func members(in answer: JSON) -> [String] {
        answer.elements(of: "members").filter { $0["isLearner"] != .bool(true) }.compactMap { $0.identifier("ID") }
            .sorted()
    }

    /// - Parameters:
    ///   - status: The answer to `/v3/maintenance/status`; null if the user may not ask for it.
    ///   - hasAllHistory: Whether the cluster is known to have never compacted a long history.
    func remarks(status: JSON, hasAllHistory: Bool) -> [NodeFacts.Remark] {
        let (size, quota) = (status.integer("dbSize") ?? 0, status.integer("dbSizeQuota") ?? Self.defaultQuotaBytes)
        let risk = "Each lock adds about 300 bytes to the history. At the quota, nobody gets a lock or an extension."
        let compact = "Start the members with `--auto-compaction-mode=periodic --auto-compaction-retention=5m`."
        var remarks: [NodeFacts.Remark] = []
        if status.elements(of: "errors").contains(where: { $0.compact.contains("NOSPACE") }) {
            remarks.append(
                NodeFacts.Remark(
                    seen: "the database of etcd is full (alarm NOSPACE)", risk: "It grants and extends no locks.",
                    change: "Run `etcdctl compact`, `etcdctl defrag --cluster` and `etcdctl alarm disarm`. \(compact)",
                    costsVote: true))
        } else if quota > 0, size > quota / 4 * 3 {
            let seen = "the database of etcd has \(size >> 20) MiB, and a quota of \(quota >> 20) MiB is assumed"
            remarks.append(
                NodeFacts.Remark(seen: seen, risk: risk, change: "\(compact) Then run `etcdctl defrag --cluster`."))
        } else if hasAllHistory {
            remarks.append(NodeFacts.Remark(seen: "etcd has never compacted its history", risk: risk, change: compact))
        }
        if logIndex == nil || members.isEmpty {
            remarks.append(
                NodeFacts.Remark(
                    seen: "etcd does not show this user its status or its members",
                    risk: "New clients may not notice that the cluster was restored.",
                    change: "After a restore, run `etcdctl put redlock/identity restored`."))
        }
        return remarks
    }
}
