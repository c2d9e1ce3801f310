/// Something that must hold after every batch. Most of them say that two parts of the engine agree.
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

/// What all contentions have, counted again.
struct Census {
    /// Requests that are a head or queued.
    var contenders = 0
    var queuesWithoutHead = 0
    var subscribed = NodeSet()
}

extension Engine {
    /// Returns the first invariant that does not hold; nil if all do.
    ///
    /// It reads every request. Script tests and the simulator call it after every batch, and the library does not.
    package func check() -> Invariant? {
        guard nodeEvents.isEmpty else { return .events }
        let localQueues = sessions.localQueues
        guard !localQueues.hasTurns else { return .turns }
        guard !sessions.table.hasChanges else { return .changes }
        let census = localQueues.census
        guard census.queuesWithoutHead == 0 else { return .head }
        guard nodes.wantsSubscriptions == localQueues.isListening else { return .demand }
        guard census.subscribed.allSatisfy({ nodes.isListening($0) }) else { return .subscriptions }
        // Time alone can only take capacity away.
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
            guard !session.isContender || sessions.isWaitConsistent(of: index) else { return .wait }
            if session.isContender { contenders += 1 }
            if session.machine.isHeld { held += 1 }
        }
        guard contenders == census.contenders else { return .contenders }
        return held == sessions.table.heldCount ? nil : .heldCount
    }
}

extension LockSession {
    /// A shared holder has left its contention, so that the next request can ask.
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
