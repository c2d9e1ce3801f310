/// What this client knows about a node's memory: which server it is, and until when it may have lost locks.
///
/// The rule is that of the Redis documentation ("Distributed locks with Redis", the section on crash recovery): after a
/// crash, a node without durable storage stays out for longer than the longest ttl. For votes, a node in quarantine
/// counts as still down. Only evidence shortens the quarantine: what this client saw, or an uptime that is long enough.
/// docs/algorithm.md explains why that is enough, and what is trusted.
struct NodeMemory: Sendable {
    /// The server that answered last.
    private(set) var server: NodeFacts?
    /// A moment at which that server was running: the latest send time of a command that it answered.
    private var aliveAt = Instant(nanoseconds: Int64.min / 2)
    private var quarantine: Quarantine? { didSet { quarantineEnd = quarantine?.until } }
    /// The end of the quarantine, which may be over; nil if there is none. Every vote reads it, and a copy of the
    /// quarantine would cost more than counting the vote.
    private(set) var quarantineEnd: Instant?
    private var isReportedUnverified = false
    private var record: DurableRecord?
    /// The server hides its role, but has refused a write as a replica does. It counts only while `server` is nil.
    private var wasReplica = false

    /// A time in which this client saw that the server kept every write, or served nobody.
    private struct DurableRecord: Sendable {
        /// Grants before this instant are not covered.
        var since: Instant
        /// When this was last confirmed.
        var seenAt: Instant

        mutating func extend(to sign: Instant) { seenAt = max(seenAt, sign) }
    }

    /// Why the node casts no votes now; nil if it does.
    func quarantine(at now: Instant) -> Quarantine? {
        guard let quarantine, now < quarantine.until else { return nil }
        return quarantine
    }

    /// Forgets a quarantine that is over; true if there was one.
    mutating func endQuarantine(at now: Instant) -> Bool {
        guard let quarantine, quarantine.until <= now else { return false }
        self.quarantine = nil
        return true
    }

    /// Notes that the server answered what was sent at this moment.
    mutating func heard(fromAfter sentAt: Instant) {
        aliveAt = max(aliveAt, sentAt)
    }

    /// Begins a quarantine, or makes it longer; false if that changes nothing.
    mutating func extendQuarantine(_ new: Quarantine, at now: Instant) -> Bool {
        guard new.until > now else { return false }
        if let quarantine, quarantine.until >= new.until { return false }
        quarantine = new
        return true
    }

    enum News: Hashable, Sendable {
        case quarantined(Quarantine)
        /// A fact about the server is unknown. Reported once.
        case unverified(String)

        func report(on node: Int) -> Report {
            switch self {
            case .quarantined(let quarantine): .quarantined(node: node, quarantine)
            case .unverified(let reason): .unverified(node: node, reason)
            }
        }
    }

    /// Notes a connection that was dialled at this moment.
    mutating func met(_ greeting: Greeting, dialledAt: Instant, at moment: borrowing Moment) -> [News] {
        var news: [News] = []
        if server != nil, !moment.rules.remembersServers { forgetServer() }
        switch greeting {
        case .server(let facts):
            if case .unknown(let reason) = facts.durability { reportUnverified(reason, &news, moment.policy) }
            bar(restOfTakeover(facts, at: moment), at: moment.now, &news)
            bar(judge(facts, at: moment), at: moment.now, &news)
            take(facts, from: dialledAt, at: moment)
        case .unknown(let reason):
            reportUnverified(reason, &news, moment.policy)
            forgetServer()
            if moment.rules.barsUnknownServers { bar(quarantine(.unknown(reason), at: moment), at: moment.now, &news) }
        case .malformed(let reason):
            forgetServer()
            bar(quarantine(.malformed(reason), at: moment), at: moment.now, &news)
        case .unfit:
            break
        }
        return news
    }

    /// Notes a server that is not asked for locks. If it is a replica, it may be promoted, and is another server then.
    mutating func metUnfit(_ greeting: Greeting, dialledAt: Instant) {
        guard case .server(let facts) = greeting else { return }
        server = facts
        record = nil
        heard(fromAfter: dialledAt)
    }

    /// Notes what the server answered when it was asked again, at `sentAt`, what it is. `ending`: why the connection
    /// must end, if it must.
    mutating func looked(_ greeting: Greeting, sentAt: Instant, at moment: borrowing Moment) -> (
        news: [News], ending: String?
    ) {
        if let reason = greeting.unfitness {
            metUnfit(greeting, dialledAt: sentAt)
            return ([], reason)
        }
        if case .unknown(let reason) = greeting {
            // The connection is the same, so the server is too. But it is no longer known how the server keeps its
            // writes.
            var news: [News] = []
            reportUnverified(reason, &news, moment.policy)
            record = nil
            return (news, nil)
        }
        let known = server
        let news = met(greeting, dialledAt: sentAt, at: moment)
        guard case .server(let facts) = greeting, let known, facts.runID != known.runID else { return (news, nil) }
        return (news, "another server answers on this connection")
    }

    /// Notes that the server refused a write as a replica does.
    mutating func answeredAsReplica() {
        record = nil
        if server == nil { wasReplica = true }
        server?.isReplica = true
    }

    /// Notes that a dial at this moment found a server that serves nobody.
    mutating func servedNobody(dialledAt: Instant, at moment: borrowing Moment) {
        if isWatchedThroughout(at: moment) { record?.extend(to: dialledAt) }
    }
}

// MARK: - Decisions

extension NodeMemory {
    private mutating func reportUnverified(_ reason: String, _ news: inout [News], _ policy: Policy) {
        guard !isReportedUnverified, policy.parameters.quarantine > .zero else { return }
        isReportedUnverified = true
        news.append(.unverified(reason))
    }

    private mutating func bar(_ quarantine: Quarantine?, at now: Instant, _ news: inout [News]) {
        guard let quarantine, extendQuarantine(quarantine, at: now) else { return }
        news.append(.quarantined(quarantine))
    }

    private mutating func forgetServer() {
        server = nil
        record = nil
        wasReplica = false
    }

    private mutating func take(_ facts: NodeFacts, from sentAt: Instant, at moment: borrowing Moment) {
        if !facts.isDurable {
            record = nil
        } else if isWatchedThroughout(at: moment), !isReplacement(facts, at: moment) {
            record?.extend(to: sentAt)
        } else {
            record = DurableRecord(since: moment.now, seenAt: sentAt)
        }
        server = facts
        heard(fromAfter: sentAt)
    }

    /// Whether the record reaches up to now.
    private func isWatchedThroughout(at moment: borrowing Moment) -> Bool {
        guard let record else { return false }
        return moment.rules.isWatchedThroughout(gap: moment.now - record.seenAt)
    }

    /// Whether the server was promoted. Then it may have the data of another server, which did not know of all locks.
    private func isPromoted(_ facts: NodeFacts) -> Bool {
        guard let known = server else { return wasReplica || facts.wasPromoted }
        if known.isReplica { return !facts.isReplica }
        return known.runID == facts.runID ? facts.wasPromoted(since: known) : facts.wasPromoted
    }

    /// Whether this is another server, and not a restart of the known one: it was promoted, its data lacks what this
    /// client saw, or it says that it was running while the known one still answered. In the last case its clock may also
    /// have been set. Its disk does not have what the known server had.
    private func isReplacement(_ facts: NodeFacts, at moment: borrowing Moment) -> Bool {
        if isPromoted(facts), moment.rules.distrustsPromotion { return true }
        guard let known = server else { return false }
        if let now = facts.provenance, let before = known.provenance, moment.rules.comparesProvenance,
            !now.continues(before, isSameRun: known.runID == facts.runID)
        {
            return true
        }
        return known.runID != facts.runID && latestStart(facts.uptime, at: moment) < aliveAt
    }

    /// The quarantine of a new server that has the data of another one, whatever its uptime and its durability are.
    private func restOfTakeover(_ facts: NodeFacts, at moment: borrowing Moment) -> Quarantine? {
        guard server == nil, moment.rules.distrustsTakeover, let age = facts.provenance?.sinceTakeover else {
            return nil
        }
        let since = latestStart(age, at: moment)
        return Quarantine(.replaced, since: since, until: since + moment.parameters.quarantine)
    }

    /// The quarantine that a server needs when it answers at this address now; nil if it may vote.
    private func judge(_ facts: NodeFacts, at moment: borrowing Moment) -> Quarantine? {
        let started = latestStart(facts.uptime, at: moment)
        if isReplacement(facts, at: moment) { return quarantine(.replaced, started: started, at: moment) }
        if server?.runID == facts.runID { return nil }
        if facts.isDurable, server?.isDurable != false, moment.policy.believesDurability(of: facts) { return nil }
        // Only grants before the record began can be lost.
        let seen = facts.isDurable && isWatchedThroughout(at: moment) ? record?.since : nil
        let end = moment.rules.quarantineEnd(
            firstSeen: seen ?? moment.now, started: started, isReplacement: server != nil,
            length: moment.parameters.quarantine)
        return Quarantine(.started, since: started, until: end)
    }

    /// The quarantine of a server that may have replaced the known one just now.
    private func quarantine(
        _ reason: Quarantine.Reason, started: Instant? = nil, at moment: borrowing Moment
    ) -> Quarantine {
        let end = moment.rules.quarantineEnd(
            firstSeen: moment.now, started: started ?? moment.now, isReplacement: true,
            length: moment.parameters.quarantine)
        return Quarantine(reason, since: moment.now, until: end)
    }

    /// The latest moment at which the server can have started. Redis subtracts two clocks that count whole seconds, so
    /// the server may be 1 s younger than it says, and its clock may be fast. If that clock was set back since the
    /// start, the uptime is negative.
    private func latestStart(_ uptime: Nanoseconds, at moment: borrowing Moment) -> Instant {
        let age = max(min(uptime, Limits.longestUptime) - .seconds(1), .zero)
        return moment.now - max(age - moment.policy.drift(of: age), .zero)
    }
}

// MARK: - What a node is asked

extension NodeSession {
    /// Whether a command is sent to a node in quarantine.
    ///
    /// Acquires are not sent, because a lock must not rest on a node that may have lost another lock. Extensions are
    /// sent, and their grants do not count. They only make a key of ours last longer. If the key is still there, it
    /// guards the lease again after the quarantine. If it is gone, the holder has to know. Releases are sent and
    /// counted, because they delete nothing but our own keys.
    ///
    /// If the node lost a key of ours, it is given the key again, so that no other client gets it there. That does not
    /// count either. People may ask what a node has at any time.
    static func isSent(_ command: Command, in quarantine: Vote.Failure) -> Bool {
        if command.isRepair, case .quarantined(let quarantine, _) = quarantine,
            case .keyGone = quarantine.reason
        {
            return true
        }
        return command.isExtension || command.operation == .ask(.key)
    }

    /// The vote of a node in quarantine; nil if its vote counts.
    @inline(__always)
    func quarantineFailure(at now: Instant) -> Vote.Failure? {
        guard let end = memory.quarantineEnd, now < end else { return nil }
        return memory.quarantine(at: now).map { .quarantined($0, at: now) }
    }

    /// What an answer counts as. While a node is barred it grants nothing, whenever it was asked. Every node is
    /// believed if it says that a key is gone.
    ///
    /// An extension that was sent to a barred node and is answered after the quarantine does count: whatever the node
    /// lost has expired by then, and our key has been there since it was extended.
    ///
    /// Mutating, because Swift would otherwise copy the session.
    mutating func vote(_ answer: Answer, to operation: Command.Operation, at now: Instant) -> Vote {
        guard answer.fits(operation) else { return .failed(.protocolViolation("the answer to another command")) }
        let vote = answer.vote
        // The server confirms the release under its other name.
        if case .verb(.release) = operation { return twin.map { .failed(.sameServer(as: $0.first)) } ?? vote }
        guard let failure = barredFailure(at: now), vote.isOurs else { return vote }
        return .failed(failure)
    }
}

extension Quarantine {
    /// What a client decides when it meets a server for the first time, by the rules as they ship; nil if the server
    /// votes at once.
    package static func atFirstSight(
        of greeting: Greeting, dialledAt: Instant, at now: Instant, _ parameters: Parameters
    ) -> Quarantine? {
        var memory = NodeMemory()
        _ = memory.met(greeting, dialledAt: dialledAt, at: Moment(now: now, policy: Policy(parameters)))
        return memory.quarantine(at: now)
    }
}
