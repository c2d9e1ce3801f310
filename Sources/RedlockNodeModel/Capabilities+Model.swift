package import RedlockCore

extension Capabilities {
    /// Returns the command as this kind of store receives it: without the queue entry, if the store has no wait queues.
    package func received(_ command: Command) -> Command {
        var command = command
        if !hasAllModes { command.entry = nil }
        return command
    }

    /// Converts an answer of ``StoredKeys`` to the answer that this kind of store gives. Only etcd differs: it reports
    /// the remaining time in whole seconds.
    package func reported(_ answer: Answer) -> Answer {
        guard self == .etcd, case .refused(let blocker, let remaining?, let owner, _) = answer else { return answer }
        return .refused(blocker, remaining: .seconds(remaining.count / 1_000_000_000 + 1), owner: owner)
    }
}
