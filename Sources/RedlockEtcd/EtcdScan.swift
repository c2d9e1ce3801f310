#if Etcd
package import RedlockIO

/// Lists the locks and values of an etcd cluster, using blocking, read-only calls.
package enum EtcdScan {
    /// Passes the keys with this prefix to `receive`, page by page. Stops early if `receive` returns false.
    ///
    /// - Returns: An error message if the scan failed; nil on success.
    package static func scan(at address: NodeAddress, prefix: [UInt8], receive: ([[UInt8]]) -> Bool) -> String? {
        do throws(EtcdFailure) {
            let client = try BlockingEtcdClient(with: address)
            defer { client.end() }
            try client.open()
            for folder in [EtcdKeys.locks, EtcdKeys.value([])] {
                let wantsMore = try client.scan(prefix: folder + prefix) { pairs in
                    receive(pairs.map { Array($0.key.dropFirst(folder.count)) })
                }
                guard wantsMore else { break }
            }
            return nil
        } catch {
            return error.text
        }
    }
}
#endif
