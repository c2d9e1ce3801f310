internal import RedlockCore
internal import RedlockJSON

extension ServerInfo {
    /// Creates the server info from the response to a transaction that read ``EtcdKeys/marker``.
    ///
    /// The whole cluster is treated as one server. etcd writes each change to disk on a majority of members before it
    /// replies, so no locks are lost when members restart.
    ///
    /// - Parameter date: The member's clock, in seconds since 1970.
    init(cluster id: String, read: JSON, date: Int64?) {
        let clock = date.flatMap { Answer.clock(microseconds: Int64(UInt32(clamping: $0)) * 1_000_000).wallClock }
        let marker = read.responses.first?.pair.map { String(decoding: $0.value, as: UTF8.self) }
        self.init(name: id, incarnation: id, clock: clock, marker: marker)
        if clock == nil { clockProblem = "responses have no Date header" }
    }
}

#if Etcd
extension EtcdSession {
    /// Collects the warnings that only `redlock doctor` needs. Checks for which this user lacks permission are skipped.
    func askForRemarks(revision: Int64, _ done: @escaping ([ServerInfo.Remark]) -> Void) {
        ask("/v3/maintenance/status", request: .object([])) { [self] answer in
            let status = (try? answer.get().value) ?? .null
            guard revision > EtcdCluster.revisionsBeforeCompaction else {
                return done(EtcdCluster.remarks(status: status, hasAllHistory: false))
            }
            ask("/v3/kv/range", request: EtcdRequest.firstRevision(of: EtcdKeys.marker)) { answer in
                done(EtcdCluster.remarks(status: status, hasAllHistory: (try? answer.get()) != nil))
            }
        }
    }
}
#endif
