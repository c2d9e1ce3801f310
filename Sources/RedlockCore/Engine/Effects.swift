/// The side effects that a session can have during one batch: sending commands to the nodes, answering its caller, and
/// reporting to observers.
struct Effects: ~Copyable {
    var nodes: Nodes
    var batch: Batch

    var now: Instant { batch.now }
    var policy: Policy { batch.policy }

    var context: Context {
        _read { yield batch.context }
        _modify { yield &batch.context }
    }

    /// Sends a command to the nodes in `targets`. See ``Nodes/broadcast(_:to:purpose:into:)`` for the result.
    @discardableResult
    mutating func send(_ command: Command, to targets: NodeSet, purpose: Purpose)
        -> (asked: NodeSet, failed: [NodeFailure])
    {
        nodes.broadcast(command, to: targets, purpose: purpose, into: &batch)
    }

    mutating func answer(_ answer: consuming CallerAnswer) { batch.answer(answer) }

    mutating func report(_ report: Report) { batch.report(report) }

    mutating func reportStep(_ step: @autoclosure () -> Report) { batch.reportStep(step()) }

    mutating func reportVotes(_ failures: [NodeFailure], of session: SessionID) {
        for (node, failure) in failures { reportStep(.vote(session, node: node, .failed(failure))) }
    }

    mutating func newOwnerID() -> OwnerID { OwnerID(using: &batch.context.generator) }
}
