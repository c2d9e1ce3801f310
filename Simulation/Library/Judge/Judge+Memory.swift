import RedlockCore

// The conclusions that a client may draw from a node's reports: a second implementation of the rules in
// docs/algorithm.md, "Quarantine".

/// The reports that one client process got from one node, and until when it must not count the node's votes.
///
/// All instants are on the client's clock. If the rules leave a choice, the time is the shorter one, because a client
/// that bars a node for longer breaks no promise.
struct NodeBook: Sendable {
    /// The part of the client's configuration that the rules need.
    struct Rules: Sendable {
        let quarantine: Nanoseconds
        let longestTTL: Nanoseconds
        let driftPartsPerMillion: Int64
        let trustsDurableNodes: Bool
        let guardsClocks: Bool

        init(_ options: WorldOptions, client: Int) {
            quarantine = Nanoseconds(options.quarantineLength(of: client))
            longestTTL = Nanoseconds(options.longestTTL(of: client))
            driftPartsPerMillion = options.drift(of: client)
            trustsDurableNodes = options.trustsDurableNodes(client)
            guardsClocks = options.guardsClocks
        }

        /// The allowed drift: a share of the time, plus 2 ms.
        func drift(of time: Nanoseconds) -> Nanoseconds {
            time / 1_000 * driftPartsPerMillion / 1_000 + .milliseconds(2)
        }
    }

    /// The node's last report; nil if there was none, or if an invalid one came since.
    private(set) var known: NodeFacts?
    private var refusedAsUnknown = false
    private(set) var barredUntil = Instant(nanoseconds: Int64.min / 2)
    /// Whether the client asked the node for a lock since it was barred last. If so, the client counts the node's vote,
    /// whatever the rules say.
    var hasAsked = false
    /// The last time at which the known server executed a command, on the judge's clock.
    private var aliveAt = -Clock.never
    /// The time in which the client saw that every write was kept.
    private var record: (since: Instant, seenAt: Instant)?
    /// The run whose negative uptime was noticed.
    private var runSetBack: String?

    private static let durabilityGap = Nanoseconds.seconds(3)
    private static let longestUptime = Nanoseconds.seconds(30 * 86_400)

    mutating func executed(at time: Int64) { aliveAt = time }

    /// Rule 2: a write that is refused with `READONLY` shows a replica.
    mutating func refusedAsReplica() {
        record = nil
        if known == nil { refusedAsUnknown = true }
        known?.isReplica = true
    }

    /// (c): a dial that the machine refuses counts as a look.
    mutating func servedNobody(dialledAt: Instant, at now: Instant) {
        guard let kept = record, now - kept.seenAt <= Self.durabilityGap else { return }
        record!.seenAt = max(kept.seenAt, dialledAt)
    }

    /// Takes the answer to a greeting or a look.
    mutating func met(
        _ greeting: Greeting, isLook: Bool, askedAt: Instant, at now: Instant, trueTime: Int64, _ rules: Rules
    ) {
        switch greeting {
        case .server(let facts):
            let isReplacement = isReplacement(facts, trueTime, rules)
            if !facts.isReplica { bar(until: end(facts, at: now, isReplacement: isReplacement, rules)) }
            if facts.uptime < .zero, rules.guardsClocks, runSetBack != facts.runID {
                runSetBack = facts.runID
                bar(until: now + rules.longestTTL)
            }
            take(facts, askedAt: askedAt, at: now, isReplacement: isReplacement)
        case .unknown:
            record = nil
            // A look uses the same connection, so the server is the same.
            guard !isLook else { return }
            forget(at: now, rules)
        case .malformed: forget(at: now, rules)
        case .unfit: break
        }
    }

    /// Applies rules 4 and 5.
    private mutating func forget(at now: Instant, _ rules: Rules) {
        known = nil
        record = nil
        refusedAsUnknown = false
        bar(until: now + rules.quarantine)
    }

    private mutating func bar(until end: Instant?) {
        guard let end else { return }
        if end > barredUntil { hasAsked = false }
        barredUntil = max(barredUntil, end)
    }

    private func isDurable(_ facts: NodeFacts) -> Bool { facts.durability == .everyWrite && !facts.isReplica }

    private func isSeenThrough(at now: Instant) -> Bool {
        record.map { now - $0.seenAt <= Self.durabilityGap } ?? false
    }

    private mutating func take(_ facts: NodeFacts, askedAt: Instant, at now: Instant, isReplacement: Bool) {
        if !isDurable(facts) {
            record = nil
        } else if isSeenThrough(at: now), !isReplacement {
            record!.seenAt = max(record!.seenAt, askedAt)
        } else {
            record = (since: now, seenAt: askedAt)
        }
        known = facts
        refusedAsUnknown = false
    }

    /// Whether the server's data is not that of the server that the client knows: it was promoted, or it was already
    /// running while the known server still executed commands.
    private func isReplacement(_ facts: NodeFacts, _ trueTime: Int64, _ rules: Rules) -> Bool {
        let wasPromoted = !facts.isReplica && facts.lineage?.beforePromotion != nil
        guard let known else { return refusedAsUnknown || wasPromoted }
        if known.isReplica { return !facts.isReplica }
        if let before = known.provenance, let data = facts.provenance {
            let position = known.runID == facts.runID ? data.position : data.positionAtStart
            if data.name != before.name || position < before.position { return true }
        }
        guard known.runID != facts.runID else {
            return wasPromoted && known.lineage != nil && known.lineage != facts.lineage
        }
        return wasPromoted || trueTime - age(facts.uptime, rules).count < aliveAt
    }

    /// Until when a primary with this report is barred; nil if it votes.
    private func end(
        _ facts: NodeFacts, at now: Instant, isReplacement: Bool, _ rules: Rules
    ) -> Instant? {
        if isReplacement { return now + rules.quarantine }
        let isTrusted = rules.trustsDurableNodes && facts.provenance?.gap ?? .zero <= rules.quarantine
        guard let known else {
            let takeover = facts.provenance?.sinceTakeover.map { now - age($0, rules) + rules.quarantine }
            if isDurable(facts), isTrusted { return takeover }
            // (b)
            let start = now - age(facts.uptime, rules) + rules.quarantine
            return max(start, takeover ?? start)
        }
        // (a)
        if known.runID == facts.runID { return nil }
        if isDurable(facts) {
            if isDurable(known), isTrusted { return nil }
            // (c)
            if let record, isSeenThrough(at: now) { return record.since + rules.quarantine }
        }
        return now + rules.quarantine
    }

    /// The least age of the server: its uptime minus one second and the drift.
    private func age(_ uptime: Nanoseconds, _ rules: Rules) -> Nanoseconds {
        let told = max(min(uptime, Self.longestUptime) - .seconds(1), .zero)
        return max(told - rules.drift(of: told), .zero)
    }
}

extension Judge {
    mutating func recordMet(
        _ client: Int, _ node: Int, _ greeting: Greeting, askedAt: Int64, _ connection: UInt32
    ) {
        let link = linkIndex(client, node)
        if connection != 0 {
            links[link].connection = connection
            links[link].readyAt = now
            links[link].underWay = 0
            links[link].executed = 0
            links[link].replied = 0
        }
        links[link].book.met(
            greeting, isLook: connection == 0, askedAt: instant(askedAt, client), at: clientTime(client), trueTime: now,
            clients[client].rules)
        judgeEvidence(client, node)
    }

    /// Whether any client would count the node's vote. If a node lost keys a short while ago, clients that have met it
    /// since bar it, and each other client has to meet it first.
    func mayVote(_ node: Int, at moment: Int64) -> Bool {
        guard !nodes[node].isReplica else { return false }
        // If a clock was set back since the start, every client that meets the server bars it.
        let isSetBack = options.guardsClocks && nodes[node].uptime(at: moment) < 0
        guard isSetBack || options.toleratesAmnesia && moment - nodes[node].forgotAt < 3 * options.ttl else {
            return true
        }
        for client in clients.indices where !clients[client].isDown {
            let book = links[linkIndex(client, node)].book
            // The client does not ask a replica, and meets the server again after a promotion.
            guard let known = book.known, isRun(known.runID, of: node), !known.isReplica else { continue }
            let time = Instant(nanoseconds: clients[client].clock.reading(at: moment))
            if book.hasAsked || book.barredUntil <= time { return true }
        }
        return false
    }

    /// Whether this run id belongs to the process that runs now. A server that changes its run id in each answer
    /// appends something to it.
    func isRun(_ runID: String, of node: Int) -> Bool {
        runID == nodes[node].run || runID.utf8.starts(with: (nodes[node].run + "~").utf8)
    }

    /// Whether the rules bar the node for a client, or may bar it because of something that a history does not show.
    func mayBeBarred(_ node: Int, for client: Int) -> Bool {
        now < max(nodes[node].doubtfulUntil, clients[client].doubtsNodesUntil)
            || links[linkIndex(client, node)].book.barredUntil > clientTime(client)
    }
}
