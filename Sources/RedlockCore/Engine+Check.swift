/// Something that must hold after every batch. Most of them say that two parts of the engine agree.
package enum Invariant: String, CaseIterable, Sendable {
    case news = "all news of the nodes is routed"
    case turns = "all turns are taken"
    case changes = "every change of a request is followed up"
    case deadline = "the timer has the deadline of each request"
    case standing = "a request and its contention agree whether it is queued, asks or holds"
    case contenders = "every request in a contention is being served"
    case head = "every queue has a head"
    case heldCount = "the count of leases is that of the held requests"
    case lostList = "the list of lost leases is that of the lost requests"
    case backlog = "every request in the backlog has something to send"
    case capacity = "nothing waits in the backlog while the nodes have capacity"
    case demand = "the nodes listen if and only if a resource is watched"
    case subscriptions = "every subscription has a connection"
}

/// Where a request stands in the contention for its resource.
enum Standing {
    case queued, asking, held
}

/// What all contentions have, counted anew.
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
        guard !nodes.hasNews else { return .news }
        guard !waiting.hasTurns else { return .turns }
        guard !requests.locks.hasChanges else { return .changes }
        let census = waiting.census
        guard census.queuesWithoutHead == 0 else { return .head }
        guard nodes.wantsSubscriptions == waiting.isListening else { return .demand }
        guard census.subscribed.allSatisfy({ nodes.isListening($0) }) else { return .subscriptions }
        guard requests.backlog.isEmpty || !nodes.hasCapacity(policy, waitsForStalled: true) else { return .capacity }
        return checkRequests(against: census)
    }

    private func checkRequests(against census: Census) -> Invariant? {
        var (contenders, held, lost) = (0, 0, 0)
        for index in requests.locks.indices {
            var machine = requests.locks[index]
            let isUsed = requests.locks.isUsed(index)
            guard requests.deadlines[index] == (isUsed ? machine.deadline(policy) : .distantFuture) else {
                return .deadline
            }
            let waitsForCapacity = requests.backlog.hasAttempt(index)
            if waitsForCapacity || requests.backlog.hasExtension(index), !requests.needsCapacity(index) { return .backlog }
            guard isUsed else { continue }
            let contends = machine.readAttempt { $0.adoption == nil } ?? true
            let standing = contends ? machine.standing : nil
            guard standing == waiting.standing(of: index) else { return .standing }
            if standing != nil { contenders += 1 }
            if machine.isHeld { held += 1 }
            guard machine.lossReason != nil, !machine.request.mode.hasSharedHolders else { continue }
            guard requests.lostLeases.overlapping(machine.request).contains(index) else { return .lostList }
            lost += 1
        }
        guard contenders == census.contenders else { return .contenders }
        guard held == requests.locks.heldCount else { return .heldCount }
        return lost == requests.lostLeases.count ? nil : .lostList
    }
}

extension LockMachine {
    /// A holder beside others leaves the head to the next request.
    fileprivate var standing: Standing? {
        switch state {
        case .queued: .queued
        case .waiting, .acquiring: .asking
        case .held: request.mode.hasSharedHolders ? nil : .held
        case .lost, .releasing, .ended: nil
        }
    }
}
