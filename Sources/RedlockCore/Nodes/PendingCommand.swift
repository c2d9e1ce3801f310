/// A command that one node has not answered yet.
struct PendingCommand: Sendable {
    /// The part of a command that is the same for every node. An immutable class, so that all nodes of a broadcast
    /// share one copy.
    final class Content: Sendable {
        let command: Command
        let purpose: Purpose
        /// The number of times that this release was sent before; see ``Outbox``.
        let retries: Int

        init(
            _ command: consuming Command, purpose: Purpose = .none, retries: Int = 0
        ) {
            self.command = command
            self.purpose = purpose
            self.retries = retries
        }

        /// Whether the command could give the lock to a new holder: an acquire, or the attempt of an ``Adoption``.
        var asksForGrant: Bool { if case .attempt = purpose { true } else { command.isAcquire } }

        /// Whether the command is part of a renewal: it extends a key, or reclaims a key that the node has lost.
        var isRenewal: Bool { if case .extend = purpose { true } else { command.isExtension } }

        /// Whether the command is a background repair: it restores a missing key between renewals, and its reply is not
        /// a vote.
        var isOptionalRepair: Bool { command.isRepair && !isRenewal }

        /// A copy of the command that includes the script source, for a node that has not cached the script.
        var withScriptSource: Content {
            var command = command
            command.scriptMode = .source
            return Content(command, purpose: purpose, retries: retries)
        }
    }

    let content: Content
    /// The broadcast (one command sent to several nodes) that waits for this node's reply; nil if there is none.
    var broadcast: BroadcastID?
    let sentAt: Instant
    var deadline: Instant

    var purpose: Purpose { content.purpose }
    var command: Command { content.command }

    /// Creates a command that is sent now and times out after the node timeout.
    init(_ content: Content, broadcast: BroadcastID? = nil, at context: borrowing Context) {
        self.content = content
        self.broadcast = broadcast
        sentAt = context.now
        deadline = context.now + context.policy.nodeTimeout
    }
}
