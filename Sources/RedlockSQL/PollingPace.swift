/// Decides when a waiter polls next, from the speed at which its queue moves. Times are in nanoseconds.
///
/// A lock is unused until its first waiter has polled, but quick polls of all waiters would load the server. The rule:
/// *a waiter polls shortly before it expects its turn. While the queue stands still, it waits for at least a tenth of
/// that time.* So a waiter polls a few times for each grant, and a standby once a second.
struct PollingPace {
    static let intervals: ClosedRange<Int64> = 5_000_000...1_000_000_000
    /// The longest time that a turn is expected to take. A long hold says little about the next one.
    private static let longestTurn: Int64 = 200_000_000

    private(set) var ahead: Int
    /// The estimated time between two grants.
    private var turn: Int64 = 10_000_000
    /// The time at which the queue was last seen to have moved.
    private var movedAt: Int64
    /// The time of the next poll.
    private(set) var due: Int64 = 0
    /// The time from which the next poll may be sent early, to share a statement with the poll of another key.
    private(set) var earliest: Int64 = 0

    init(ahead: Int, at now: Int64) {
        self.ahead = ahead
        movedAt = now
        record(ahead: ahead, at: now)
    }

    mutating func record(ahead: Int, at now: Int64) {
        if ahead < self.ahead {
            turn = (now - movedAt) / Int64(self.ahead - ahead)
            movedAt = now
        }
        self.ahead = ahead
        let quiet = now - movedAt
        let expected = min(max(turn, quiet / 2), Self.longestTurn)
        let interval = max(expected * Int64(3 * ahead + 2) / 4, quiet / 10)
        due = now + min(max(interval, Self.intervals.lowerBound), Self.intervals.upperBound)
        earliest = (now + due) / 2
    }
}
