internal import RedlockCore
internal import RedlockRedis

/// An ACL permission that a lock client needs on a node. docs/operations/checklist.md has the same list as a line of an
/// ACL file; a test compares the two.
package struct Permission: Hashable, Sendable {
    package enum Need: Hashable, Sendable {
        /// Without the permission, the node cannot vote.
        case vote
        /// Without the permission, locks work with restrictions.
        case feature
        /// Every kind of lock also works without the permission.
        case optional
    }

    /// The ACL rule that grants the permission, such as `+set`.
    package let rule: String
    package let need: Need
    /// The purpose of the permission, as a phrase that completes "this user is not allowed to …".
    package let use: String
    /// The consequence if the permission is missing.
    package let loss: String
    /// The command that tests the permission. The command changes nothing, provided that its key does not exist.
    package let trial: [String]

    /// Placeholders in ``trial``, which are replaced with the test key and with that key's channel.
    private static let key = "KEY"
    private static let channel = "CHANNEL"

    /// All permissions except `+select`. Only a URL with a database needs `+select`, and connecting already tests it.
    package static let all = [
        Permission(
            "+ping", need: .optional, use: "ping the node", loss: "Each connection adds an entry to ACL LOG.",
            trial: ["PING"]),
        Permission(
            "+client|setname", need: .optional, use: "name a connection",
            loss: "CLIENT LIST shows no client names. Each connection adds an entry to ACL LOG.",
            trial: ["CLIENT", "SETNAME", "redlock-doctor"]),
        Permission(
            "+info", need: .feature, use: "read the server's state",
            loss: "Clients cannot detect restarts and failovers.", trial: ["INFO", "server"]),
        Permission(
            "+time", need: .feature, use: "read the clock",
            loss:
                "If the clock jumps and locks expire early, clients do not notice. Each client runs its own quarantine. Waiters can starve, and shared locks and semaphores fail.",
            trial: ["TIME"]),
        // Because of XX, this test command does not create the key.
        Permission(
            "+set", need: .vote, use: "acquire", loss: failedVote, trial: ["SET", key, "doctor", "XX", "PX", "1"]),
        Permission("+get", need: .vote, use: "check a lock's owner", loss: failedVote, trial: ["GET", key]),
        Permission("+del", need: .vote, use: "release", loss: failedVote, trial: ["DEL", key]),
        Permission("+pttl", need: .vote, use: "read a lock's remaining time", loss: failedVote, trial: ["PTTL", key]),
        Permission("+pexpire", need: .vote, use: "renew", loss: failedVote, trial: ["PEXPIRE", key, "1"]),
        Permission(
            "+mget", need: .optional, use: "check the owners of many locks at once", loss: oneByOne,
            trial: ["MGET", key]),
        Permission(
            "+exists", need: .optional, use: "look for the wait queues of many locks at once", loss: oneByOne,
            trial: ["EXISTS", key]),
        Permission(
            "+eval", need: .vote, use: "send a new script", loss: failedVote, trial: ["EVAL", script, "1", key]),
        Permission(
            "+evalsha", need: .feature, use: "run a script by its digest",
            loss: "Each renewal and release takes two round trips.",
            trial: ["EVALSHA", scriptDigest, "1", key]),
        Permission(
            "+@sortedset", need: .feature, use: "store wait queues, readers, permit holders and fencing counters",
            loss:
                "Clients get locks in arbitrary order and can starve. Shared locks, semaphores, fenced locks and leaders fail.",
            trial: ["ZCARD", key]),
        Permission(
            "+publish", need: .feature, use: "notify a waiter", loss: unorderedWaiters,
            trial: ["PUBLISH", channel, "0"]),
        // These two tests must come last, because the server rejects other commands between SUBSCRIBE and UNSUBSCRIBE.
        Permission(
            "+subscribe", need: .feature, use: "subscribe to releases", loss: unorderedWaiters,
            trial: ["SUBSCRIBE", channel]),
        Permission(
            "+unsubscribe", need: .feature, use: "unsubscribe from releases", loss: unorderedWaiters,
            trial: ["UNSUBSCRIBE", channel]),
    ]

    private static let script = "return 0"
    private static let scriptDigest = "06d3d9b2060dd51343d5f19f0e531f15c507e3d1"
    private static let failedVote =
        "Each denied command counts as a failed vote."
    private static let oneByOne =
        "Batch scripts read keys one at a time, which is slower, and each script adds an entry to ACL LOG."
    package static let unorderedWaiters =
        "A release does not wake waiting clients. They poll, and get the lock in no particular order, so one of them can starve."

    private init(_ rule: String, need: Need, use: String, loss: String, trial: [String]) {
        self.rule = rule
        self.need = need
        self.use = use
        self.loss = loss
        self.trial = trial
    }

    /// Returns the command that tests the permission on the given key.
    func trial(on key: [UInt8]) -> [[UInt8]] {
        trial.map { word in
            switch word {
            case Self.key: key
            case Self.channel: Channel.name(of: key)
            default: [UInt8](word.utf8)
            }
        }
    }
}

/// The result of testing one permission on a node.
package enum PermissionVerdict: Hashable, Sendable {
    case granted
    /// The user may not run the command.
    case missing
    /// The server does not have the command, or it has been renamed.
    case disabled
    /// The user may run the command, but not on this key or channel.
    case otherNames

    /// Phrases that identify an "unsupported command" error from a server, a proxy or a managed service.
    private static let refusals = [
        "err unknown", "unsupported", "not supported", "not available", "is not allowed", "is disabled",
    ]

    /// Classifies the reply to a test command. An error other than NOPERM or "unsupported command" means that the
    /// permission is granted, because the server checks permissions first.
    init(_ reply: Reply) {
        guard case .error(let text) = reply else {
            self = .granted
            return
        }
        if text.hasPrefix("NOPERM") {
            // An error about a key or a channel contains "to access". Redis 6 and 7.0 reply "… to access one of the
            // keys used as arguments", and later versions "No permissions to access a key".
            self = text.contains("to access") ? .otherNames : .missing
        } else {
            self = Self.refusals.contains(where: text.lowercased().contains) ? .disabled : .granted
        }
    }
}
