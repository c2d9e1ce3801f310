package import RedlockIO

/// Lists the keys of a SQL node, using blocking, read-only calls.
package enum SQLKeys {
    private static let pageRows = 1_000

    /// Passes the unexpired keys with this prefix to `receive`, page by page. Stops early if `receive` returns false.
    package static func scan(at address: NodeAddress, prefix: [UInt8], receive: ([[UInt8]]) -> Bool) throws(SQLTable
        .Failure)
    {
        try SQLTable.checkPrimary(at: address)
        let table = try SQLTable.open(address)
        var start = prefix
        while true {
            let rows = try table.liveKeys(from: start, limit: pageRows).row
            let keys = rows.compactMap { $0.map { [UInt8](hexadecimal: $0) } }.filter { $0.starts(with: prefix) }
            guard receive(keys), keys.count == pageRows, let last = keys.last else { return }
            start = last + [0]
        }
    }
}
