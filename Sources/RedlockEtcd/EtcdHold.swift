internal import RedlockCore

/// The end of a minimum hold, which follows `OWNER LABEL` in the value of a lock.
///
/// etcd restarts the TTL of every etcd lease at an election or a restart, so a hold of 14 minutes could last 28. The
/// rule: *a lock with a hold counts as free once the server's wall clock has passed the hold's end, and the TTL of the
/// holder's last renewal has run out.* etcd measures that TTL on a monotonic clock, so a wrong wall clock can end a
/// hold early, but cannot take the lock from a valid lease.
struct EtcdHold: Hashable, Sendable {
    /// Separates the hold from the label, which is printable.
    private static let separator = UInt8(ascii: "\n")

    /// The server's time at which the hold is over, in seconds since 1970.
    let end: Int64
    /// The last seconds of the etcd lease, which only keep the hold.
    let surplus: Int64

    /// Describes a key that is attached to an etcd lease for `seconds`.
    ///
    /// - Parameters:
    ///   - leaseSeconds: The time that the holder's lease needs; nil if the holder has released the lock.
    ///   - date: The server's time when it granted the etcd lease, rounded down.
    init(seconds: Int64, leaseSeconds: Int64?, date: Int64) {
        end = date + 1 + EtcdLease.sharing + seconds
        surplus = leaseSeconds.map { seconds - $0 } ?? Int64(Int32.max)
    }

    /// Removes the hold from the value of a lock, and returns it. Returns nil if the value has none, or if a renewal
    /// without a hold has moved the key to another etcd lease since.
    init?(takingFrom value: inout [UInt8], lease: Int64) {
        guard let start = value.firstIndex(of: Self.separator), OwnerID(value.prefix(OwnerID.digits)) != nil
        else { return nil }
        let numbers = value[(start + 1)...].split(separator: UInt8(ascii: " "))
            .map { UInt64(String(decoding: $0, as: UTF8.self)).flatMap { Int64(exactly: $0) } }
        guard numbers.count == 3, let end = numbers[0], let surplus = numbers[1] else { return nil }
        value.removeSubrange(start...)
        guard numbers[2] == lease else { return nil }
        self.end = end
        self.surplus = surplus
    }

    func stored(lease: Int64) -> [UInt8] { [Self.separator] + "\(end) \(surplus) \(lease)".utf8 }

    /// The seconds for which the lock is still held; zero or less if it counts as free.
    ///
    /// - Parameter seconds: The remaining time of the etcd lease, rounded up.
    func remaining(ofLease seconds: Int64, at date: Int64) -> Int64 { min(seconds, max(end - date, seconds - surplus)) }
}
