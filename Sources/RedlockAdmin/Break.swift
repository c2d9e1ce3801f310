package import RedlockCore

/// The commands that take a lock away from one holder, made from the nodes' reports.
package struct Break: Sendable {
    package struct AmbiguousOwnerID: Error {}

    /// The holder's name on most nodes.
    package let label: String
    /// The commands for all nodes. Each changes only a key with its owner ID.
    package private(set) var commands: [Command] = []

    /// Nil if no node has an owner ID that begins with the digits.
    ///
    /// - Parameter keys: What each node says; nil for a node that did not answer.
    package init?(_ key: [UInt8], _ keys: [KeyReport?], lists: [NodeSet], digits: String) throws(AmbiguousOwnerID) {
        func ownerIDs(_ values: [StoredValue]) -> Set<OwnerID> {
            Set(values.compactMap { $0.owner?.ownerID }.filter { $0.description.utf8.starts(with: digits.utf8) })
        }
        let values = keys.compactMap { $0?.value }
        let held = ownerIDs(LockReport(keys, lists: lists).holders)
        let found = held.isEmpty ? ownerIDs(values.flatMap(\.holders)) : held
        guard found.count <= 1 else { throw AmbiguousOwnerID() }
        // Of very many readers, the nodes list only some. A whole owner ID needs no list.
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
