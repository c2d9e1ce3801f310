/// Constants and ID helpers for etcd leases, which make keys expire.
///
/// Keys with the same TTL share an etcd lease, so most commands need no separate request to grant a lease. A lease is
/// shared for ``sharing`` seconds, and later commands get a new lease.
enum EtcdLease {
    /// How long a new etcd lease is reused for further keys, in seconds. The lease's TTL is increased by this amount,
    /// so that even the last of those keys gets its full TTL.
    static let sharing: Int64 = 1
    /// The number of random low bits in an etcd lease ID. The higher bits hold the TTL.
    private static let randomBits = 40
    private static let longestSeconds: Int64 = 1 << 22

    /// Returns a random etcd lease ID that encodes the TTL of the lease's keys, so that a transaction can compare TTLs
    /// by comparing IDs.
    static func makeID(seconds: Int64, using generator: inout some RandomNumberGenerator) -> Int64 {
        firstID(seconds: seconds) + Int64.random(in: 1..<1 << randomBits, using: &generator)
    }

    /// Returns a bound that is below all etcd lease IDs with this TTL, and above all IDs with a shorter TTL.
    static func firstID(seconds: Int64) -> Int64 { min(seconds, longestSeconds) << randomBits }

    /// Returns the TTL that ``makeID(seconds:using:)`` encoded in an ID.
    static func seconds(of id: Int64) -> Int64 { id >> randomBits }
}
