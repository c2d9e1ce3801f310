/// Follows the leader of one lock, for all callers in this process. It only reads, and takes no place in a queue.
///
/// The rule: *read the key after each notification, when a key that was read expires, and as often as a ``Standby``
/// renews its entry. A read that finds neither a leader nor that there is none, in time, gives `unknown`.* So a
/// notification only makes a change known sooner.
struct Follower: Sendable {
    /// The search for the next result. It may take several reads, if the lock changes hands meanwhile.
    private struct Search: Sendable {
        var read: LeaderRead
        let deadline: Instant
        var callers: [AdminRequestID]
    }

    let key: ResourceKey
    private let index: Int32
    /// Whether somebody wants each change. Otherwise the follower reads only for single calls.
    private(set) var isFollowing = false
    var subscribed = NodeSet()

    private var search: Search?
    private var reads: UInt32
    /// Whether the key may have changed since the latest read was sent.
    private var isStale = false
    /// The calls that have arrived since the latest read was sent.
    private var newCallers: [AdminRequestID] = []

    private var terms = TermOrder()
    private var shown: (leadership: Leadership, since: Instant)?
    /// The time at which the leader that is shown may have lost its quorum.
    private var expiry = Instant.distantFuture
    /// The time of the next regular read. A follower that nobody uses is dropped at this time.
    private var wakeUp = Instant.distantFuture

    /// - Parameter firstRead: A number that no recent read of another follower with this index has.
    init(of key: ResourceKey, index: Int, firstRead: UInt32) {
        self.key = key
        self.index = Int32(index)
        reads = firstRead
    }

    var deadline: Instant { search?.deadline ?? wakeUp }
    var isIdle: Bool { !isFollowing && search == nil }
    var lastRead: UInt32 { reads }
    var callers: [AdminRequestID] { (search?.callers ?? []) + newCallers }

    func wants(read number: UInt32) -> Bool { search?.read.number == number }

    mutating func beginFollowing(effects: inout Effects) {
        isFollowing = true
        shown = nil
        readSoon(effects: &effects)
    }

    mutating func endFollowing(at now: Instant) {
        isFollowing = false
        expiry = .distantFuture
        wakeUp = now + Limits.followerLinger
    }

    mutating func read(for caller: AdminRequestID, effects: inout Effects) {
        newCallers.append(caller)
        advance(effects: &effects)
    }

    /// Reads the key now, or after the read that is in flight.
    mutating func readSoon(effects: inout Effects) {
        isStale = true
        advance(effects: &effects)
    }

    mutating func handleTimer(effects: inout Effects) {
        if search == nil { isStale = true }
        advance(effects: &effects)
    }

    /// - Parameter answer: Nil if the node has failed.
    mutating func record(_ answer: Answer?, isLate: Bool, from node: Int, effects: inout Effects) {
        if case .key(let report) = answer {
            let isTrusted = effects.nodes.quarantine(of: node, at: effects.now, policy: effects.policy) == nil
            search?.read.record(report, from: node, isTrusted: isTrusted, at: effects.now)
        } else {
            search?.read.recordFailure(of: node, isLate: isLate)
        }
        advance(effects: &effects)
    }
}

// MARK: - Decisions

extension Follower {
    /// Ends the search if it can, and sends the next read if one is needed.
    private mutating func advance(effects: inout Effects) {
        if let search {
            // Test the deadline first. After a pause of this process, the answers may be old.
            if search.deadline <= effects.now {
                finish(search, as: .unknown, effects: &effects)
            } else if let result = search.read.result(effects.policy) {
                finish(search, as: result, effects: &effects)
            } else if isStale, search.read.awaitsOnlyLateNodes {
                // The answers disagree because the lock has just changed hands, and a hung node must not delay the
                // next look. Single calls do not replace a read, or none would finish on slow nodes.
                return sendRead(effects: &effects)
            } else if search.read.pending.isEmpty {
                finish(search, as: .unknown, effects: &effects)
            }
        }
        if search == nil, isStale || !newCallers.isEmpty { sendRead(effects: &effects) }
    }

    private mutating func sendRead(effects: inout Effects) {
        isStale = false
        reads &+= 1
        var read = LeaderRead(number: reads, of: effects.nodes.all)
        let command = Command(asking: .holder, key: key.bytes)
        for (node, failure) in effects.send(command, to: effects.nodes.all, purpose: .follow(index, read: reads)).failed
        {
            read.recordFailure(of: node, isLate: failure == .timedOut)
        }
        search = Search(read: read, deadline: search?.deadline ?? searchDeadline(effects), callers: callers)
        newCallers = []
        // The nodes that are down have failed already, which may end the search.
        advance(effects: &effects)
    }

    /// Slow nodes get as long as for a lock. But a leader is shown for at most one node timeout beyond its expiry.
    private func searchDeadline(_ effects: borrowing Effects) -> Instant {
        let start = max(effects.now, effects.nodes.firstDialsDeadline ?? effects.now)
        return min(start + effects.policy.lateReplyTimeout, max(expiry, effects.now + effects.policy.nodeTimeout))
    }

    private mutating func finish(_ search: Search, as result: Leadership, effects: inout Effects) {
        self.search = nil
        let now = effects.now
        let leadership = terms.admit(result.leader, expiry: search.read.lastExpiry, at: now) ? result : .unknown
        let isNews = leadership != shown?.leadership
        if isNews { shown = (leadership, now) }
        if isNews || !search.callers.isEmpty {
            effects.answer(.leadership(leadership, of: key, callers: search.callers))
        }
        if isFollowing { planRead(after: search.read, at: effects.context) } else { endFollowing(at: now) }
    }

    private mutating func planRead(after read: LeaderRead, at context: borrowing Context) {
        let hasLeader = shown?.leadership.leader != nil
        expiry = hasLeader ? read.firstExpiry : .distantFuture
        wakeUp = min(Standby.nextRenewal(at: context), max(read.firstExpiry, context.now + Limits.imminentExpiry))
        // A successor usually comes at once, and may not notify. So look again soon, with doubling delays.
        if !hasLeader, let since = shown?.since {
            wakeUp = min(wakeUp, context.now + max(context.now - since, context.policy.retryDelay))
        }
    }
}
