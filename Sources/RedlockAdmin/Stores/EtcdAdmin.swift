#if Etcd
internal import RedlockEtcd
internal import RedlockIO

struct EtcdAdmin: StoreAdmin {
    let address: NodeAddress

    func report(for examination: Examination, until deadline: Int64) throws(ProbeFailure) -> ServerReport {
        ServerReport(try Probe.greet(address, until: deadline), policy: examination.policy)
    }

    func scan(for search: KeySearch, receive: ([[UInt8]], [UInt8]) -> Bool) -> String? {
        EtcdScan.scan(at: address, prefix: search.prefix) { receive($0, []) }
    }
}
#endif
