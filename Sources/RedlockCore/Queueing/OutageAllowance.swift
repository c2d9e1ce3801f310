/// The extra time that a request may wait for unavailable nodes, in addition to its wait for another holder.
///
/// Many disruptions soon end by themselves: a node hangs briefly, reconnects, or is in quarantine. Failing every
/// request meanwhile would turn a short disruption into an outage of the application. The rule: *while such a
/// disruption blocks all attempts, the request's deadline is extended. The total extension is at most
/// ``Policy/quorumWait``, plus 3 s of a quarantine.*
///
/// A service would pile up its requests in a whole quarantine. But a job would rather be late than fail, and so would a
/// program that is the first to use a new or restarted server. So a job gets the whole quarantine. So does one request
/// at a time, if its client has had no grant and the quarantine began after the client's start.
///
/// Each request has its own allowance, so a request that arrives just before the nodes are back does not fail.
///
/// Requests stop waiting for a node once it has been down for ``Policy/outageWindow``. Otherwise they would pile up
/// during a long outage.
struct OutageAllowance: Sendable {
    /// How much earlier a quarantine may have begun, and still count as after the client's start. Of two programs that
    /// start together, as under cron, one is always a little later.
    static let simultaneousStart = Nanoseconds.milliseconds(500)

    /// The actual or expected end of the latest outage.
    private(set) var end = Instant.distantPast
    /// The total time by which the request's deadline has been extended.
    private var total = Nanoseconds.zero
    /// Whether this is the one request of a starting client that may wait for a whole quarantine.
    var isFirstRequest = false

    private var hasOccurred: Bool { end != .distantPast }

    /// Returns the time at which the request must stop waiting for unavailable nodes. `allowance` is the maximum total
    /// extension of the request's deadline.
    func limit(for request: borrowing AcquireRequest, allowance: Nanoseconds, at context: borrowing Context) -> Instant
    {
        max(end, context.now) + (allowance - spent(by: request, at: context))
    }

    /// Returns how much of the request's extra waiting time for outages is used up.
    ///
    /// Any time past the request's deadline counts as used. Otherwise a slow server could keep the request waiting
    /// forever.
    ///
    /// If the request has seen no outage yet, at most one node timeout counts as used. Any longer delay came from a
    /// pause of this process, not from the nodes.
    private func spent(by request: borrowing AcquireRequest, at context: borrowing Context) -> Nanoseconds {
        let overrun = max(context.now - request.deadline, .zero)
        return hasOccurred ? total + overrun : min(overrun, context.policy.nodeTimeout)
    }

    /// Records a new estimate of the outage's end, and moves the request's deadline by the difference. The deadline
    /// moves earlier if the nodes recover sooner than expected.
    mutating func update(_ request: inout AcquireRequest, until estimate: Instant, at context: borrowing Context) {
        let now = context.now
        let change = estimate - max(end, now)
        guard change != .zero else { return }
        total = spent(by: request, at: context) + change
        end = estimate
        if request.deadline < .distantFuture { request.deadline = max(request.deadline, now) + change }
    }
}
