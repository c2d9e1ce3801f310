/// How long a request for several names keeps free ones reserved.
///
/// It waits in the queue of each name, with one order. So a name that becomes free stays reserved for it, and it does not starve. But
/// a free name must not lie unused for as long as another one is held, and the holder of that may even wait for it. The rule: *after a
/// time, the request waits only in the queue of a name that is held. When that name is free, it reserves all again, for twice as long.*
/// So every deadlock ends, and at last the request reserves for long enough to get all names.
struct Reservation: Sendable {
    private var since: Instant?
    private var limit = Limits.firstReservation
    /// The position of the name that the request waits for; nil while it reserves all.
    private(set) var awaitedName: UInt8?

    /// Follows up a refusal. Returns whether the request gives up its reservations now.
    mutating func update(heldName: UInt8?, at now: Instant) -> Bool {
        guard heldName != awaitedName else { return false }
        awaitedName = nil
        let start = since ?? now
        since = start
        guard now - start >= limit else { return false }
        awaitedName = heldName
        since = nil
        limit = limit * 2
        return true
    }
}
