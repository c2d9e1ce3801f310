/// A cache of the highest fencing token that this client has proposed or seen for each key.
///
/// Evicting an entry is safe, because the nodes reject a token that is too low. The only cost is a second round trip.
struct FencingCounters: Sendable {
    private var recent: [[UInt8]: Int64] = [:]
    private var older: [[UInt8]: Int64] = [:]

    var count: Int { recent.count + older.count }

    /// Returns the highest cached token for the key, or zero if there is none.
    func highest(of key: [UInt8]) -> Int64 {
        max(recent[key] ?? 0, older[key] ?? 0)
    }

    /// Returns the fencing token for an attempt to propose, or nil if the request does not use fencing. The token is
    /// derived from the wall clock, so tokens keep rising even if nodes have lost their counters. A token that this
    /// client has seen is never proposed again.
    mutating func propose(for request: AcquireRequest, at now: Instant) -> Int64? {
        guard let clock = request.wallClock?.microseconds(at: now) else { return nil }
        let token = min(max(clock, highest(of: request.key) + 1), Limits.highestFencingToken)
        remember(token, of: request.key)
        return token
    }

    mutating func remember(_ token: Int64, of key: [UInt8]) {
        precondition(token <= Limits.highestFencingToken, "the fencing token exceeds the limit")
        let highest = max(token, highest(of: key))
        if recent[key] == nil, recent.count >= Limits.fencingCountersRemembered / 2 {
            older = recent
            recent = [:]
        }
        recent[key] = highest
    }
}
