/// What other processes say about a resource that a request here waits for, and how long to back off from them.
///
/// It exists while the resource's channels are subscribed to.
struct Watch: Sendable {
    private(set) var forecast: Forecast
    /// The node that announced the last release. A waiter that heard it asks this node first, and the others unless it
    /// refuses. So waiters that are woken together do not split the votes.
    var arbiter: Int?
    /// Nodes at which the channel is subscribed to, or is being subscribed to.
    var asked = NodeSet()
    /// Nodes that have confirmed the subscription.
    var confirmed = NodeSet()
    /// Subscriptions were confirmed after the last attempt began. Messages in between were not heard.
    var isUnchecked = false
    /// If several resources are wanted, those that kept the last attempt out, as bits by their position. Zero if that is not
    /// known.
    var takenNames: UInt32 = 0
    /// What is left of the back-off: how long the front waits when the resource becomes free.
    private(set) var backoff = Nanoseconds.zero
    /// The back-off after others have taken the resource; set while this process gives way.
    private var backoffAfterOthers: Nanoseconds?
    /// How often the drawn pauses are doubled. Grows with every attempt that came too late.
    private var collisions: Int64 = 0
    /// Attempts in a row that asked the arbiter first, since the last grant.
    private var arbiterAttempts = 0

    init(nodes: Int) {
        forecast = Forecast(nodes: nodes)
    }

    /// The arbiter, if messages over it can be heard.
    var arbiterHeard: Int? { arbiter.flatMap { confirmed.contains($0) ? $0 : nil } }

    /// From when on a quorum of nodes can be free, including the arbiter if it can be heard.
    func freeAt(_ quorum: Quorum) -> Instant {
        let freeAt = forecast.freeAt(quorum, heard: confirmed)
        guard let arbiter = arbiterHeard else { return freeAt }
        return max(freeAt, forecast.freeAt[arbiter])
    }

    /// When the front tries next, if it hears nothing more.
    func nextAttempt(_ quorum: Quorum) -> Instant { freeAt(quorum) + backoff }

    /// Changes what is known about the nodes.
    ///
    /// Time in which the resource was free counts against the back-off, as in a carrier-sense protocol: a waiter that
    /// was passed over is nearer to its turn the next time.
    mutating func updateForecast(at moment: borrowing Moment, _ change: (inout Forecast) -> Void) {
        let before = freeAt(moment.policy.quorum)
        change(&forecast)
        guard before <= moment.now, freeAt(moment.policy.quorum) > moment.now else { return }
        backoff = backoffAfterOthers.take() ?? max(.zero, backoff - (moment.now - before))
    }

    /// Follows up a message of a node.
    ///
    /// - Parameter ours: The rank of the front. If the node calls a later rank, the front is missing from its line.
    mutating func hear(_ message: Channel.Message, from node: Int, ours: Rank?, at moment: borrowing Moment) {
        switch message {
        case .released:
            arbiter = node
            updateForecast(at: moment) { $0.releasedEverywhere(at: moment.now) }
        case .free: updateForecast(at: moment) { $0.heardRelease(of: node, at: moment.now) }
        case .taken(let time): updateForecast(at: moment) { $0.taken(node, for: time, at: moment.now) }
        case .turn(let called, let time, let isEverywhere):
            hear(isEverywhere ? .released : .free, from: node, ours: ours, at: moment)
            guard let ours else { return }
            if called < ours { hear(.taken(time), from: node, ours: ours, at: moment) }
            if called == ours { backoff = .zero }
            // Other nodes call a request only if it may not hear the arbiter.
            if called == ours, arbiter != node { arbiter = nil }
        case .wanted: break
        }
    }

    /// Notes that the release of a refused attempt follows, on the nodes that have granted it or may still do so.
    mutating func expectOwnRelease(after votes: [Vote]) {
        forecast.echoing = confirmed.filter { votes[$0].isOurs || votes[$0] == .pending }
    }

    /// Draws the back-off for when the resource becomes free, after a refused attempt.
    mutating func backOff(afterCollision: Bool, window: Nanoseconds, at moment: inout Moment) {
        if afterCollision { collisions = min(collisions + 1, Limits.wakeDoublings) }
        backoffAfterOthers = nil
        backoff = moment.rules.wakeDelay(window * (1 << collisions), random: moment.random())
    }

    var mayAskArbiterFirst: Bool { arbiterAttempts < Limits.arbiterRefusals }

    mutating func countAttempt(asksArbiterFirst: Bool = false) {
        arbiterAttempts = asksArbiterFirst ? arbiterAttempts + 1 : 0
        isUnchecked = false
        takenNames = 0
    }

    mutating func easeBackOff() {
        arbiterAttempts = 0
        collisions = max(collisions - 1, 0)
    }

    /// Lets others go first: the back-off is longer than any of theirs, until they are heard to have taken the
    /// resource.
    mutating func giveWay(window: Nanoseconds, at moment: inout Moment) {
        takenNames = 0
        // The back-off counts from when the nodes are free. Hand-overs are not announced, so that may seem long ago.
        for node in forecast.freeAt.indices { forecast.taken(node, for: .zero, at: moment.now) }
        forecast.releasedEverywhere(at: moment.now)
        let pause = moment.rules.wakeDelay(window, random: moment.random())
        backoffAfterOthers = pause
        backoff = window * (1 << Limits.wakeDoublings) + pause
    }
}

/// When each node can grant a resource, as far as this process knows from answers to its own attempts and from messages
/// of other clients on the resource's channel.
struct Forecast: Sendable {
    /// From when on each node can be free; the distant future if nothing is known.
    private(set) var freeAt: [Instant]
    /// When a release on each node was last heard of.
    private var heardAt: [Instant]
    /// Nodes with a known release, and no later news.
    private var released = NodeSet()
    /// Nodes whose next release is that of our own refused attempt.
    var echoing = NodeSet()
    /// Nodes that failed when they were last asked.
    private var failed = NodeSet()

    init(nodes: Int) {
        freeAt = [Instant](repeating: .distantFuture, count: nodes)
        heardAt = [Instant](repeating: Instant(nanoseconds: .min / 2), count: nodes)
    }

    /// A key lives for whole milliseconds, and is gone after the last of them.
    private static let expiryMargin = Nanoseconds.milliseconds(2)

    /// Whether any node has said how long its key lives.
    var knowsAnything: Bool { freeAt.contains { $0 < .distantFuture } }

    /// Notes that the node's key is gone: the node said so, or we deleted it.
    mutating func released(_ node: Int, at now: Instant) {
        freeAt[node] = min(freeAt[node], now)
        heardAt[node] = now
        released.insert(node)
    }

    /// Notes that the node has published a release. Our own says nothing about the other nodes.
    mutating func heardRelease(of node: Int, at now: Instant) {
        released(node, at: now)
        if echoing.contains(node) { released.remove(node) }
        echoing.remove(node)
    }

    /// Notes that the holder has released the resource on all nodes.
    mutating func releasedEverywhere(at now: Instant) {
        for node in freeAt.indices { released(node, at: now) }
    }

    /// Notes that another client has set the node's key for this long.
    mutating func taken(_ node: Int, for time: Nanoseconds, at now: Instant) {
        freeAt[node] = now + time + Self.expiryMargin
        released.remove(node)
    }

    /// Notes a vote of a node that was asked at `askedAt`. A release that was heard of since then may be later than the
    /// vote, because they come over different connections.
    mutating func voted(_ vote: Vote, of node: Int, remaining: Nanoseconds?, askedAt: Instant, at now: Instant) {
        if case .failed = vote { failed.insert(node) } else { failed.remove(node) }
        switch vote {
        case .granted, .numberTooLow:
            freeAt[node] = now
        case .heldByAnother, .failed:
            echoing.remove(node)
            guard heardAt[node] <= askedAt else { return }
            freeAt[node] = remaining.map { now + $0 + Self.expiryMargin } ?? .distantFuture
        case .pending, .missing, .notAsked:
            return
        }
        released.remove(node)
    }

    /// From when on a quorum of nodes can be free.
    ///
    /// Nodes without a subscription cannot be heard. They count as free with the first node that was heard, because a
    /// release goes to all nodes at once. One that has failed does not, or each refused attempt would cause the next.
    func freeAt(_ quorum: Quorum, heard: NodeSet) -> Instant {
        var instants = freeAt
        if let first = released.map({ freeAt[$0] }).min() {
            for node in instants.indices where !heard.union(failed).contains(node) {
                instants[node] = min(instants[node], first)
            }
        }
        return quorum.freeAt(instants)
    }
}
