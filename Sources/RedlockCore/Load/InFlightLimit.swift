/// How many commands may wait for one node before new attempts and renewals wait in this process.
///
/// A command's node timeout runs while the command is queued behind others at the node. So the in-flight limit grows only while
/// that queue takes a small part of the timeout, and it shrinks when a command times out.
struct InFlightLimit: Sendable {
    private let limits: ClosedRange<Int>
    private(set) var size: Int
    /// The fastest answer under load on this connection. This much time is distance, and not queueing.
    private var fastest = Nanoseconds.forever

    init(_ limits: ClosedRange<Int> = Limits.inFlightLimit) {
        precondition(limits.lowerBound > 0, "an in-flight limit has room for a command")
        self.limits = limits
        size = limits.lowerBound
    }

    /// Whether an answer says something about the size, if this many commands wait. An in-flight limit that is not used must not grow.
    func isUsed(by commands: Int) -> Bool { 2 * commands >= size }

    /// Grows by one command for a prompt answer, which doubles the size in a round trip.
    ///
    /// An answer is prompt if queueing took less than a quarter of the time that the distance leaves. After the last
    /// doubling, queueing takes half of it.
    mutating func recordAnswer(after delay: Nanoseconds, timeout: Nanoseconds) {
        fastest = min(fastest, delay)
        if delay - fastest < (timeout - fastest) / 4, size < limits.upperBound { size += 1 }
    }

    mutating func recordStall() { size = max(size / 2, limits.lowerBound) }

    /// Starts again, because the next connection may lead to another server.
    mutating func reset() { self = InFlightLimit(limits) }
}

extension NodeSession {
    /// Whether its votes count, at least those on renewals: now, or after the first handshake or the stall that is under way.
    var mayVoteSoon: Bool { dialer.failure == nil && trust.alias == nil }

    /// The vote of a command that was never sent, because too few nodes had capacity.
    var failureWithoutCapacity: Vote.Failure { dialer.failure ?? (isStalled ? .stalled : .overloaded) }
}
