/// A command that one node has not answered yet.
struct PendingCommand: Sendable {
    /// A class that never changes, so that all nodes of a broadcast share one copy.
    final class Content: Sendable {
        let command: Command
        let purpose: Purpose
        /// Whose quarantine applies.
        let workload: Workload
        /// How often this release was sent before; see ``Outbox``.
        let retries: Int

        init(
            _ command: consuming Command, purpose: Purpose = .none, for workload: Workload = .request, retries: Int = 0
        ) {
            self.command = command
            self.purpose = purpose
            self.workload = workload
            self.retries = retries
        }

        /// Whether it renews a key, or reclaims one for a renewal.
        var isRenewal: Bool { if case .extend = purpose { true } else { command.isExtension } }

        /// Whether it sets a key again without being a vote.
        var isOptionalRepair: Bool { command.isRepair && !isRenewal }

        /// The same command, for a node that does not know its script.
        var withScriptSource: Content {
            var command = command
            command.scriptMode = .source
            return Content(command, purpose: purpose, for: workload, retries: retries)
        }
    }

    let content: Content
    /// Nil if no broadcast waits for it.
    var broadcast: BroadcastID?
    let sentAt: Instant
    var deadline: Instant

    var purpose: Purpose { content.purpose }
    var command: Command { content.command }

    /// A command that is sent now, and times out after the node timeout.
    init(_ content: Content, broadcast: BroadcastID? = nil, at context: borrowing Context) {
        self.content = content
        self.broadcast = broadcast
        sentAt = context.now
        deadline = context.now + context.policy.nodeTimeout
    }
}
