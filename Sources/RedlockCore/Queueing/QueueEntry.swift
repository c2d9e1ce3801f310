/// A session's place in the nodes' wait queues, kept from one attempt to the next.
///
/// If each node ordered its waiters by their arrival there, the nodes would disagree about who is next. The rule: *the
/// client sends the same sort key to all nodes, in every attempt. That key is the time at which the request was made,
/// according to the nodes' clocks.*
///
/// An entry expires unless the request renews it, so a dead waiter drops out. A ``WaitQueue`` never grants a lock, so
/// losing a queue affects fairness but never safety.
struct QueueState: Sendable {
    /// The wait queue entry that the latest attempt sends to the nodes. Entries are sorted by arrival time, according
    /// to the nodes' clocks. This entry sorts last until the client has read those clocks.
    private(set) var entry = WaitQueue.Entry()
    /// The number of waiters ahead, as last reported in a `queued` event.
    private var reportedAhead: Int?

    /// Whether the latest attempt joins the wait queues of the nodes that refuse it.
    var hasEntries: Bool { entry.staysInQueue }
    /// The entry to send with a release, to remove the request from a wait queue.
    var leavingEntry: WaitQueue.Entry { WaitQueue.Entry(order: entry.order) }

    /// Prepares the entry for an attempt that begins now.
    mutating func updateEntry(
        for request: AcquireRequest, requestedAt: Instant, waits: Bool, effects: inout Effects
    ) {
        if let arrival = effects.nodes.wallClock(at: requestedAt, into: &effects.batch) {
            // If the nodes' clocks were set back, later requests get earlier arrival times and would all overtake this
            // request. So leave the wait queues, and rejoin with an arrival time from the corrected clocks.
            if entry.order.arrival > arrival + ClockWatch.interval {
                leave(on: effects.nodes.all, for: request, effects: &effects)
                entry.order = .last
            }
            if entry.order == .last {
                let tieBreaker = effects.nodes.tieBreaker(at: &effects.batch.context)
                entry.order = WaitQueue.Order(arrival: arrival, random: tieBreaker)
            }
        }
        // Keep the wait queue entry alive until the next attempt, but not much beyond the request's deadline.
        let left = request.deadline - effects.now
        let lifetime = min(effects.policy.fallbackDelay * 2, left) + Limits.entryMargin
        let hasEntries = waits && left > .zero && entry.order != .last
        entry.milliseconds = hasEntries ? Int32(clamping: lifetime.millisecondsRoundedUp) : 0
    }

    mutating func reportPosition(of session: SessionID, after refusal: Refusal, effects: inout Effects) {
        if reportedAhead != refusal.waitersAhead {
            effects.reportStep(.queued(session, behind: refusal.waitersAhead + 1))
        }
        reportedAhead = refusal.waitersAhead
    }

    /// Removes the request from the wait queues of `nodes`. To do so, it sends a release command with a fresh owner ID.
    /// No key has that ID, so the command removes only the queue entry.
    func leave(on nodes: NodeSet, for request: AcquireRequest, effects: inout Effects) {
        guard entry.order != .last else { return }
        let targets = nodes.intersection(effects.nodes.responsive(at: effects.context))
        let command = Command(
            .verb(.release()), key: request.key, ownerID: effects.newOwnerID(), mode: request.mode, entry: leavingEntry)
        effects.send(command, to: targets, purpose: .none)
    }
}
