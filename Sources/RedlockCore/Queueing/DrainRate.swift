/// How fast attempts leave the backlog, and so whether a new request can be served in time.
struct DrainRate: Sendable {
    private var elapsed = Nanoseconds.zero
    private var begun: Int64 = 0
    private var last: Instant?

    /// Counts the time since the last call. A gap counts as one node timeout at most: this process may not have run, and that
    /// says nothing about the nodes.
    mutating func advance(to now: Instant, nodeTimeout: Nanoseconds) {
        if let last { elapsed = elapsed + min(now - last, nodeTimeout) }
        last = now
    }

    mutating func countAttempt() { begun += 1 }

    /// Whether this many attempts will take longer than this time. It looks no further ahead than it has measured, so a
    /// burst or a stall that is shorter than the time refuses nobody.
    func takesLonger(_ attempts: Int, than time: Nanoseconds) -> Bool {
        attempts > 0 && elapsed >= time && elapsed / max(begun, 1) > time / Int64(attempts)
    }
}
