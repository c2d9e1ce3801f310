/// Keeps a short node timeout from costing a node its veto.
///
/// During a recovery, a late or stalled node has no veto (``GrantQuorum``). With a timeout of 50 ms, a healthy node that is 70 ms away would
/// never have one. The rule: *while any node is recovering, the node timeout is at least its default. A node that became late sooner, because
/// no recovery was known, must grant every attempt that begins before the default would have passed.* So a request does without a
/// connected node only if that node has left a command unanswered for 500 ms.
///
/// For example, a command from 0 ms stalls node 3 at 50 ms. At 60 ms the client learns that node 1 is recovering. An attempt that leaves
/// node 3 out cannot win before 500 ms. Node 3 answers at 70 ms, and has 500 ms to refuse the next attempt.
struct VetoTimeout: Sendable {
    /// When the last recovery of any node ends.
    var recoveryEnd = Instant.distantPast
    /// An attempt that begins before this instant, and depends on a recovering node, needs this node's grant.
    private(set) var mustGrantUntil = Instant.distantPast

    /// When a command is late that would be late at `deadline` without a recovery.
    func postponing(_ deadline: Instant, policy: Policy) -> Instant {
        min(deadline + policy.vetoAllowance, max(deadline, recoveryEnd))
    }

    mutating func recordTimeout(of command: PendingCommand, at context: borrowing Context) {
        let end = command.deadline + context.policy.vetoAllowance
        if context.now < end { mustGrantUntil = end }
    }
}
