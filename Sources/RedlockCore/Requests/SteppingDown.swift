// A leader steps down when a request with a higher priority waits. Its lease is extended until it has ended its work.

/// What a leader has learned of requests with a higher priority.
struct Challenge: Sendable {
    /// The nodes that have had one in their line since this instant.
    var nodes = NodeSet()
    var since: Instant
    var isAnswered = false
}

extension Requests {
    /// Asks nodes for their lines, if the front is a leader. A message alone proves nothing, because all databases of a server
    /// share their channels.
    ///
    /// - Parameter rank: The request that a node has announced; nil if the leader may have missed that message.
    func checkChallenge(to front: Int, by rank: Rank?, on targets: NodeSet, _ nodes: inout Nodes, _ batch: inout Batch)
    {
        guard isOutranked(front, byPriority: rank?.priority ?? .max), policy.parameters.hasLines else { return }
        let question = Command(asking: .key, key: locks[front].request.key)
        nodes.broadcast(question, to: targets, purpose: .challenge(locks.lock(in: front)), &batch)
    }

    /// Records that a node has a waiter with a higher priority. The leader steps down if a quorum reports one within half of
    /// the fallback delay, because only then can the waiter get the lock.
    mutating func countChallenge(_ answer: Answer?, of node: Int, _ lock: LockID, _ batch: inout Batch) {
        guard let place = locks.place(of: lock), case .key(let report) = answer,
            let first = report.line.first(where: { !hasHadItsChances($0.rank) }),
            isOutranked(place, byPriority: first.rank.priority)
        else { return }
        // To step down does not free a node that has another client's key.
        let isOurs = report.value?.owner?.token == locks[place].readAttempt(\.token)
        guard isOurs || report.value == nil || report.value == .reserved else { return }
        var challenge = locks[place].readAttempt(\.remarks.challenge).flatMap { $0 } ?? Challenge(since: batch.now)
        if batch.now - challenge.since > policy.parameters.fallbackDelay / 2 { challenge = Challenge(since: batch.now) }
        challenge.nodes.insert(node)
        challenge.isAnswered = policy.quorum.isMet(by: challenge.nodes)
        locks[place].changeAttempt { $0.remarks.challenge = challenge }
        guard challenge.isAnswered else { return }
        steppedDownFor = steppedDownFor.suffix(Limits.rememberedStepDowns - 1) + [first.rank]
        batch.answer(.stepsDown(lock))
    }

    /// A request that still waits after leaders have stepped down for it cannot win, for a reason that no node shows.
    private func hasHadItsChances(_ rank: Rank) -> Bool {
        steppedDownFor.count { $0 == rank } >= Limits.stepDownsPerRequest
    }

    private func isOutranked(_ place: Int, byPriority priority: UInt8) -> Bool {
        locks[place].isHeld && locks[place].request.stepsDown && priority > locks[place].request.priority
            && locks[place].readAttempt(\.remarks.challenge?.isAnswered) != true
    }
}
