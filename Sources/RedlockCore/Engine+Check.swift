/// Something that must hold after every batch. Most of them say that two parts of the engine agree.
package enum Invariant: String, CaseIterable, Sendable {
    case events = "all node events are routed"
    case turns = "all turns are taken"
    case changes = "every request change is processed"
    case deadline = "the timer tracks every request's deadline"
    case standing = "a request and its contention agree on whether it is queued, acquiring or held"
    case contenders = "every request in a contention is being served"
    case head = "every queue has a head"
    case heldCount = "the lease count equals the number of held requests"
    case backlog = "the backlog has the requests that have something to send"
    case capacity = "nothing waits in the backlog while the nodes have capacity"
    case demand = "the nodes listen if and only if a resource is watched"
    case subscriptions = "every subscription has a connection"
}

/// Where a request stands in the contention for its resource.
enum Standing {
    case queued, asking, held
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
            let standing = lock.adoption == nil ? lock.standing : nil
            guard standing == requests.waiting.standing(of: index) else { return .standing }
            if standing != nil { contenders += 1 }
            if lock.machine.isHeld { held += 1 }
        }
        guard contenders == census.contenders else { return .contenders }
        return held == requests.locks.heldCount ? nil : .heldCount
    }
}

extension LockSession {
    /// A shared holder has left its contention, so that the next request can ask.
    fileprivate var standing: Standing? {
        switch machine.state {
        case .idle where [.queued, .overdue].contains(wait): .queued
        case .idle, .acquiring: .asking
        case .held: request.mode.hasSharedHolders ? nil : .held
        case .lost, .releasing, .ended: nil
        }
    }
}
