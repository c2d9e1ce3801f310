// A job that runs once. It is the plain lock on the name of the run, with one difference.
//
// The rule: *if the work has succeeded, the release replaces the lock by a completion record, which refuses every later request for
// good.* ``KeepingRelease`` stores the record, and ``PermanentRefusals`` reads it. Work that was asked to stop does not count as done,
// even if it reports success.

extension WorkEnd {
    var isDone: Bool { self == .succeeded }
}

extension LockMachine {
    /// Gives the completion record that has refused an attempt to the nodes that were asked, because some may have lost it or be new.
    /// That also releases the attempt. Returns false if there is no record, or too few nodes have confirmed it.
    func spreadCompletionRecord(after refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch) -> Bool {
        guard refusal.reason == .alreadyDone, attempt.refusals.permanent.areConfirmed(batch.policy.quorum) else {
            return false
        }
        let record = KeptKey.completionRecord(milliseconds: attempt.refusals.permanent.doneFor.millisecondsRoundedUp)
        nodes.broadcast(command(.release(keeping: record)), to: attempt.asked, purpose: .none, &batch)
        leaveQueues(on: attempt.asked, &nodes, &batch)
        return true
    }
}
