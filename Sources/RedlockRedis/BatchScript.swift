package import RedlockCore

/// A batch of consecutive `extend` or `keepPlace` commands, or of `release` commands for exclusive locks. The batch
/// is sent as a single script, which is much cheaper for the server than one script per command.
package struct BatchScript {
    /// The allowed number of commands in a batch. One or two commands are sent without a batch.
    package static let lengths = 3...64

    /// The operation that all commands in one batch share.
    package enum Form {
        case extend, release, keepPlace

        /// Determines which kind of batch a command can join. Returns nil if the command cannot be batched.
        ///
        /// Only `EVALSHA` commands are batched. An `EVAL` command may be the retry after a failed batch, and another
        /// batch could fail in the same way.
        package init?(_ command: borrowing Command) {
            guard case .digest = command.scriptMode else { return nil }
            switch command.operation {
            case .keepPlace: self = .keepPlace
            case .verb(.extend): self = .extend
            case .verb(.release(.nothing)) where command.mode == .exclusive && command.entry == nil: self = .release
            default: return nil
            }
        }
    }

    private(set) var form: Form?
    private(set) var commands: [Command] = []

    func takes(_ form: Form) -> Bool {
        commands.isEmpty || form == self.form && commands.count < Self.lengths.upperBound
    }

    mutating func append(_ command: consuming Command, form: Form) {
        self.form = form
        commands.append(command)
    }

    mutating func removeAll() { commands.removeAll(keepingCapacity: true) }
}
