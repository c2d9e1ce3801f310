/// Decides when a waiter polls next, from the speed at which its queue moves. Times are in nanoseconds.
///
/// A lock is unused until its first waiter has polled, but quick polls of all waiters would load the server. The rule:
/// *a waiter polls after 60 % of the time that it expects the waiters ahead to take, and the first waiter four times for
/// each turn. While the queue stands still, the expected turn grows.* So a busy name costs about six polls for each
/// grant, and a standby one a second.
struct PollingPace {
    static let intervals: ClosedRange<Int64> = 5_000_000...1_000_000_000
    /// The limit on the measured time of a turn. That time includes late polls, so without a limit they would make each
    /// other later and later.
    private static let longestTurn: Int64 = 50_000_000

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
        let expected = max(min(turn, Self.longestTurn), quiet * 2 / 5)
        let interval = min(expected, 4 * Self.intervals.upperBound) * Int64(60 * ahead + 25) / 100
        due = now + min(max(interval, Self.intervals.lowerBound), Self.intervals.upperBound)
        earliest = (now + due) / 2
    }
}
