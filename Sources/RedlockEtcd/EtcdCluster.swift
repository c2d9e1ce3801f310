internal import RedlockCore
internal import RedlockJSON

/// Derives warnings for `redlock doctor` from the status that an etcd member reports.
enum EtcdCluster {
    /// etcd's default for `--quota-backend-bytes`. This value is assumed for members before 3.6, which do not report
    /// their quota.
    static let defaultQuotaBytes: Int64 = 2 << 30
    /// The number of revisions after which a cluster is expected to have compacted its history at least once.
    static let revisionsBeforeCompaction: Int64 = 10_000

    /// Returns warnings about a full database or missing compaction.
    ///
    /// - Parameters:
    ///   - status: The response to `/v3/maintenance/status`; null if the user lacks permission for that request.
    ///   - hasAllHistory: Whether the cluster is known to have a long history that was never compacted.
    static func remarks(status: JSON, hasAllHistory: Bool) -> [ServerInfo.Remark] {
        let size = status.integer("dbSize") ?? 0
        let quota = status.integer("dbSizeQuota") ?? Self.defaultQuotaBytes
        let risk =
            "Each lock adds about 300 bytes to the history. Once the quota is reached, locks cannot be acquired or renewed."
        let compact = "Start the members with `--auto-compaction-mode=periodic --auto-compaction-retention=5m`."
        var remarks: [ServerInfo.Remark] = []
        if status.elements(of: "errors").contains(where: { $0.text.contains("NOSPACE") }) {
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
