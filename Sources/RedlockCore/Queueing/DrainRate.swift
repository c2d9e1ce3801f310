/// Measures how fast this client sends its waiting attempts, to predict whether a new request would miss its deadline.
struct DrainRate: Sendable {
    private var elapsed = Nanoseconds.zero
    private var begun: Int64 = 0
    private var last: Instant?

    /// Adds the time since the last call to the measurement, capped at one node timeout. A longer gap may be a pause of
    /// this process, and would make the nodes look slower than they are.
    mutating func advance(to now: Instant, nodeTimeout: Nanoseconds) {
        if let last { elapsed = elapsed + min(now - last, nodeTimeout) }
        last = now
    }

    mutating func countAttempt() { begun += 1 }

    /// Whether sending this many attempts is expected to take longer than `time`. Always false until the rate has been
    /// measured for at least `time`, so that a short burst or stall does not cause requests to be rejected.
    func takesLonger(_ attempts: Int, than time: Nanoseconds) -> Bool {
        attempts > 0 && elapsed >= time && elapsed / max(begun, 1) > time / Int64(attempts)
    }
}
