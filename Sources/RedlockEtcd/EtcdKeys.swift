internal import RedlockCore

/// The layout of Redlock's keys in etcd. A user needs permission to read and write all keys that begin with ``prefix``.
enum EtcdKeys {
    static let prefix = "redlock/"

    /// The key of the ``DataLossMarker``, in which clients record the cluster's last loss of data.
    static let marker = [UInt8]((prefix + "identity").utf8)
    static let locks = [UInt8]((prefix + "lock/").utf8)

    /// Returns the etcd key of a lock. The key stores `OWNER LABEL` (see ``StoredValue``) and any ``EtcdHold``,
    /// and is attached to an etcd lease.
    static func lock(_ key: [UInt8]) -> [UInt8] { locks + key }

    /// The prefixes of the two keys of a waiter; see ``EtcdPlace``.
    static let queues = [UInt8]((prefix + "queue/").utf8)
    static let turns = [UInt8]((prefix + "turn/").utf8)

    /// Returns the name of a dummy key that protects an etcd lease from being revoked by other etcd users. Any user may
    /// revoke a lease without keys. Once this key is attached, revoking requires permission for the key.
    static func anchor(of lease: Int64) -> [UInt8] { [UInt8]("\(prefix)lease/\(lease)".utf8) }

    /// Returns the etcd key that stores a ``VersionedValue``.
    static func value(_ key: [UInt8]) -> [UInt8] { (prefix + "value/").utf8 + key }

    /// The key of the low-water mark: the default value for a missing fencing counter. The mark is stored in the same
    /// format as a counter.
    static let lowWaterMark = [UInt8]((prefix + "low-water-mark").utf8)
    static let counters = [UInt8]((prefix + "number/").utf8)

    /// Returns the etcd key of a fencing counter. The value is the highest accepted token, zero-padded because etcd
    /// compares values as text. Clients delete old counters; see ``EtcdCounterPage``.
    static func counter(_ key: [UInt8]) -> [UInt8] { counters + key }

    /// Returns the exclusive end of the range of all keys with this prefix.
    static func end(of prefix: [UInt8]) -> [UInt8] {
        var end = prefix
        while end.last == .max { end.removeLast() }
        end[end.count - 1] += 1
        return end
    }
}
