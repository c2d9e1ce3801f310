/// An administrative request: commands that are sent to all nodes, and are not part of any lock session. Examples are
/// reading a lock's holder, changing a key by its owner ID, and reading or writing a ``VersionedValue``.
package struct AdminRequest: Sendable {
    package let commands: [Command]
    /// Whether the request completes as soon as a quorum has carried out all commands, so that a slow minority causes
    /// no delay.
    package var endsAtQuorum = false
    /// Whether the request completes two node timeouts after a quorum has succeeded, even if a first connection is
    /// still pending. A healthy node needs no longer to connect and answer, and a silent one must not delay a job.
    package var limitsWaitForMinority = false
    /// Whether the request ignores ``Policy/lateReplyTimeout`` while it waits for a quorum. The deadline ``latestEnd``
    /// still applies.
    package var waitsForLateReplies = false
    /// The deadline of the request. At this instant, the request completes with the answers received so far.
    package var latestEnd = Instant.distantFuture
    /// The nodes to ask; nil for all.
    package var nodes: NodeSet?

    package static func send(_ commands: [Command]) -> AdminRequest { AdminRequest(commands: commands) }

    /// Returns a request that reads each key's holders, expiry, fencing counter and waiters.
    package static func read(_ keys: [[UInt8]]) -> AdminRequest { .send(keys.map { Command(asking: .key, key: $0) }) }

    package static let trialWrite = AdminRequest.send([.trialWrite])

    /// Returns a request that deletes the key on every node where the key has this owner ID.
    package static func release(key: [UInt8], ownerID: OwnerID) -> AdminRequest {
        var command = Command(.verb(.release()), key: key, ownerID: ownerID)
        command.isForeign = true
        return .send([command])
    }

    /// One node's answers to the commands of an admin request.
    package struct Answers: Sendable {
        package fileprivate(set) var all: [Answer] = []
        /// The reason why some answers are missing; nil if all were received.
        package fileprivate(set) var failure: Vote.Failure?
        /// The instant at which the last answer was received.
        package fileprivate(set) var at: Instant
        /// The number of commands that are still pending: neither answered nor failed.
        fileprivate var missing: Int

        /// Whether the node has answered all commands, and none with an error.
        package var isSuccess: Bool { missing == 0 && failure == nil && all.allSatisfy { $0.errorKind == nil } }
    }
}

/// The pending admin requests. There are only a few at a time.
///
/// By default, a request waits up to ``Policy/lateReplyTimeout`` for slow nodes. Once a quorum has succeeded, the
/// remaining wait is capped at ``Policy/nodeTimeout``.
struct AdminRequests: Sendable {
    private struct Open {
        let id: AdminRequestID
        let endsAtQuorum: Bool
        let limitsWaitForMinority: Bool
        let lateReplyTimeout: Nanoseconds
        var latestEnd: Instant
        var nodes: [AdminRequest.Answers]
        var late = NodeSet()
        var lateReplyDeadline = Instant.distantFuture

        var unanswered: NodeSet { NodeSet(first: nodes.count).filter { nodes[$0].missing > 0 } }
        var succeeded: NodeSet { NodeSet(first: nodes.count).filter { nodes[$0].isSuccess } }
        var deadline: Instant { unanswered.subtracting(late).isEmpty ? min(lateReplyDeadline, latestEnd) : latestEnd }

        mutating func record(_ vote: Vote, answer: Answer?, from node: Int, at context: borrowing Context) {
            let timeout = context.policy.nodeTimeout
            nodes[node].at = context.now
            guard !vote.isLate else {
                late.insert(node)
                lateReplyDeadline = min(lateReplyDeadline, context.now + (lateReplyTimeout - timeout))
                return
            }
            nodes[node].missing -= 1
            if let answer {
                nodes[node].all.append(answer)
            } else if case .failed(let failure) = vote {
                nodes[node].failure = failure
            }
            if context.policy.quorum.isMet(by: succeeded) {
                lateReplyDeadline = min(lateReplyDeadline, context.now + timeout)
                if limitsWaitForMinority { latestEnd = min(latestEnd, context.now + timeout * 2) }
            }
        }
    }

    private var open: [Open] = []

    var deadline: Instant { open.reduce(.distantFuture) { min($0, $1.deadline) } }

    mutating func begin(_ adminRequest: AdminRequest, id: AdminRequestID, effects: inout Effects) {
        precondition(!open.contains { $0.id == id }, "duplicate admin request ID")
        precondition(!adminRequest.commands.isEmpty, "the admin request has no commands")
        let unanswered = AdminRequest.Answers(at: effects.now, missing: adminRequest.commands.count)
        let nodes = Array(repeating: unanswered, count: effects.nodes.all.count)
        let lateReplyTimeout = adminRequest.waitsForLateReplies ? Limits.longestTTL : effects.policy.lateReplyTimeout
        open.append(
            Open(
                id: id, endsAtQuorum: adminRequest.endsAtQuorum,
                limitsWaitForMinority: adminRequest.limitsWaitForMinority, lateReplyTimeout: lateReplyTimeout,
                latestEnd: adminRequest.latestEnd, nodes: nodes))
        var failures: [NodeFailure] = []
        for command in adminRequest.commands {
            let sent = effects.nodes.broadcast(
                command, to: adminRequest.nodes ?? effects.nodes.all, purpose: .adminRequest(id), into: &effects.batch)
            let unasked = effects.nodes.all.subtracting(sent.asked).filter { node in
                !sent.failed.contains { $0.node == node }
            }
            failures += sent.failed + unasked.map { ($0, .unreachable("not connected")) }
        }
        for (node, failure) in failures {
            record(.failed(failure), answer: nil, from: node, id: id, into: &effects.batch)
        }
    }

    /// Records a node's answer or failure. Once the admin request is complete, passes all answers to the caller.
    mutating func record(_ vote: Vote, answer: Answer?, from node: Int, id: AdminRequestID, into batch: inout Batch) {
        guard let index = open.firstIndex(where: { $0.id == id }) else { return }
        open[index].record(vote, answer: answer, from: node, at: batch.context)
        let hasQuorum = batch.policy.quorum.isMet(by: open[index].succeeded)
        if open[index].unanswered.isEmpty || (open[index].endsAtQuorum && hasQuorum) { finish(index, into: &batch) }
    }

    mutating func handleTimer(_ batch: inout Batch) {
        while let index = open.firstIndex(where: { $0.deadline <= batch.now }) { finish(index, into: &batch) }
    }

    private mutating func finish(_ index: Int, into batch: inout Batch) {
        var request = open.remove(at: index)
        for node in request.unanswered.intersection(request.late) { request.nodes[node].failure = .timedOut }
        batch.answer(.adminAnswered(request.id, request.nodes))
    }

    static func answersAfterShutdown(nodes: Int, at now: Instant) -> [AdminRequest.Answers] {
        Array(repeating: AdminRequest.Answers(failure: .unreachable("shut down"), at: now, missing: 0), count: nodes)
    }
}
