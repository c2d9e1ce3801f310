/// Something that must hold after every batch. Most of them say that two parts of the engine agree.
package enum Invariant: String, CaseIterable, Sendable {
    case events = "all node events are routed"
    case turns = "all turns are taken"
    case changes = "every request change is processed"
    case deadline = "the timer tracks every request's deadline"
    case contenders = "the contentions have the requests that wait for a lock or hold it alone"
    case wait =
        "a request that waits for other requests is in their queue, and one that waits for capacity is in the backlog"
    case head = "every queue has a head"
    case heldCount = "the lease count equals the number of held requests"
    case backlog = "the backlog has the requests that have something to send"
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
        let waiting = requests.waiting
        guard !waiting.hasTurns else { return .turns }
        guard !requests.locks.hasChanges else { return .changes }
        let census = waiting.census
        guard census.queuesWithoutHead == 0 else { return .head }
        guard nodes.wantsSubscriptions == waiting.isListening else { return .demand }
        guard census.subscribed.allSatisfy({ nodes.isListening($0) }) else { return .subscriptions }
        // Time alone can only take capacity away.
        let later = Context(now: .distantFuture, policy: policy)
        guard requests.backlog.isEmpty || !nodes.hasCapacity(at: later, waitsForStalled: true) else { return .capacity }
        return checkRequests(against: census)
    }

    private func checkRequests(against census: Census) -> Invariant? {
        var contenders = 0
        var held = 0
        for index in requests.locks.used {
            let lock = requests.locks[index]
            guard requests.locks.deadlines[index] == lock.deadline(policy) else { return .deadline }
            guard !requests.backlog.isStale(lock), requests.backlog.hasRenewal(index) || !lock.machine.hasUnsentRenewal
            else { return .backlog }
            guard lock.isContender == requests.waiting.contains(index) else { return .contenders }
            guard !lock.isContender || requests.isWaitConsistent(of: index) else { return .wait }
            if lock.isContender { contenders += 1 }
            if lock.machine.isHeld { held += 1 }
        }
        guard contenders == census.contenders else { return .contenders }
        return held == requests.locks.heldCount ? nil : .heldCount
    }
}

extension LockSession {
    /// A shared holder has left its contention, so that the next request can ask.
    fileprivate var isContender: Bool {
        adoption == nil && (machine.isUndecided || machine.isHeld && !request.mode.hasSharedHolders)
    }
}

extension Requests {
    fileprivate func isWaitConsistent(of index: Int) -> Bool {
        let isBehindOthers = waiting.isQueued(index) && !waiting.isCompanion(index)
        guard isBehindOthers == [.queued, .overdue].contains(locks[index].wait) else { return false }
        return if case .capacity = locks[index].wait { backlog.hasAttempt(index) } else { !backlog.hasAttempt(index) }
    }
}
