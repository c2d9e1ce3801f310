package import RedlockCore

extension Capabilities {
    /// The command as a node of the store sees it.
    package func received(_ command: Command) -> Command {
        var command = command
        if !hasAllModes { command.entry = nil }
        return command
    }

    /// What a node of the store says where ``StoredKeys`` gives this answer.
    package func reported(_ answer: Answer) -> Answer {
        guard self == .etcd, case .refused(let blocker, let remaining?, let owner, _) = answer else { return answer }
        return .refused(blocker, remaining: .seconds(remaining.count / 1_000_000_000 + 1), owner: owner)
    }
}
