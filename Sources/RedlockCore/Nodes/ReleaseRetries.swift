/// The releases that a node has answered, although it may still have their keys.
///
/// A server that refuses writes for a moment refuses releases too. And a command that hangs on a closed connection, such as a commit that
/// waits for a standby, can set its key after the release has found nothing. Either would block the lock for a TTL. The rule: *such a
/// release is repeated after 1, 2, 4, 8 and 16 s.* That is always safe, because a release deletes only the key with its own owner ID.
struct ReleaseRetries: Sendable {
    /// A queue for each of the ``Limits/releaseRetryDelays``, so each is in the order of time.
    private var queues = Limits.releaseRetryDelays.map { _ in Deque<(command: Command, dueAt: Instant)>() }
    /// The owners of commands that set a key, and were unanswered when their connection ended.
    private var unansweredOwners: Set<OwnerID> = []
    private(set) var count = 0

    var deadline: Instant {
        count == 0 ? .distantFuture : queues.reduce(.distantFuture) { min($0, $1.first?.dueAt ?? $0) }
    }

    /// Whether a repeat is due soon enough for a shutdown to wait for it.
    var delaysShutdown: Bool { queues.prefix(Limits.releaseRetriesAtShutdown).contains { !$0.isEmpty } }

    mutating func recordUnanswered(_ command: Command) {
        guard command.setsKey else { return }
        // A lease that is left to expire has no release that would remove its owner.
        if unansweredOwners.count >= Limits.releaseRetries { unansweredOwners = [] }
        unansweredOwners.insert(command.ownerID)
    }

    /// Takes the answer to a release, and plans the next repeat if one is needed.
    mutating func record(_ answer: Answer, to release: PendingCommand.Content, at now: Instant) {
        let owner = release.command.ownerID
        let hasFailed = answer.errorKind != nil && answer.errorKind != .denied
        let mayBeEarly = unansweredOwners.contains(owner) && answer.vote.lacksKey
        guard hasFailed || mayBeEarly, release.retries < queues.count, count < Limits.releaseRetries else {
            unansweredOwners.remove(owner)
            return
        }
        var command = release.command
        // By then, the request may have another place in the wait queue, or none.
        command.entry = nil
        // Thousands may be due at once, and the source of the script has kilobytes.
        command.scriptMode = .digest
        queues[release.retries].append((command, now + Limits.releaseRetryDelays[release.retries]))
        count += 1
    }

    /// Returns the releases to send now.
    mutating func takeDue(at context: borrowing Context) -> [PendingCommand] {
        var due: [PendingCommand] = []
        for index in queues.indices {
            while let first = queues[index].first, first.dueAt <= context.now {
                due.append(PendingCommand(queues[index].removeFirst().command, retries: index + 1, at: context))
            }
        }
        count -= due.count
        return due
    }
}
