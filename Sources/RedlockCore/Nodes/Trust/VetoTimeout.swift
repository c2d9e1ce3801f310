/// Ensures that a healthy node has time to use its *veto*, even if the node timeout is short.
///
/// While a node recovers from a data loss, the other nodes have a veto: a single refusal fails any attempt that needs
/// the recovering node's grant (``GrantQuorum``). But a node that times out loses its veto. With a timeout of 50 ms, a
/// healthy node that is 70 ms away would never have one. The rule has two parts:
///
/// 1. *While any node is recovering, the node timeout is at least its default of 500 ms.*
/// 2. *A command may have timed out before the client knew of the recovery. New attempts then need a grant from that
///    command's node, until 500 ms after the command was sent.*
///
/// So a request skips a connected node only if that node has left a command unanswered for 500 ms.
///
/// For example, a command is sent to node 3 at 0 ms, and times out at 50 ms. At 60 ms the client learns that node 1 is
/// recovering. An attempt cannot win without node 3 before 500 ms. Node 3 answers at 70 ms, and then has 500 ms to
/// refuse the next attempt.
struct VetoTimeout: Sendable {
    /// The time at which all nodes have finished recovering from data loss.
    var recoveryEnd = Instant.distantPast
    /// Until this time, new attempts need this node's grant even though the node has timed out. This applies only to
    /// attempts whose majority depends on a node that recently lost data.
    private(set) var mustGrantUntil = Instant.distantPast

    /// Returns a command's deadline, extended up to the default node timeout while any node is recovering.
    func postponing(_ deadline: Instant, policy: Policy) -> Instant {
        min(deadline + policy.vetoAllowance, max(deadline, recoveryEnd))
    }

    mutating func recordTimeout(of command: PendingCommand, at context: borrowing Context) {
        let end = command.deadline + context.policy.vetoAllowance
        if context.now < end { mustGrantUntil = end }
    }
}
