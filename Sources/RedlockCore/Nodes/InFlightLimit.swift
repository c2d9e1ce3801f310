/// The maximum number of commands in flight to one node. Beyond this limit, new attempts and renewals wait in this
/// process.
///
/// An overloaded server answers so late that the callers have already timed out, so all its work is wasted. The rule:
/// *if a reply takes longer than ``Policy/overloadDelay``, lower the limit to half of the commands in flight, at most
/// once per round trip. While replies are on time, raise the limit by one per round trip.* A faster rise would bring
/// the overload back, as it would in TCP (Chiu and Jain, "Analysis of the increase and decrease algorithms", 1989).
///
/// Above its initial size, the limit grows only while replies arrive well within the node timeout.
struct InFlightLimit: Sendable {
    let limits: ClosedRange<Int>
    private(set) var size: Int
    /// An estimate of the network latency: the shortest response time under load on this connection.
    private var fastest = Nanoseconds.forever
    private var loweredAt = Instant.distantPast
    /// Counts the on-time replies while the limit recovers from an overload. When the count reaches `size`, the limit
    /// rises by one and the count restarts.
    private var timelyAnswers = 0

    init(_ limits: ClosedRange<Int> = Limits.inFlightLimit) {
        precondition(limits.lowerBound > 0, "the in-flight limit must be positive")
        self.limits = limits
        size = limits.lowerBound
    }

    /// Adjusts the limit to the response time of one command.
    ///
    /// - Parameter inFlight: The number of commands that were in flight, including this command.
    mutating func recordAnswer(sentAt: Instant, inFlight: Int, at context: borrowing Context) {
        let delay = context.now - sentAt
        if delay > context.policy.overloadDelay {
            guard sentAt >= loweredAt else { return }
            size = min(size, max(inFlight / 2, Limits.lowestInFlightLimit))
            loweredAt = context.now
        } else if size < limits.lowerBound {
            recover()
        } else if 2 * inFlight >= size {
            growIfPrompt(delay, timeout: context.policy.nodeTimeout)
        }
    }

    private mutating func recover() {
        timelyAnswers += 1
        guard timelyAnswers >= size else { return }
        timelyAnswers = 0
        size += 1
    }

    /// Raises the limit by one for a prompt reply. One round trip has `size` replies, so it can double the limit.
    ///
    /// A command's queueing budget is the timeout minus the network latency. A reply is prompt if its command used less
    /// than a quarter of the budget. Even if the limit then doubles, commands use only half of the budget.
    private mutating func growIfPrompt(_ delay: Nanoseconds, timeout: Nanoseconds) {
        fastest = min(fastest, delay)
        if delay - fastest < (timeout - fastest) / 4, size < limits.upperBound { size += 1 }
    }

    /// Halves the limit when commands start to time out, but not below its initial size.
    mutating func recordStall() { size = min(size, max(size / 2, limits.lowerBound)) }

    /// Undoes any growth above the initial limit, because the next connection may reach a different server. A lowered
    /// limit is kept, because overload can be the reason for a lost connection.
    mutating func reset() {
        size = min(size, limits.lowerBound)
        fastest = .forever
    }
}
