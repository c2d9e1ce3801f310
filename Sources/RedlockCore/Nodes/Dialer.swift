/// One try to open a connection and identify its server.
struct Dial: Sendable {
    let id: ConnectionID
    let startedAt: Instant
    /// The first error in answer to the handshake. It may explain why the rest is never answered.
    var error: String?
}

/// The dials to one node that are under way. Commands, confirmations and subscriptions all connect this way.
///
/// A dial that hangs has two possible causes, and the client cannot tell them apart. If the server is slow, giving up wastes its work, and a
/// fleet that repeats its TLS handshakes keeps it down. If the server has been replaced, only a fresh dial finds the successor. The rule:
/// *a dial that exceeds the connect timeout is late, but stays open, the oldest for 30 s. A fresh dial may then begin beside it, and the first to
/// reach a primary ends the others.*
///
/// For example, a server hangs from 0 s, and dials begin at 1 s, 3 s and 5 s. If it resumes at 6 s, the dial from 1 s succeeds. If its
/// address moves at 6 s instead, the dial from 7 s does.
struct Dialer: Sendable {
    /// The most dials that are open at a time: the oldest, and the three latest. With only one beside a hung dial, a successor whose
    /// handshake exceeds the connect timeout would not be reached.
    static let capacity = 4

    private let node: Int
    private var lastID: ConnectionID
    /// Oldest first.
    private var open: [Dial] = []
    /// When the latest dial becomes late; nil if it is late already, or has ended.
    private(set) var lateAt: Instant?
    /// Whether the node's last response to a dial came late. If so, the next late dial is no sign of an outage.
    private(set) var isSlow = false
    private var backoff = ReconnectBackoff()
    private(set) var retryAt = Instant.distantPast

    init(node: Int, role: ConnectionID.Role) {
        self.node = node
        lastID = ConnectionID(number: 0, role: role)
    }

    /// When the oldest dial is given up.
    func expiry(_ policy: Policy) -> Instant {
        open.isEmpty ? .distantFuture : open[0].startedAt + policy.silenceTimeout
    }

    mutating func dial(_ batch: inout Batch) {
        if open.count == Self.capacity { batch.directives.append(.endDial(node: node, open.remove(at: 1).id)) }
        lastID = ConnectionID(number: lastID.number + 1, role: lastID.role)
        open.append(Dial(id: lastID, startedAt: batch.now))
        lateAt = batch.now + batch.policy.dialTimeout(of: node)
        batch.directives.append(.dial(node: node, lastID))
    }

    mutating func recordError(_ text: String, on id: ConnectionID) {
        guard let index = open.firstIndex(where: { $0.id == id }) else { return }
        open[index].error = open[index].error ?? text
    }

    /// Removes a dial that has been answered or refused; nil if it was given up before.
    mutating func take(_ id: ConnectionID, at context: borrowing Context) -> Dial? {
        guard let index = open.firstIndex(where: { $0.id == id }) else { return nil }
        isSlow = open[index].startedAt + context.policy.dialTimeout(of: node) < context.now
        return remove(at: index)
    }

    /// Returns the latest dial if it has become late by this instant. It stays open.
    mutating func markLate(at instant: Instant) -> Dial? {
        guard let lateAt, lateAt <= instant else { return nil }
        self.lateAt = nil
        return open.last
    }

    /// Call it at the ``expiry(_:)``.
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

    /// Sets ``retryAt`` after the failure of a dial. The pause counts from its start, so that a dial that has hung is repeated at once,
    /// and does not cost a holder its time to reclaim.
    mutating func backOff(from start: Instant, at context: inout Context) {
        let delay = min(backoff.nextDelay(random: context.random()), context.policy.probeInterval)
        retryAt = max(start + delay, context.now)
    }

    /// Sets ``retryAt`` after the end of a connection.
    mutating func backOff(afterConnectionSince start: Instant, at context: inout Context) {
        backoff.recordConnection(lasting: context.now - start)
        backOff(from: context.now, at: &context)
    }
}
