/// Statistics of a run as the users of the lock experienced it, whether a bug or a fault was the cause. Times are in
/// nanoseconds.
package struct Measurements: Sendable {
    /// The periods in which two clients had valid, conflicting leases.
    package var overlaps: [ClosedRange<Int64>] = []
    /// The resource of each entry in ``overlaps``, in the same order.
    package var overlapResources: [Int] = []
    /// The number of writes that the protected resource accepted after a later holder had acquired the lock. With
    /// fencing tokens, a write is stale only after a later holder has written.
    package var staleWrites = 0
    /// The number of writes that the protected resource rejected because of an old fencing token.
    package var fencedWrites = 0
    /// The IDs of the leases that ended before their work was done, because they were lost, they expired, or their
    /// process ended.
    var lostGrants: Set<Int> = []
    package var requests = 0
    /// The number of requests that failed because no quorum could decide, or because all clients were down.
    package var failedRequests = 0
    /// The number of requests that were refused because of another holder, or cancelled by their callers.
    package var declinedRequests = 0
    /// The number of requests that were still waiting when the run ended, and were not overdue.
    var pendingRequests = 0
    /// The number of requests that were overdue when they were granted.
    var overdueGrants = 0
    /// For each grant, the time from the arrival of the request to the grant.
    package var latencies: [Int64] = []
    /// The period in which each lease was valid.
    var leases: [ClosedRange<Int64>] = []
    var outage = OutageTimer()

    package var lostLocks: Int { lostGrants.count }
    /// The number of requests that were still waiting when the run ended or their process died.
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

    /// Returns a percentile of ``latencies`` by the nearest-rank method, or nil if there was no grant.
    package func latency(percentile: Int) -> Int64? {
        latencies.sorted().prefix((latencies.count * percentile + 99) / 100).last
    }
}

/// Measures the longest outage: the longest time for which clients could not acquire a lock.
///
/// An outage begins when a client requests a lock that no running client holds, and ends with the next grant. A gap
/// without requests is part of the outage only if the next request fails too. This way, a job that runs rarely does not
/// make a short outage look long.
struct OutageTimer: Sendable {
    private(set) var longest: Int64 = 0
    private var length: Int64 = 0
    /// The time without pending requests since the last failed request; nil if no request has failed in this outage.
    private var gap: Int64?
    private var isWanted = false
    private var updatedAt: Int64 = 0

    /// Whether an outage has lasted for at least a second, and has not ended.
    var isInProgress: Bool { length >= Format.second }

    /// Whether the longest outage is still in progress, so that its length is only a lower bound.
    var isUnfinished: Bool { isInProgress && length == longest }

    /// Adds the time since the last update to the outage, or to the gap if no client was waiting.
    ///
    /// - Parameter isWanted: Whether, from now on, a client is waiting for a lock that has no running holder.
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
