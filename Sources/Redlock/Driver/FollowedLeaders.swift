internal import RedlockCore

/// The mailboxes of the followers in this process. The engine follows each lock once, for all of them.
struct FollowedLeaders {
    private struct Followed {
        var latest: Redlock.Leadership?
        var mailboxes: [ObjectIdentifier: LeaderMailbox] = [:]
    }

    private var locks: [ResourceKey: Followed] = [:]
    private var isShutDown = false

    /// Returns the input for the engine, if this is the lock's first follower.
    mutating func add(_ mailbox: LeaderMailbox) -> Input? {
        guard !isShutDown else {
            mailbox.finish()
            return nil
        }
        let isFirst = locks[mailbox.key] == nil
        locks[mailbox.key, default: Followed()].mailboxes[ObjectIdentifier(mailbox)] = mailbox
        if let latest = locks[mailbox.key]?.latest { mailbox.put(latest) }
        return isFirst ? .follow(mailbox.key) : nil
    }

    /// Returns the input for the engine, if this was the lock's last follower.
    mutating func remove(_ mailbox: LeaderMailbox) -> Input? {
        locks[mailbox.key]?.mailboxes[ObjectIdentifier(mailbox)] = nil
        guard locks[mailbox.key]?.mailboxes.isEmpty == true else { return nil }
        locks[mailbox.key] = nil
        return .unfollow(mailbox.key)
    }

    mutating func deliver(_ leadership: Redlock.Leadership, of key: ResourceKey) {
        guard let followed = locks[key], followed.latest != leadership else { return }
        locks[key]?.latest = leadership
        for mailbox in followed.mailboxes.values { mailbox.put(leadership) }
    }

    mutating func shutDown() {
        isShutDown = true
        for mailbox in exchange(&locks, with: [:]).values.flatMap(\.mailboxes.values) { mailbox.finish() }
    }
}
