/// Ensures that a healthy node has time to use its *veto*, even if the node timeout is short.
///
/// While a node recovers from a data loss, the other nodes have a veto: a single refusal fails any attempt that needs
/// the recovering node's grant (``GrantQuorum``). But a node that times out loses its veto. With a timeout of 50 ms, a
/// healthy node that is 70 ms away would never have one. The rule has two parts:
///
/// 1. *While any node is recovering, the node timeout is at least its default of 500 ms.*
/// 2. *If a node timed out before the client knew of the recovery, that node keeps its veto. New attempts need its
///    grant until the unanswered command is 500 ms old.*
///
/// For example, a command is sent to node 3 at 0 ms, and times out at 50 ms. At 60 ms the client learns that node 1 is
/// recovering. Until 500 ms, an attempt that needs node 1's grant also needs node 3's.
struct VetoTimeout: Sendable {
    /// The time at which all nodes have finished recovering from data loss.
    var recoveryEnd = Instant.distantPast
    /// Until this time, an attempt that needs a recovering node's grant also needs this node's grant, although this
    /// node has timed out.
    private(set) var mustGrantUntil = Instant.distantPast

    /// Returns a command's deadline. While any node is recovering, a short node timeout is raised to the default.
    func postponing(_ deadline: Instant, policy: Policy) -> Instant {
        min(deadline + policy.vetoAllowance, max(deadline, recoveryEnd))
    }

    mutating func recordTimeout(of command: PendingCommand, at context: borrowing Context) {
        let end = command.deadline + context.policy.vetoAllowance
        if context.now < end { mustGrantUntil = end }
    }
}
