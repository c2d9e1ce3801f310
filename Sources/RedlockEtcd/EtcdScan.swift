#if Etcd
package import RedlockIO
internal import RedlockJSON

/// Lists the locks and values of an etcd cluster, using blocking, read-only calls.
package enum EtcdScan {
    /// The number of keys per page, small enough that a page of the longest job records fits into one response.
    private static let pageKeys = 64

    /// Passes the keys with this prefix to `receive`, page by page. Stops early if `receive` returns false.
    ///
    /// - Returns: An error message if the scan failed; nil on success.
    package static func scan(at address: NodeAddress, prefix: [UInt8], receive: ([[UInt8]]) -> Bool) -> String? {
        do throws(EtcdFailure) {
            let client = try BlockingEtcdClient(with: address)
            defer { client.end() }
            _ = try client.open()
            for folder in [EtcdKeys.locks, EtcdKeys.value([])] {
                var start = folder + prefix
                let end = EtcdKeys.end(of: start)
                while true {
                    let page = try client.ask(
                        "/v3/kv/range", request: EtcdRequest.range(start, to: end, limit: pageKeys)
                    ).value
                    let keys = page.elements(of: "kvs").compactMap { EtcdPair($0)?.key }
                    guard receive(keys.map { Array($0.dropFirst(folder.count)) }) else { return nil }
                    guard keys.count == pageKeys, let last = keys.last else { break }
                    start = last + [0]
                }
            }
            return nil
        } catch {
            return error.text
        }
    }
}
#endif
