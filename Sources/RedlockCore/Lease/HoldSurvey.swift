/// What the nodes show to a request with a ``MinimumHold`` that has just won a quorum. This type does no I/O.
///
/// No process restores a hold, so after a loss of data only a minority may have it. The rule: *the work begins once no
/// node that answers has another holder's key, and each has had time to get ours.* A node that lacks our key is in the
/// middle of connecting, had a competing attempt, or has just restarted.
///
/// For example, node 1 misses a hold of 14 minutes, and node 2 is replaced. The next request wins those two, finds the
/// hold on node 3, and releases its keys.
package struct HoldSurvey: Sendable {
    package enum Verdict: Hashable, Sendable {
        case begin
        /// Ask the nodes again after ``HoldSurvey/interval``.
        case askAgain
        /// Another holder's key stays on these nodes until then. Release the lease without a hold.
        case blocked(on: NodeSet, until: Instant)
    }

    package static let interval = Nanoseconds.milliseconds(100)
    /// The time in which a competing attempt releases its keys, and the engine repairs ours.
    private static let settling = Nanoseconds.milliseconds(1_500)

    private let key: [UInt8]
    private let ownerID: OwnerID
    private let ttl: Nanoseconds
    private let settledAt: Instant
    /// A node takes no repair in the first seconds after a loss of data.
    private let end: Instant
    /// The owner that each node has named first; nil for none. A hold is there from the start, unlike a later attempt.
    private var firstOwners: [Int: OwnerID?] = [:]

    /// Returns nil if the keys outlast the hold already, and so does the quarantine of a node that loses them.
    package init?(for request: AcquireRequest, ownerID: OwnerID, reliance: Nanoseconds, at now: Instant) {
        guard let length = request.minimumHold, length > min(request.ttl, Settings.defaultTTL, reliance) else {
            return nil
        }
        key = request.key
        self.ownerID = ownerID
        ttl = request.ttl
        settledAt = now + min(Self.settling, request.ttl / 2)
        end = now + min(Self.settling + QuarantineLength.reaction, request.ttl / 2)
    }

    package func nodeRequest(at now: Instant) -> AdminRequest {
        var request = AdminRequest.read([key])
        request.limitsWaitForMinority = true
        request.latestEnd = now + ttl / 2
        return request
    }

    package mutating func verdict(from answers: [AdminRequest.Answers], at now: Instant) -> Verdict {
        var blocking = NodeSet()
        var blockedUntil = now
        var isMissing = false
        for (node, answers) in answers.enumerated() {
            guard case .key(let report) = answers.all.first else { continue }
            let owner = report.value?.owner?.ownerID
            if firstOwners[node] == nil { firstOwners.updateValue(owner, forKey: node) }
            guard owner != ownerID else { continue }
            isMissing = true
            guard owner != nil, firstOwners[node] == owner else { continue }
            blocking.insert(node)
            blockedUntil = max(blockedUntil, now + min(report.remaining, Limits.copiedKeyTime))
        }
        let next = now + Self.interval
        guard blocking.isEmpty else {
            return next < settledAt ? .askAgain : .blocked(on: blocking, until: blockedUntil)
        }
        return isMissing && next < end ? .askAgain : .begin
    }
}
