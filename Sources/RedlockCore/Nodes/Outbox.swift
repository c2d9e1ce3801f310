/// The writes that may have to be resent to one node: releases, and the records of jobs.
///
/// A lost release blocks the resource for a TTL, and a lost record makes a job run again. The rule: *keep each write
/// while it may still be lost, and resend it as this table shows.*
///
/// | Write | Risk | When it is resent |
/// | --- | --- | --- |
/// | any release without a reply | a hung node may resume, and apply an old SET | first on the next connection |
/// | a plain release that failed, unless access was denied | the key may still exist | after 1, 2, 4, 8 and 16 s |
/// | a plain release whose SET got no reply on an earlier connection | the SET may still arrive | as in the row above |
/// | a plain release or a record, at most 10 s old | a promoted replica may lack it | when the node has lost data |
///
/// A *plain* release deletes the key, or hands it back to its ticket. If a release that keeps the key for a
/// ``MinimumHold`` fails, its own session retries it.
///
/// Resending a release is always safe, because a release deletes only the key with its own owner ID. The reply is not
/// counted as a vote.
///
/// A record older than 10 s is not resent, because it could overwrite a newer record: after a data loss, new records
/// may have lower version numbers.
///
/// A full outbox first drops the writes of the last row, then the retries, and then the unanswered releases. The key of
/// a dropped release is left to expire. For shutdown, see ``Nodes/awaitsWrites(until:at:)``.
struct Outbox: Sendable {
    typealias Write = PendingCommand.Content

    /// The maximum number of writes in the outbox.
    static let capacity = 16_384
    /// The delays between retries of a release. Their sum exceeds the default TTL.
    static let retryDelays: [Nanoseconds] = [1, 2, 4, 8, 16].map { .seconds($0) }
    static let longestReplicationLag = Nanoseconds.seconds(10)

    private var unanswered = Deque<(write: Write, sentAt: Instant)>()
    /// The releases to retry. There is one queue for each of the ``retryDelays``, so that every queue is sorted by due
    /// time.
    private var retries = retryDelays.map { _ in Deque<(write: Write, dueAt: Instant)>() }
    private var answered = Deque<(write: Write, answeredAt: Instant)>()
    /// The owner IDs of keys that the server may still set: the client sent the command, but the connection closed
    /// before the reply arrived.
    private var unansweredOwners: Set<OwnerID> = []
    /// The time until which the client watches for a failover, because a replica may still lack the last write. Reset
    /// to nil once the server reports that no replica lags.
    var unreplicatedUntil: Instant?

    /// The number of releases whose keys may still be on the node.
    var owedReleases: Int { retries.reduce(unanswered.count) { $0 + $1.count } }
    var hasUnanswered: Bool { !unanswered.isEmpty }

    var nextRetry: Instant { retries.reduce(.distantFuture) { min($0, $1.first?.dueAt ?? $0) } }

    // MARK: Keeping

    /// Records a command that will get no reply. Returns true if the outbox was full, and dropped an older unanswered
    /// release.
    mutating func keepUnanswered(_ pending: PendingCommand) -> Bool {
        if pending.command.setsKey || pending.command.isExtension && pending.command.ticket != nil {
            // Clear `unansweredOwners` when it is full. Normally the release removes an owner ID, but some leases
            // expire without a release, so the set could grow forever.
            if unansweredOwners.count >= Self.capacity { unansweredOwners = [] }
            unansweredOwners.insert(pending.command.ownerID)
        }
        guard pending.command.isRelease else { return false }
        unanswered.append((pending.content, pending.sentAt))
        defer { enforceCapacity() }
        return unanswered.count > Self.capacity
    }

    /// Records the reply to a command. Returns true if the command is a write that is kept for resending after a data
    /// loss.
    mutating func keep(_ write: Write, answeredBy answer: Answer, at context: borrowing Context) -> Bool {
        switch write.command.operation {
        case .verb(.release(.nothing)), .verb(.release(.ticket)): planRetry(of: write, after: answer, at: context.now)
        case .write: break
        default: return false
        }
        // Keep the write so that it can be resent after a data loss. Skip this if the quarantine is off, because the
        // client then ignores data loss. Also skip a release that found no key.
        guard context.policy.quarantines, answer.vote != .missing else { return false }
        forgetOldWrites(at: context.now)
        answered.append((write, context.now))
        enforceCapacity()
        return true
    }

    private mutating func planRetry(of release: Write, after answer: Answer, at now: Instant) {
        let owner = release.command.ownerID
        let hasFailed = answer.errorKind != nil && answer.errorKind != .denied
        // If this lock's SET got no reply on an earlier connection, that SET may still arrive and create the key. So
        // repeat the release, even after a success: the deleted key may have come from a `Verb.repair` instead.
        let mayBeEarly = unansweredOwners.contains(owner)
        guard hasFailed || mayBeEarly, release.retries < retries.count else {
            unansweredOwners.remove(owner)
            return
        }
        retries[release.retries].append((release, now + Self.retryDelays[release.retries]))
        enforceCapacity()
    }

    private mutating func enforceCapacity() {
        guard owedReleases + answered.count > Self.capacity else { return }
        if !answered.isEmpty {
            _ = answered.removeFirst()
        } else if let oldest = retries.lastIndex(where: { !$0.isEmpty }) {
            _ = retries[oldest].removeFirst()
        } else {
            _ = unanswered.removeFirst()
        }
    }

    /// Discards answered writes that are older than the longest replication lag.
    ///
    /// - Parameter instant: A time at which the node was still responding. Do not pass the current time during an
    ///   outage: a failover may take a minute, and the writes are needed afterwards.
    mutating func forgetOldWrites(at instant: Instant) {
        while let oldest = answered.first?.answeredAt, oldest + Self.longestReplicationLag < instant {
            _ = answered.removeFirst()
        }
    }

    // MARK: Sending again

    /// Removes and returns the unanswered releases, to be resent on a new connection.
    mutating func takeUnanswered(at now: Instant) -> [Write] {
        unanswered.removeAll().map { Write($0.write.command.delayed(by: now - $0.sentAt).loadingScript) }
    }

    /// Removes and returns the releases whose retry delay has passed.
    mutating func takeRetries(at now: Instant) -> [Write] {
        var due: [Write] = []
        for index in retries.indices {
            while let first = retries[index].first, first.dueAt <= now {
                var command = retries[index].removeFirst().write.command
                // The retry must not touch the node's wait queue, because the request's entry there may have moved or
                // been removed since the first try.
                command.entry = nil
                due.append(Write(command.loadingScript, retries: index + 1))
            }
        }
        return due
    }

    /// Removes and returns the recently answered writes, to be resent after a data loss.
    mutating func takeAnswered() -> [Write] { answered.removeAll().map { Write($0.write.command.loadingScript) } }
}

extension Command {
    /// This command, prepared for resending. A release that deletes the key uses ``Command/ScriptMode/loaded``, so that
    /// a new server gets the script's source once instead of thousands of times.
    fileprivate var loadingScript: Command {
        guard verb == .release() else { return self }
        var command = self
        command.scriptMode = .loaded
        return command
    }
}
