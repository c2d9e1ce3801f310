/// The writes that one node may have to be sent again: releases, and the records of jobs.
///
/// A key that outlives its release blocks its name for a TTL, and a run whose record is lost is repeated. The rule: *keep a write until
/// it is safe, and send it again when it is due.*
///
/// | The write | Why it is not safe | When it is due |
/// | --- | --- | --- |
/// | a release without an answer | a node that hangs may wake, and apply an old SET | first on the next connection |
/// | a release that has failed, or whose SET was unanswered on an earlier connection | the key may be there, or may still come | after 1, 2, 4, 8 and 16 s |
/// | any write of the last 10 s | a promoted replica misses the last writes of its primary | when the node has lost data |
///
/// Repeating a release is always safe, because it deletes only the key with its own owner ID. An older record is not repeated, because it
/// could replace what other clients have written since the loss, with lower versions. Nobody counts the votes on a repeat.
///
/// - Limit: a full outbox drops the oldest write of the lowest row. That key is left to its TTL.
/// - Scripts: a repeat is sent as ``Command/ScriptMode/loaded``, so a new server gets the source once, and not thousands of times.
/// - Shutdown: see ``Nodes/awaitsWrites(until:at:)``.
struct Outbox: Sendable {
    typealias Write = PendingCommand.Content

    /// In writes.
    static let capacity = 16_384
    /// Together they outlast the default TTL.
    static let retryDelays: [Nanoseconds] = [1, 2, 4, 8, 16].map { .seconds($0) }
    static let longestReplicationLag = Nanoseconds.seconds(10)

    private var unanswered = Deque<(write: Write, sentAt: Instant)>()
    /// A queue for each of the ``retryDelays``, so each is in the order of time.
    private var retries = retryDelays.map { _ in Deque<(write: Write, dueAt: Instant)>() }
    private var answered = Deque<(write: Write, answeredAt: Instant)>()
    /// The owners of commands that set a key, and were unanswered when their connection ended.
    private var unansweredOwners: Set<OwnerID> = []
    /// Until when the client watches for a failover, because a replica may lack the last write; nil once all replicas are seen to follow.
    var unreplicatedUntil: Instant?

    /// The releases whose keys may still be on the node.
    var owedReleases: Int { retries.reduce(unanswered.count) { $0 + $1.count } }
    var hasUnanswered: Bool { !unanswered.isEmpty }

    var nextRetry: Instant { retries.reduce(.distantFuture) { min($0, $1.first?.dueAt ?? $0) } }

    // MARK: Keeping

    /// Takes a command that will get no answer. Returns whether another release without an answer was dropped for it.
    mutating func keepUnanswered(_ pending: PendingCommand) -> Bool {
        if pending.command.setsKey {
            // A lease that is left to expire has no release that would remove its owner.
            if unansweredOwners.count >= Self.capacity { unansweredOwners = [] }
            unansweredOwners.insert(pending.command.ownerID)
        }
        guard pending.command.isRelease else { return false }
        unanswered.append((pending.content, pending.sentAt))
        defer { enforceCapacity() }
        return unanswered.count > Self.capacity
    }

    /// Takes a command that was answered. Returns whether it is kept for a loss of data.
    mutating func keep(_ write: Write, answeredBy answer: Answer, at context: borrowing Context) -> Bool {
        switch write.command.operation {
        case .verb(.release(.nothing)): planRetry(of: write, after: answer, at: context.now)
        case .write: break
        default: return false
        }
        // Without the quarantine, the client does not look for losses of data.
        guard context.policy.quarantines, answer.vote != .missing else { return false }
        forgetOldWrites(at: context.now)
        answered.append((write, context.now))
        enforceCapacity()
        return true
    }

    private mutating func planRetry(of release: Write, after answer: Answer, at now: Instant) {
        let owner = release.command.ownerID
        let hasFailed = answer.errorKind != nil && answer.errorKind != .denied
        // Even a release that has found the key may be early, because a repair may have set that key.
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

    /// Call it only for an instant at which the node answered. Writes do not age during an outage, because a failover may take a minute.
    mutating func forgetOldWrites(at instant: Instant) {
        while let oldest = answered.first?.answeredAt, oldest + Self.longestReplicationLag < instant {
            _ = answered.removeFirst()
        }
    }

    // MARK: Sending again

    /// Returns what is due on a new connection.
    mutating func takeUnanswered(at now: Instant) -> [Write] {
        unanswered.removeAll().map { Write($0.write.command.delayed(by: now - $0.sentAt).loadingScript) }
    }

    /// Returns what is due by the clock.
    mutating func takeRetries(at now: Instant) -> [Write] {
        var due: [Write] = []
        for index in retries.indices {
            while let first = retries[index].first, first.dueAt <= now {
                var command = retries[index].removeFirst().write.command
                // By now, the request may have another place in the wait queue, or none.
                command.entry = nil
                due.append(Write(command.loadingScript, retries: index + 1))
            }
        }
        return due
    }

    /// Returns what is due after a loss of data.
    mutating func takeAnswered() -> [Write] { answered.removeAll().map { Write($0.write.command.loadingScript) } }
}

extension Command {
    /// Records, and releases that leave a key, are rare, and always carry their source.
    fileprivate var loadingScript: Command {
        guard verb == .release() else { return self }
        var command = self
        command.scriptMode = .loaded
        return command
    }
}
