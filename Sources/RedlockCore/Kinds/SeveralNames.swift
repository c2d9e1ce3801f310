/// How long a request for several names keeps free ones reserved.
///
/// It waits in the queue of each name, with one order. So a name that becomes free stays reserved for it, and it does not starve. But
/// the holder of one name may wait for a reserved one, which is a deadlock. The rule: *once it has kept another waiter from such a
/// name for a time, the request goes to the end of the queues, and the time doubles.* So every deadlock ends, and at last the request waits for long enough to get all names.
struct Reservation: Sendable {
    private var since: Instant?
    private var limit = Limits.firstReservation

    /// Follows up a refusal. Returns whether the request goes to the end of the queues now.
    mutating func mustGiveWay(after obstacles: Obstacles, at now: Instant) -> Bool {
        since = obstacles.heldName?.blocksWaiter == true ? since ?? now : nil
        guard let start = since, now - start >= limit else { return false }
        (since, limit) = (nil, limit * 2)
        return true
    }
}
