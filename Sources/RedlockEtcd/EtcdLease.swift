/// The leases that keys belong to. A key that is set or extended gets a lease that is at most ``sharing`` old, so that all keys of
/// that time with the same TTL share one, and most commands need no request of their own for it.
enum EtcdLease {
    /// How long keys are added to a lease, in seconds. The lease lasts that much longer than their TTL.
    static let sharing: Int64 = 1
    /// The bits of a lease's ID below its TTL. They are random.
    private static let randomBits = 40
    private static let longestSeconds: Int64 = 1 << 22

    /// An ID that says for how many seconds its keys are to live, so that a transaction can compare that.
    static func makeID(seconds: Int64, using generator: inout some RandomNumberGenerator) -> Int64 {
        firstID(seconds: seconds) + Int64.random(in: 1..<1 << randomBits, using: &generator)
    }

    /// Less than all IDs with this TTL, and more than all with a lower one.
    static func firstID(seconds: Int64) -> Int64 { min(seconds, longestSeconds) << randomBits }

    /// The TTL that an ID of ``makeID(seconds:using:)`` says.
    static func seconds(of id: Int64) -> Int64 { id >> randomBits }
}
