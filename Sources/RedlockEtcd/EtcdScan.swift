#if Etcd
package import RedlockIO
internal import RedlockJSON

/// Lists the locks and values of an etcd cluster. It blocks, and changes nothing.
package enum EtcdScan {
    /// Few enough that a page of the longest job records fits into an answer.
    private static let pageKeys = 64

    /// Passes the keys with this prefix to `receive`, page by page, until that returns false.
    ///
    /// - Returns: Why the scan has failed; nil if it has not.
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
