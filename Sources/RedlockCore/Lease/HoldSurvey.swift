/// What the nodes show to a request with a ``MinimumHold`` that has just won a quorum. This type does no I/O.
///
/// No process restores a hold, so after a loss of data only a minority may have it. The rule: *the work begins once no
/// node has shown an earlier hold, and each has had time to get our key.* A hold is known by the mark in its owner ID,
/// so the key that a node has kept from a ticket or a plain lock stops no job.
///
/// For example, node 1 misses a hold of 14 minutes, and node 2 is replaced. The next request wins those two, finds the
/// hold on node 3, and releases its keys.
package struct HoldSurvey: Sendable {
    package enum Verdict: Hashable, Sendable {
        case begin
        /// Ask the nodes again after ``HoldSurvey/interval``.
        case askAgain
        /// Release the lease without a hold.
        case blocked(by: Hold)
    }

    /// A key with the mark of a hold. If it ends within one TTL, it may also be that of a failed attempt, which must not
    /// cost a job its run. So a request waits for such a key, or ignores it if that could take over ``strayKeyWait``.
    package struct Hold: Hashable, Sendable {
        package let ownerID: OwnerID
        package let node: Int
        package let end: Instant
    }

    /// The default TTL, and the time by which etcd's report of an expiry can be late.
    package static let strayKeyWait = Settings.defaultTTL + expirySlack
    private static let expirySlack = Nanoseconds.seconds(3)
    package static let interval = Nanoseconds.milliseconds(100)
    /// The time in which a competing attempt releases its keys, and the engine repairs ours.
    private static let settling = Nanoseconds.milliseconds(1_500)
    /// The same for a node that has just lost data, and takes no repair at first.
    private static let recovery = settling + QuarantineLength.reaction

    private let key: [UInt8]
    private let ownerID: OwnerID
    private let ttl: Nanoseconds
    private let start: Instant
    private var answered = NodeSet()
    /// The holds that nodes have shown in their first answer, and in each since. A later key is an attempt's.
    private var holds: [Hold] = []

    /// Returns nil if the keys outlast the hold already, and so does the quarantine of a node that loses them.
    package init?(for request: AcquireRequest, ownerID: OwnerID, reliance: Nanoseconds, at now: Instant) {
        guard let length = request.minimumHold, length > min(request.ttl, Settings.defaultTTL, reliance) else {
            return nil
        }
        key = request.key
        self.ownerID = ownerID
        ttl = request.ttl
        start = now
    }

    package func nodeRequest(at now: Instant) -> AdminRequest {
        var request = AdminRequest.send([Command(asking: .key, key: key), Command(asking: .identity)])
        request.limitsWaitForMinority = true
        request.latestEnd = now + ttl / 2
        return request
    }

    package mutating func verdict(from answers: [AdminRequest.Answers], at now: Instant) -> Verdict {
        var wait = Nanoseconds.zero
        for (node, answers) in answers.enumerated() {
            guard case .key(let report) = answers.all.first else { continue }
            let owner = report.value?.owner?.ownerID
            holds.removeAll { $0.node == node && $0.ownerID != owner }
            let counts = ttl <= Settings.defaultTTL || report.remaining > ttl + Self.expirySlack
            if let owner, owner != ownerID, owner.hasHoldMark, counts, !answered.contains(node) {
                holds.append(Hold(ownerID: owner, node: node, end: now + min(report.remaining, Limits.copiedKeyTime)))
            }
            answered.insert(node)
            if owner != ownerID { wait = max(wait, Self.hasJustLostData(answers) ? Self.recovery : Self.settling) }
        }
        // A request that is about to give up has no need to spread its key.
        let end = start + min(holds.isEmpty ? wait : Self.settling, ttl / 2)
        guard now + Self.interval >= end else { return .askAgain }
        return holds.max { $0.end < $1.end }.map { .blocked(by: $0) } ?? .begin
    }

    private static func hasJustLostData(_ answers: AdminRequest.Answers) -> Bool {
        guard case .identity(.server(let info)) = answers.all.last, let clock = info.clock,
            let noticedAt = info.ownMarker?.noticedAt
        else { return false }
        return clock < noticedAt + recovery
    }
}
