internal import RedlockCore
internal import RedlockJSON

/// What a member says about its cluster.
enum EtcdCluster {
    /// etcd's default for `--quota-backend-bytes`. Members before 3.6 do not report theirs.
    static let defaultQuotaBytes: Int64 = 2 << 30
    /// Revisions after which a cluster should have compacted its history once.
    static let revisionsBeforeCompaction: Int64 = 10_000

    /// - Parameters:
    ///   - status: The answer to `/v3/maintenance/status`; null if the user may not ask for it.
    ///   - hasAllHistory: Whether the cluster is known to have never compacted a long history.
    static func remarks(status: JSON, hasAllHistory: Bool) -> [ServerInfo.Remark] {
        let size = status.integer("dbSize") ?? 0
        let quota = status.integer("dbSizeQuota") ?? Self.defaultQuotaBytes
        let risk =
            "Each lock adds about 300 bytes to the history. Once the quota is reached, locks cannot be acquired or renewed."
        let compact = "Start the members with `--auto-compaction-mode=periodic --auto-compaction-retention=5m`."
        var remarks: [ServerInfo.Remark] = []
        if status.elements(of: "errors").contains(where: { $0.compact.contains("NOSPACE") }) {
            remarks.append(
                ServerInfo.Remark(
                    seen: "the etcd database is full (alarm NOSPACE)", risk: "Locks cannot be acquired or renewed.",
                    change: "Run `etcdctl compact`, `etcdctl defrag --cluster` and `etcdctl alarm disarm`. \(compact)",
                    costsVote: true))
        } else if quota > 0, size > quota / 4 * 3 {
            let seen = "the etcd database uses \(size >> 20) MiB of an assumed \(quota >> 20) MiB quota"
            remarks.append(
                ServerInfo.Remark(seen: seen, risk: risk, change: "\(compact) Then run `etcdctl defrag --cluster`."))
        } else if hasAllHistory {
            remarks.append(ServerInfo.Remark(seen: "etcd has never compacted its history", risk: risk, change: compact))
        }
        return remarks
    }
}
