/// Decides how soon a waiter tries after a release, on stores without wait queues.
///
/// Such a store tells all waiters about a release. If all of them tried, each grant would cost one attempt for each
/// waiter. The rule: *a waiter delays its attempt by a random time if the last winner had delayed too. A delayed winner
/// announces its grant, and the others then do not try.*
///
/// Each round trip of delay is twice as likely as the one before. So about two waiters try before the others hear of
/// the winner, however many there are (Nonnenmacher and Biersack, "Scalable feedback for large groups", 1999).
///
/// A delayed waiter always loses against a client that does not delay, such as a holder that acquires again at once.
/// Such a grant is not announced, so all waiters try at once after the next release, with equal chances. To begin the
/// delays, a waiter risks one at its 2nd, 8th and 32nd release, and so on. If only such waiters compete, one wins.
struct ReleaseRace: Sendable {
    /// The longest delay, in round trips. It is enough to tell 32 waiters apart.
    private static let slots: Int64 = 5
    /// The longest delay, however slow the nodes are.
    private static let longestDelay = Nanoseconds.milliseconds(100)

    private enum Entry {
        case prompt, delayed
    }

    /// How the planned or current attempt has followed a release; nil if it has another cause.
    private var entry: Entry?
    private var releases = 0
    private var nextTrial = 2
    private var hasHeardGrant = false
    /// Whether a release was reported while an attempt was in flight.
    var hasMissedRelease = false
    /// The time that the latest refused attempt took.
    private var roundTrip = Nanoseconds.zero

    var isDelayed: Bool { entry == .delayed }

    /// Enters the race for a released lock, and returns the delay of the attempt. Returns nil if another node has
    /// already reported the release.
    mutating func enter(at context: inout Context) -> Nanoseconds? {
        guard entry == nil else { return nil }
        releases += 1
        let isTrial = releases == nextTrial
        if isTrial { nextTrial *= 4 }
        entry = exchange(&hasHeardGrant, with: false) || isTrial ? .delayed : .prompt
        guard isDelayed else { return .zero }
        let slot = min(roundTrip, Self.longestDelay / Self.slots)
        let wholeSlots = Self.slots - 1 - Int64(context.random().leadingZeroBitCount)
        return wholeSlots < 0 ? .zero : slot * wholeSlots + Nanoseconds(upTo: slot, random: context.random())
    }

    /// Records that a delayed waiter has announced its grant.
    mutating func recordGrant() { hasHeardGrant = true }

    /// Leaves the race without an attempt. Returns false if the waiter was in no race.
    mutating func concede() -> Bool { entry.take() != nil }

    /// Records a failed attempt, which took this long.
    mutating func recordRefusal(after time: Nanoseconds) {
        entry = nil
        roundTrip = time
    }
}
