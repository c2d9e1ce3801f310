/// The time for which a request waits for the nodes, and not for another holder.
///
/// A stall, a reconnect or a quarantine ends by itself, and soon. To fail every request meanwhile would turn a pause into an outage. The rule:
/// *while no attempt can win for one of these reasons, the request's wait stands still, for one stall or reconnect and one quarantine in all.*
/// An interruption that will take longer is an outage, and the wait runs on.
struct Interruption: Sendable {
    /// When the last one has ended, or is expected to.
    private(set) var end = Instant.distantPast
    /// By how much the request's deadline has been moved.
    private var total = Nanoseconds.zero

    var hasOccurred: Bool { end != .distantPast }

    /// Takes a new estimate of the end, and moves the request's deadline by the difference: backwards if the nodes are back early.
    mutating func update(_ request: inout AcquireRequest, until estimate: Instant, at context: borrowing Context) {
        let now = context.now
        let deadline = request.deadline
        let limit = context.policy.longestInterruption(for: request.workload)
        let credited = max(end, now)
        // Attempts that ran past the deadline count too. Otherwise a slow server would revive a request again and again.
        let spent = hasOccurred && deadline < now ? total + (now - deadline) : total
        let newEnd = spent + (estimate - credited) <= limit ? estimate : now
        guard newEnd != credited else { return }
        end = newEnd
        total = spent + (newEnd - credited)
        request.deadline = max(deadline, now) + (newEnd - credited)
    }
}

extension Policy {
    fileprivate func longestInterruption(for workload: Workload) -> Nanoseconds {
        // A slow server stalls again and again, so there must be time for a second stall even without a quarantine.
        stallWait + slowDialAllowance
            + (quarantines ? times.length(after: .lostData, for: workload) : patience)
    }
}
