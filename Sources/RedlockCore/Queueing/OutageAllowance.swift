/// The time for which a request waits for the nodes, and not for another holder.
///
/// A stall, a reconnect or a quarantine ends by itself, and soon. To fail every request meanwhile would turn a pause into an outage. The rule:
/// *while no attempt can win for one of these reasons, the request's wait stands still, for the ``Policy/quorumWait`` and one quarantine
/// in all.* Each request has that time for itself, so one that comes just before the nodes are back does not fail. Requests would pile up
/// in a long outage, so they wait for a node only during its ``Policy/outageWindow``.
struct OutageAllowance: Sendable {
    /// When the last one has ended, or is expected to.
    private(set) var end = Instant.distantPast
    /// By how much the request's deadline has been moved.
    private var total = Nanoseconds.zero

    var hasOccurred: Bool { end != .distantPast }

    /// Until when the wait can stand still, if the deadline may move by this much in all.
    func limit(for request: borrowing AcquireRequest, allowance: Nanoseconds, at context: borrowing Context) -> Instant
    {
        max(end, context.now) + (allowance - spent(by: request, at: context))
    }

    /// Attempts that ran past the deadline count too. Otherwise a slow server would revive a request again and again. Before the first
    /// interruption, only one node timeout can have been spent on the nodes. The rest is a pause of this process.
    private func spent(by request: borrowing AcquireRequest, at context: borrowing Context) -> Nanoseconds {
        let overrun = max(context.now - request.deadline, .zero)
        return hasOccurred ? total + overrun : min(overrun, context.policy.nodeTimeout)
    }

    /// Takes a new estimate of the end, and moves the request's deadline by the difference: backwards if the nodes are back early.
    mutating func update(_ request: inout AcquireRequest, until estimate: Instant, at context: borrowing Context) {
        let now = context.now
        let change = estimate - max(end, now)
        guard change != .zero else { return }
        total = spent(by: request, at: context) + change
        end = estimate
        if request.deadline < .distantFuture { request.deadline = max(request.deadline, now) + change }
    }
}
