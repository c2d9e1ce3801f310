internal import RedlockCore
internal import RedlockJSON

extension ServerInfo {
    /// What a cluster says in the answer to a transaction that has read ``EtcdKeys/record``.
    ///
    /// etcd has each write on the disks of a majority before it answers, so its members may restart, and locks are not lost. What
    /// counts as a server here is therefore the cluster.
    ///
    /// - Parameter date: The clock of the member, in seconds since 1970.
    init(cluster id: String, read: JSON, date: Int64?) {
        let clock = date.flatMap { Answer.clock(microseconds: Int64(UInt32(clamping: $0)) * 1_000_000).wallClock }
        let marker = read.responses.first?.pair.map { String(decoding: $0.value, as: UTF8.self) }
        self.init(name: id, incarnation: id, clock: clock, marker: marker)
        if clock == nil { hidden = "responses have no Date header" }
    }
}

#if Etcd
extension EtcdSession {
    /// Asks what only the doctor wants to know. It leaves out what etcd does not show to this user.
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
