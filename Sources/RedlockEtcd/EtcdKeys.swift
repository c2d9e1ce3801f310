internal import RedlockCore

/// Where the library keeps what it stores. A user needs permission to read and write all keys that begin with ``prefix``.
enum EtcdKeys {
    static let prefix = "redlock/"

    /// The ``DataLossMarker``.
    static let marker = [UInt8]((prefix + "identity").utf8)
    static let locks = [UInt8]((prefix + "lock/").utf8)

    /// Its value is `OWNER LABEL`, as ``StoredValue`` has it. It belongs to a lease.
    static func lock(_ key: [UInt8]) -> [UInt8] { locks + key }

    /// An empty key that belongs to the lease, so that only users with a permission for it can revoke that lease.
    static func anchor(of lease: Int64) -> [UInt8] { [UInt8]("\(prefix)lease/\(lease)".utf8) }

    /// A ``VersionedValue``.
    static func value(_ key: [UInt8]) -> [UInt8] { (prefix + "value/").utf8 + key }

    /// Stands in for the fencing counter of a resource that has none, and has the same format.
    static let lowWaterMark = [UInt8]((prefix + "low-water-mark").utf8)
    static let counters = [UInt8]((prefix + "number/").utf8)

    /// The highest fencing token that was accepted, with leading zeros because etcd compares values as text. It belongs to no
    /// lease.
    static func counter(_ key: [UInt8]) -> [UInt8] { counters + key }

    /// The end of the range of all keys with this prefix.
    static func end(of prefix: [UInt8]) -> [UInt8] {
        var end = prefix
        while end.last == .max { end.removeLast() }
        end[end.count - 1] += 1
        return end
    }
}
