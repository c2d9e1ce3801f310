// A leader steps down when a request with a higher priority waits. Its lease is extended until it has ended its work.

/// What a leader has learned of requests with a higher priority.
struct Challenge: Sendable {
    /// The nodes that have had one in their line since this instant.
    var nodes = NodeSet()
    var since: Instant
    var isAnswered = false
}

extension Requests {
    /// Asks a node for its line, if it has announced a request that outranks the front. The message alone proves nothing,
    /// because all databases of a server share their channels.
    func checkChallenge(to front: Int, by rank: Rank, on node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard isOutranked(front, by: rank) else { return }
        let question = Command(asking: .key, key: locks[front].request.key)
        nodes.broadcast(question, to: NodeSet(node), purpose: .challenge(locks.lock(in: front)), &batch)
    }

    /// Counts the line of a node. It takes a quorum at about one time, because only then can that request get the lock.
    mutating func countChallenge(_ answer: Answer?, of node: Int, _ lock: LockID, _ batch: inout Batch) {
        guard let place = locks.place(of: lock), case .key(let report) = answer, let first = report.line.first,
            isOutranked(place, by: first.rank)
        else { return }
        var challenge = locks[place].readAttempt(\.remarks.challenge).flatMap { $0 } ?? Challenge(since: batch.now)
        if batch.now - challenge.since > policy.parameters.fallbackDelay / 2 { challenge = Challenge(since: batch.now) }
        challenge.nodes.insert(node)
        challenge.isAnswered = policy.quorum.isMet(by: challenge.nodes)
        locks[place].changeAttempt { $0.remarks.challenge = challenge }
        if challenge.isAnswered { batch.answer(.stepsDown(lock)) }
    }

    private func isOutranked(_ place: Int, by rank: Rank) -> Bool {
        locks[place].isHeld && locks[place].request.stepsDown && rank.priority > locks[place].request.priority
            && locks[place].readAttempt(\.remarks.challenge?.isAnswered) != true
    }
}
