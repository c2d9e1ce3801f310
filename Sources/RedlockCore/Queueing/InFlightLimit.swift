/// How many commands may wait for one node before new attempts and renewals wait in this process.
///
/// A server that gets more commands than it can answer within the patience works only for callers who have given up. The rule: *after an
/// answer that took longer than ``Policy/overloadDelay``, the limit falls to half of what is in flight, once per round trip. Other answers
/// raise it again, by one in each round trip.* A faster rise would bring the overload back, as it would in TCP (Chiu and Jain, "Analysis of the
/// increase and decrease algorithms", 1989).
///
/// Above its initial size, the limit only adds throughput, and must not make the node late. There it grows only while queueing takes a small
/// part of the node timeout, and halves when the node stalls.
struct InFlightLimit: Sendable {
    let limits: ClosedRange<Int>
    private(set) var size: Int
    /// The fastest answer under load on this connection. This much time is distance, and not queueing.
    private var fastest = Nanoseconds.forever
    private var loweredAt = Instant.distantPast
    /// The answers that count towards the next rise of a lowered limit.
    private var timelyAnswers = 0

    init(_ limits: ClosedRange<Int> = Limits.inFlightLimit) {
        precondition(limits.lowerBound > 0, "the in-flight limit must be positive")
        self.limits = limits
        size = limits.lowerBound
    }

    /// - Parameter inFlight: How many commands were unanswered, including this one.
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

    /// Grows by one command for a prompt answer, which doubles the size in a round trip.
    ///
    /// An answer is prompt if queueing took less than a quarter of the time that the distance leaves. After the last
    /// doubling, queueing takes half of it.
    private mutating func growIfPrompt(_ delay: Nanoseconds, timeout: Nanoseconds) {
        fastest = min(fastest, delay)
        if delay - fastest < (timeout - fastest) / 4, size < limits.upperBound { size += 1 }
    }

    mutating func recordStall() { size = min(size, max(size / 2, limits.lowerBound)) }

    /// Gives up what the limit has gained, because the next connection may lead to another server. A lowered limit stays, because an
    /// overloaded server loses connections too.
    mutating func reset() {
        size = min(size, limits.lowerBound)
        fastest = .forever
    }
}
