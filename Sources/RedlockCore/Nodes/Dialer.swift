/// One attempt to open a connection and identify the server.
struct Dial: Sendable {
    let id: ConnectionID
    let startedAt: Instant
    /// The time from which this attempt counts as failed, although it stays open. Nil once that has been reported.
    var timeoutAt: Instant?
    /// The first error reply to the handshake. This error may explain why the rest of the handshake gets no reply.
    var error: String?
}

/// The dials (connection attempts) to one node that are in progress.
///
/// A dial that hangs has two possible causes, and the client cannot tell them apart:
///
/// - The server is slow. Then the client should wait, because repeated TLS handshakes keep the server overloaded.
/// - The server has been replaced. Then only a new dial finds the new server.
///
/// The rule: *when a dial exceeds the connect timeout, keep it open and allow a new dial in parallel. The first dial
/// that reaches a primary cancels the others.* A dial that has exceeded the timeout is called *late*. The oldest dial
/// stays open for up to 30 s.
///
/// A dial *times out*, and is reported as a failure, after ``Policy/dialTimeout(of:)``. On Redis, that is when it
/// becomes late. SQL and etcd get 10 s, but new dials begin as early as on Redis, because a holder must reach a
/// successor, or another member, in time. A process that has never connected holds nothing, so its first dial stays
/// alone until it times out. Otherwise many new processes would multiply the sessions of a server with slow logins.
///
/// For example, a server hangs from 0 s, and dials begin every 2 s: at 1 s, 3 s, 5 s and so on. If the server resumes
/// at 6 s, the dial from 1 s succeeds. If the server is replaced at 6 s instead, the dial from 7 s succeeds.
struct Dialer: Sendable {
    /// The maximum number of open dials (connection attempts). At this limit, a new dial cancels the second oldest.
    /// That dial has been open for several connect timeouts by then, which leaves time even for a slow handshake.
    static let capacity = 4

    private let node: Int
    private var lastID: ConnectionID
    /// The connection attempts in progress, oldest first.
    private var open: [Dial] = []
    /// The time at which the newest connection attempt exceeds the connect timeout. Nil once that attempt has finished
    /// or has been marked as late.
    private(set) var lateAt: Instant?
    /// Whether the last connection attempt finished only after it had timed out. If so, the node is known to be slow,
    /// and the next attempt that times out is not treated as an outage.
    private(set) var isSlow = false
    private var backoff = ReconnectBackoff()
    private(set) var retryAt = Instant.distantPast

    init(node: Int, role: ConnectionID.Role) {
        self.node = node
        lastID = ConnectionID(number: 0, role: role)
    }

    /// The next time at which an open connection attempt times out; nil if all have timed out already.
    var timeoutAt: Instant? { open.first { $0.timeoutAt != nil }?.timeoutAt }

    /// The start of the newest open connection attempt, or the distant past if none is open.
    var latestStart: Instant { open.last?.startedAt ?? .distantPast }

    /// Whether a connection attempt that began before `dial` is still open, and has not timed out.
    func hasPending(before dial: Dial) -> Bool {
        open.contains { $0.startedAt < dial.startedAt && $0.timeoutAt != nil }
    }

    /// Returns the time at which the oldest connection attempt must be cancelled, or the distant future if none is
    /// open.
    func expiry(_ policy: Policy) -> Instant {
        open.isEmpty ? .distantFuture : open[0].startedAt + policy.silenceTimeout
    }

    mutating func dial(_ batch: inout Batch) {
        if open.count == Self.capacity { batch.directives.append(.endDial(node: node, open.remove(at: 1).id)) }
        lastID = ConnectionID(number: lastID.number + 1, role: lastID.role)
        open.append(Dial(id: lastID, startedAt: batch.now, timeoutAt: batch.now + batch.policy.dialTimeout(of: node)))
        lateAt = batch.now + batch.policy.connectTimeout
        batch.directives.append(.dial(node: node, lastID))
    }

    mutating func recordError(_ text: String, on id: ConnectionID) {
        guard let index = open.firstIndex(where: { $0.id == id }) else { return }
        open[index].error = open[index].error ?? text
    }

    /// Removes and returns a connection attempt that has succeeded or failed. Returns nil if it was already cancelled.
    mutating func take(_ id: ConnectionID, at context: borrowing Context) -> Dial? {
        guard let index = open.firstIndex(where: { $0.id == id }) else { return nil }
        isSlow = open[index].startedAt + context.policy.dialTimeout(of: node) < context.now
        return remove(at: index)
    }

    /// Allows a new connection attempt if the newest one has exceeded the connect timeout at `instant`.
    mutating func markLate(at instant: Instant) {
        if let lateAt, lateAt <= instant { self.lateAt = nil }
    }

    /// Returns a connection attempt that has timed out at `instant`. The attempt stays open, but is returned only once.
    mutating func markTimedOut(at instant: Instant) -> Dial? {
        guard let index = open.firstIndex(where: { $0.timeoutAt ?? .distantFuture <= instant }) else { return nil }
        open[index].timeoutAt = nil
        return open[index]
    }

    /// Cancels the oldest connection attempt. Call this when ``expiry(_:)`` is reached.
    mutating func endOldest(_ batch: inout Batch) {
        isSlow = false
        batch.directives.append(.endDial(node: node, remove(at: 0).id))
    }

    mutating func endAll(_ batch: inout Batch) {
        while !open.isEmpty { batch.directives.append(.endDial(node: node, remove(at: 0).id)) }
    }

    private mutating func remove(at index: Int) -> Dial {
        if open[index].id == lastID { lateAt = nil }
        return open.remove(at: index)
    }

    /// Sets ``retryAt`` after a failed connection attempt. The backoff counts from the attempt's start, so an attempt
    /// that hung is retried at once. This lets holders reclaim their keys quickly after a failover.
    mutating func backOff(from start: Instant, at context: inout Context) {
        let delay = min(backoff.nextDelay(random: context.random()), context.policy.probeInterval)
        retryAt = max(start + delay, context.now)
    }

    /// Sets ``retryAt`` after an open connection has closed.
    mutating func backOff(afterConnectionSince start: Instant, at context: inout Context) {
        backoff.recordConnection(lasting: context.now - start)
        backOff(from: context.now, at: &context)
    }
}
