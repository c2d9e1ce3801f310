/// A condition that must hold after every batch of inputs. Most invariants require two parts of the engine to be
/// consistent.
package enum Invariant: String, CaseIterable, Sendable {
    case events = "all node events are routed"
    case turns = "all turns are taken"
    case changes = "every session change is processed"
    case deadline = "the timer tracks every session's deadline"
    case contenders = "the local queues have the sessions that wait for a lock or hold it alone"
    case wait =
        "a session that waits for others is in their local queue, and one that waits for capacity is in the backlog"
    case head = "every queue has a head"
    case heldCount = "the lease count equals the number of held sessions"
    case backlog = "the backlog has the sessions that have something to send"
    case capacity = "nothing waits in the backlog while the nodes have capacity"
    case demand = "the nodes listen if and only if a resource is watched"
    case subscriptions = "every subscription has a connection"
}

/// Totals over all local queues, recomputed from scratch to check the invariants.
struct Census {
    /// The number of sessions in the local queues, including the first session (the head) of each queue.
    var contenders = 0
    var queuesWithoutHead = 0
    var subscribed = NodeSet()
}

extension Engine {
    /// Returns the first invariant that is violated; nil if all hold.
    ///
    /// The check visits every session. Scripted tests and the simulator run it after every batch; the library never
    /// does.
    package func check() -> Invariant? {
        guard nodeEvents.isEmpty else { return .events }
        let localQueues = sessions.localQueues
        guard !localQueues.hasTurns else { return .turns }
        guard !sessions.table.hasChanges else { return .changes }
        let census = localQueues.census
        guard census.queuesWithoutHead == 0 else { return .head }
        guard nodes.wantsSubscriptions == localQueues.isListening else { return .demand }
        guard census.subscribed.allSatisfy({ nodes.isListening($0) }) else { return .subscriptions }
        // A backlog is allowed only while the nodes are busy. This check does not know the current time, so it uses
        // `distantFuture`. The result is still valid, because a busy node stays busy until some event occurs.
        let later = Context(now: .distantFuture, policy: policy)
        guard sessions.backlog.isEmpty || !nodes.hasCapacity(at: later, waitsForStalled: true) else { return .capacity }
        return checkSessions(against: census)
    }

    private func checkSessions(against census: Census) -> Invariant? {
        var contenders = 0
        var held = 0
        for index in sessions.table.used {
            let session = sessions.table[index]
            guard sessions.table.deadlines[index] == session.deadline(policy) else { return .deadline }
            guard !sessions.backlog.isStale(session),
                sessions.backlog.hasRenewal(index) || !session.machine.hasUnsentRenewal
            else { return .backlog }
            guard session.isContender == sessions.localQueues.contains(index) else { return .contenders }
            if session.isContender {
                guard sessions.isWaitConsistent(of: index) else { return .wait }
                contenders += 1
            }
            if session.machine.isHeld { held += 1 }
        }
        guard contenders == census.contenders else { return .contenders }
        return held == sessions.table.heldCount ? nil : .heldCount
    }
}

extension LockSession {
    /// Whether the session should be in the local queue of its resource. Readers and permit holders leave the queue as
    /// soon as they have the lock, so that the next request can start.
    fileprivate var isContender: Bool {
        adoption == nil && (machine.isUndecided || machine.isHeld && !request.mode.hasSharedHolders)
    }
}

extension Sessions {
    fileprivate func isWaitConsistent(of index: Int) -> Bool {
        let isBehindOthers = localQueues.isQueued(index) && !localQueues.isCompanion(index)
        guard isBehindOthers == [.queued, .overdue].contains(table[index].wait) else { return false }
        return if case .capacity = table[index].wait { backlog.hasAttempt(index) } else { !backlog.hasAttempt(index) }
    }
}
