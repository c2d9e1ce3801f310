package import RedlockCore

/// Releases or extensions that follow each other on a connection, and differ only in key and owner ID. A node gets them as one
/// script, which costs it a fraction of as many scripts.
package struct BatchScript {
    /// Fewer commands are sent one by one, and more begin another batch script.
    package static let lengths = 3...64

    /// What the commands of a batch script have in common.
    package struct Form: Equatable {
        /// The TTL of extensions; nil for releases.
        let milliseconds: Int64?

        /// Nil if the command is never part of a batch script. A command that is sent again with its source is not, because its batch script may have failed.
        package init?(_ command: borrowing Command) {
            guard case .digest = command.scriptMode, case .exclusive = command.mode else { return nil }
            switch command.verb {
            case .extend(let time): milliseconds = time
            case .release(.nothing) where command.entry == nil: milliseconds = nil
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
