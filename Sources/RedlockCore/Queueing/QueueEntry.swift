/// What a request remembers of the nodes' wait queues, from one attempt to the next.
///
/// If each node ordered its waiters by their arrival there, the nodes would disagree about who is next. The rule: *a request brings
/// its order along: the time of its arrival by the nodes' clocks, which stays the same in all its attempts.* Each attempt renews its
/// entry, so that of a dead waiter expires. A ``WaitQueue`` can only refuse, so losing it costs order and never safety.
struct QueueState: Sendable {
    /// What the commands of the last attempt say. The order is `last` until the nodes' clocks are known.
    private(set) var entry = WaitQueue.Entry()
    /// The number of waiters ahead that was reported last.
    private var reportedAhead: Int?

    /// Whether the last attempt joins the queues of the nodes that refuse it.
    var hasEntries: Bool { entry.milliseconds > 0 }
    /// What a release says to take the request out of a queue.
    var leavingEntry: WaitQueue.Entry { WaitQueue.Entry(order: entry.order) }

    /// Prepares the entry for an attempt that begins now.
    mutating func updateEntry(for request: AcquireRequest, requestedAt: Instant, waits: Bool, effects: inout Effects) {
        if let arrival = effects.nodes.wallClock(at: requestedAt, into: &effects.batch) {
            // After the nodes' clocks were set back, all later requests would come first.
            if entry.order.arrival > arrival + ClockWatch.interval {
                leave(on: effects.nodes.all, for: request, effects: &effects)
                entry.order = .last
            }
            if entry.order == .last {
                entry.order = WaitQueue.Order(arrival: arrival, random: effects.context.random())
            }
        }
        // The entry outlasts any pause between two attempts, but not the wait.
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

    /// Takes the request out of the queues, where no release of its own does. The command has a new owner ID, so it deletes no key.
    func leave(on nodes: NodeSet, for request: AcquireRequest, effects: inout Effects) {
        guard entry.order != .last else { return }
        let targets = nodes.intersection(effects.nodes.responsive(at: effects.context))
        let command = Command(
            .verb(.release()), key: request.key, ownerID: effects.newOwnerID(), mode: request.mode, entry: leavingEntry)
        effects.send(command, to: targets, purpose: .none)
    }
}
