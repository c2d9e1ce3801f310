package import RedlockCore

extension Channel.Message {
    /// What the scripts of the library publish on the key's channel after this effect; nil for nothing.
    package init?(publishedBy command: Command, _ effect: StoredKeys.Effect) {
        switch (command.operation, command.notice, effect) {
        case (.verb(.release), .node, .deleted), (.verb(.release), _, .freed): self = .free
        case (.verb(.release), .everywhere, .deleted), (.announce, _, _): self = .released
        case (.verb(.take(let ttl, let take)), .node, .set) where take != .plain:
            self = .taken(.milliseconds(ttl))
        default: return nil
        }
    }
}
