/// Decides how soon a waiter tries after a release, on stores without wait queues.
///
/// Such a store tells all waiters about a release. If all of them tried, each grant would cost one attempt for each
/// waiter. The rule: *a waiter that has lost such a race waits for a random time after the next releases, and does not
/// try if it hears meanwhile that the lock is taken.*
///
/// Each round trip of delay is twice as likely as the one before. So about two waiters try before the others hear of
/// the winner, however many there are (Nonnenmacher and Biersack, "Scalable feedback for large groups", 1999).
///
/// A delayed waiter loses against a client that does not delay, such as a holder that acquires again at once. So the
/// delays end after ``Limits/delayedRaces`` releases, or when the lock is held for a whole fallback delay.
struct ReleaseRace: Sendable {
    /// The number of further releases after which this waiter delays its attempt.
    private var delayedRaces = 0
    /// The time of the attempt that lost the latest race.
    private var roundTrip = Nanoseconds.zero
    /// Whether a node has told this request that the lock is taken. A delay saves nothing on a store that cannot.
    var hearsGrants = false
    private var lastRelease = Instant.distantPast
    /// Whether a release has caused the attempt that is planned or in flight.
    private var isEntered = false

    /// Enters the race for a released lock, and returns the delay of the attempt. Returns nil if another node has
    /// already reported the release.
    mutating func enter(at context: inout Context) -> Nanoseconds? {
        guard !exchange(&isEntered, with: true) else { return nil }
        if exchange(&lastRelease, with: context.now) + context.policy.fallbackDelay < context.now { delayedRaces = 0 }
        guard delayedRaces > 0, hearsGrants else { return .zero }
        delayedRaces -= 1
        let slot = min(roundTrip, Limits.longestRaceDelay / Limits.raceSlots)
        let wholeSlots = Limits.raceSlots - 1 - Int64(context.random().leadingZeroBitCount)
        return wholeSlots < 0 ? .zero : slot * wholeSlots + Nanoseconds(upTo: slot, random: context.random())
    }

    /// Leaves the race, because another client has won. Returns false if the waiter was in no race.
    mutating func concede() -> Bool { exchange(&isEntered, with: false) }

    /// Records a failed attempt, which took this long.
    mutating func recordRefusal(after time: Nanoseconds) {
        guard exchange(&isEntered, with: false) else { return }
        roundTrip = time
        delayedRaces = Limits.delayedRaces
    }
}

extension Limits {
    /// The number of releases after which a waiter that has lost a ``ReleaseRace`` delays its attempt.
    package static let delayedRaces = 16
    /// The longest such delay, in round trips. It is enough to tell 32 waiters apart.
    static let raceSlots: Int64 = 5
    /// The longest such delay, however slow the nodes are.
    package static let longestRaceDelay = Nanoseconds.milliseconds(100)
}
