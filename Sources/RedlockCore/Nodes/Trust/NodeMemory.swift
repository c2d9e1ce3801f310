/// Whether a node may have lost locks, and until when it therefore grants no new ones.
///
/// A server that restarts, or a replica that is promoted, may lack locks that their holders still rely on. The rule: *such a
/// server grants no new lock for the maximum TTL; the server itself records when that time ends; holders renew and reclaim their
/// locks meanwhile.* NFS recovers its locks this way (RFC 7530, section 9.6.2). It is enough, because every lease that the server
/// has forgotten is either reclaimed or over when the quarantine ends.
///
/// The ``NodeRecord`` lets all clients share one quarantine. No client's safety depends on its own write: it keeps the quarantine
/// that it has computed whether or not the node stores it.
struct NodeMemory: Sendable {
    /// What the server said last; nil before the first handshake.
    private(set) var seen: NodeFacts?
    /// The latest instant at which the node's address is known to have led to that server.
    var confirmedAt = Instant.distantPast
    /// When this client last noticed that the node may have lost data.
    private(set) var lossNoticedAt = Instant.distantPast
    /// The maximum TTL of the last record. It outlives the record, so that a restart does not lower it.
    private(set) var recordedTTL = Nanoseconds.zero
    /// The end of the quarantine by this client's own evidence. The record must not end earlier.
    private var ownEnd = Instant.distantPast
    /// Nil if the node has had no quarantine. It may be over.
    private(set) var quarantine: Quarantine?

    /// Whether this is the server that was seen last, and has lost nothing since. True if nothing shows a difference.
    func isUnchanged(_ facts: NodeFacts) -> Bool {
        guard let seen else { return false }
        if let now = facts.incarnation, let before = seen.incarnation, now != before { return false }
        guard let id = seen.ownRecord?.id, facts.clock != nil else {
            return true
        }
        return facts.ownRecord?.id == id
    }

    /// Takes the answer to a handshake or a probe. Returns what the node's record should be, if it is something else. A new record
    /// has no ID yet.
    mutating func observe(_ facts: NodeFacts, isHandshake: Bool, at context: borrowing Context) -> NodeRecord? {
        let isNew = !isUnchanged(facts) || (isHandshake && !canShowChange(facts))
        if isNew, seen != nil { lossNoticedAt = context.now }
        let before = exchange(&seen, with: facts)
        guard context.parameters.quarantines else { return nil }

        if let any = facts.record.flatMap({ NodeRecord($0) }) {
            recordedTTL = any.maximumTTL
        }
        let now = context.now
        let maximumTTL = max(context.parameters.maximumTTL, recordedTTL)
        let length = Rules.quarantineLength(
            maximumTTL: maximumTTL, partsPerMillion: context.parameters.driftPartsPerMillion)
        let record = facts.ownRecord
        let recordedEnd = record.map { now + ($0.grantsFrom - (facts.clock ?? .zero)) }
        if isNew { noteLoss(facts, after: before, recordedEnd: recordedEnd, length: length, at: context) }
        let end = updateQuarantine(facts, recordedEnd: recordedEnd, length: length, at: context)

        // The record must not end before this client's own evidence does, nor after a new quarantine would.
        let isEndRight = recordedEnd.map { ownEnd <= max($0, now) && $0 <= now + length } ?? false
        guard let clock = facts.clock, !isEndRight || record?.maximumTTL != maximumTTL else { return nil }
        var new = record ?? NodeRecord(incarnation: facts.incarnation, id: 0)
        (new.grantsFrom, new.maximumTTL) = (max(clock + (end - now), .zero), maximumTTL)
        return new
    }

    /// Lets the quarantine last until the latest end that anybody knows: this client, the record, or the quarantine so far.
    private mutating func updateQuarantine(
        _ facts: NodeFacts, recordedEnd: Instant?, length: Nanoseconds, at context: borrowing Context
    ) -> Instant {
        // No quarantine is longer than a new one, even if the node's clock was set back or the maximum TTL was lowered.
        let endOfNew = context.now + length
        ownEnd = min(ownEnd, endOfNew)
        let end = min(max(ownEnd, recordedEnd ?? ownEnd, quarantine?.until ?? ownEnd), endOfNew)
        if end > context.now { quarantine = Self.quarantine(of: facts, until: end, length: length, at: context) }
        return end
    }

    /// Whether another server would have looked different. A new connection may lead anywhere, so there that is required.
    private func canShowChange(_ facts: NodeFacts) -> Bool {
        (facts.incarnation != nil && seen?.incarnation != nil) || (facts.clock != nil && seen?.ownRecord != nil)
    }

    /// Decides from when the quarantine counts, for data that this client has not seen before.
    private mutating func noteLoss(
        _ facts: NodeFacts, after before: NodeFacts?, recordedEnd: Instant?, length: Nanoseconds,
        at context: borrowing Context
    ) {
        // The start of the server explains neither a record that has vanished from it, nor one that somebody has overwritten.
        let isOverwritten = facts.record.map { NodeRecord($0) == nil } ?? false
        let isRestart = facts.incarnation != before?.incarnation && !isOverwritten
        let end = recordedEnd ?? (isRestart ? Self.latestStart(of: facts, at: context) : context.now) + length
        // If this client used other data after that quarantine began, the address has moved, or the server's clock is wrong.
        let beganBeforeLastContact = end < confirmedAt + length
        if beganBeforeLastContact {
            ownEnd = context.now + length
        } else if recordedEnd == nil {
            ownEnd = max(ownEnd, end)
        }
        // Otherwise another client has noticed the loss first, and the end in its record applies.
    }

    /// The latest instant at which the incarnation can have begun. Redis subtracts two clocks that count whole seconds, so the
    /// server may be 1 s younger than it says, and its clock may be fast.
    private static func latestStart(of facts: NodeFacts, at context: borrowing Context) -> Instant {
        let uptime = facts.uptime ?? .zero
        let age = max(min(uptime, Limits.longestUptime) - .seconds(1), .zero)
        return context.now - max(age - context.policy.drift(of: age), .zero)
    }

    /// Adds the likely reason, for people.
    private static func quarantine(
        of facts: NodeFacts, until end: Instant, length: Nanoseconds, at context: borrowing Context
    ) -> Quarantine {
        let start = latestStart(of: facts, at: context)
        if facts.uptime != nil, start + length > context.now { return Quarantine(.started, since: start, until: end) }
        return Quarantine(facts.incarnation == nil ? .unidentified : .replaced, since: end - length, until: end)
    }
}

extension Rules {
    /// How long after a loss of data a node grants no new lock. By then every lease that rests on the lost data is over, also one that a
    /// deposed primary renewed with the last ``Confirmation``.
    package static func quarantineLength(maximumTTL: Nanoseconds, partsPerMillion: Int64) -> Nanoseconds {
        let length = maximumTTL + confirmationLifetime(maximumTTL: maximumTTL)
        return length + drift(of: length, partsPerMillion: partsPerMillion)
    }

    /// For how long votes count after a new connection has reached the server.
    package static func confirmationLifetime(maximumTTL: Nanoseconds) -> Nanoseconds {
        let range = Limits.confirmationLifetime
        return min(max(maximumTTL / 3, range.lowerBound), range.upperBound)
    }
}

extension Quarantine {
    /// What a client decides when it meets a server for the first time; nil if the server grants at once.
    package static func atFirstSight(of facts: NodeFacts, at now: Instant, _ parameters: Parameters) -> Quarantine? {
        var memory = NodeMemory()
        _ = memory.observe(facts, isHandshake: true, at: Context(now: now, policy: Policy(parameters)))
        return memory.quarantine
    }
}
