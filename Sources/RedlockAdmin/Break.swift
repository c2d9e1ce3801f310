package import RedlockCore

/// The commands that forcibly release one holder's lock, built from the nodes' reports on the key.
package struct Break: Sendable {
    package struct AmbiguousOwnerID: Error {}

    /// The holder's name. If the nodes disagree, the most common name is used.
    package let label: String
    /// The release commands to send to all nodes. They affect only the holder with the chosen owner ID.
    package private(set) var commands: [Command] = []

    /// Builds the release commands for the owner ID that begins with `digits`; nil if no node has such an ID. Searches
    /// the lock's holders first, and then the owner IDs that lack a quorum.
    ///
    /// - Parameter keys: Each node's report on the key; nil for a node that did not answer.
    package init?(_ key: [UInt8], _ keys: [KeyReport?], lists: [NodeSet], digits: String) throws(AmbiguousOwnerID) {
        func ownerIDs(_ values: [StoredValue]) -> Set<OwnerID> {
            Set(values.compactMap { $0.owner?.ownerID }.filter { $0.description.utf8.starts(with: digits.utf8) })
        }
        let values = keys.compactMap { $0?.value }
        let held = ownerIDs(LockReport(keys, lists: lists).holders)
        let found = held.isEmpty ? ownerIDs(values.flatMap(\.holders)) : held
        guard found.count <= 1 else { throw AmbiguousOwnerID() }
        // A node truncates a very long list of readers, so the holder may be missing from the list. In that case, use
        // `digits` itself as the owner ID. This works only if the caller passed the complete ID.
        let isListCut = keys.contains { ($0?.holderCount ?? 0) > Limits.reportedHolders }
        guard let ownerID = found.first ?? (isListCut ? OwnerID(digits.utf8) : nil) else { return nil }

        let entries = values.compactMap { value in value.holders.first { $0.owner?.ownerID == ownerID } }
        let entry = entries.mostCommon { $0 }
        label = entry?.owner?.label ?? ""
        for value in values {
            switch value {
            case .lock(ownerID, _):
                add(Command(.verb(.release()), key: key, ownerID: ownerID))
            case .sharedHolders(let want, _):
                add(Command(.verb(.release()), key: key, ownerID: ownerID, mode: want.mode))
            case .lock, .reserved, .other: break
            }
        }
    }

    private mutating func add(_ command: Command) {
        var command = command
        command.isForeign = true
        if !commands.contains(command) { commands.append(command) }
    }
}
