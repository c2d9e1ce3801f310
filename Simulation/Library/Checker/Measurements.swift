/// What the users of the lock experienced in a run, whoever is to blame. Times are in nanoseconds.
package struct Measurements: Sendable {
    /// Each time that two clients had valid, conflicting leases.
    package var overlaps: [ClosedRange<Int64>] = []
    /// The lock of each of the ``overlaps``.
    package var overlapResources: [Int] = []
    /// Writes that the resource accepted after a later holder had got the lock or, with fencing, had written.
    package var staleWrites = 0
    /// Writes that the resource refused because of their fencing token.
    package var fencedWrites = 0
    /// The grants that ended before their work did: by a loss, by their expiry, or with their process.
    var lostGrants: Set<Int> = []
    package var requests = 0
    /// Requests that got no decision from a quorum, or that found all clients dead.
    package var failedRequests = 0
    /// Requests that another holder kept out, or that their callers cancelled.
    package var declinedRequests = 0
    /// The time from the arrival of the request to the grant, for each grant.
    package var latencies: [Int64] = []
    /// When each lease was valid.
    var leases: [ClosedRange<Int64>] = []
    var outage = OutageTimer()

    package var lostLocks: Int { lostGrants.count }
    /// The requests that were still waiting at the end of the run, or at the death of their process.
    package var unansweredRequests: Int { requests - latencies.count - failedRequests - declinedRequests }
    package var longestWithoutGrant: Int64 { outage.longest }

    package var overlapTime: Int64 { Self.timeCovered(by: overlaps) }
    package var heldTime: Int64 { Self.timeCovered(by: leases) }

    private static func timeCovered(by spans: [ClosedRange<Int64>]) -> Int64 {
        var total: Int64 = 0
        var countedUntil: Int64 = 0
        for span in spans.sorted(by: { $0.lowerBound < $1.lowerBound }) {
            total += max(span.upperBound - max(span.lowerBound, countedUntil), 0)
            countedUntil = max(countedUntil, span.upperBound)
        }
        return total
    }

    /// By the nearest rank; nil without a grant.
    package func latency(percentile: Int) -> Int64? {
        latencies.sorted().prefix((latencies.count * percentile + 99) / 100).last
    }
}

/// Finds the longest time without a grant.
///
/// An outage begins when a client asks for a lock that no running client holds, and ends with the next grant. A gap in which
/// nobody asks belongs to it only if the next request fails too. So a rare job does not make a short outage look long.
struct OutageTimer: Sendable {
    private(set) var longest: Int64 = 0
    private var length: Int64 = 0
    /// The time in which nobody asked, since the last failure; nil if no request of this outage has failed.
    private var gap: Int64?
    private var isWanted = false
    private var updatedAt: Int64 = 0

    /// Whether the longest outage has not ended, so that its length is only a lower bound.
    var isUnfinished: Bool { length == longest && length >= Format.second }

    /// - Parameter isWanted: Whether a client waits for a lock without a holder, from now on.
    mutating func update(isWanted: Bool, at now: Int64) {
        if self.isWanted { length += now - updatedAt } else { gap? += now - updatedAt }
        longest = max(longest, length)
        self.isWanted = isWanted
        updatedAt = now
    }

    mutating func recordFailure() {
        length += gap ?? 0
        gap = 0
    }

    mutating func recordGrant() {
        length = 0
        gap = nil
    }
}
