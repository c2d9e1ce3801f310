internal import RedlockCore

/// The key prefix and the nodes of the client that created a ticket. The client that receives the ticket compares them
/// with its own settings.
struct TicketOrigin: Hashable, Sendable {
    let keyPrefix: [UInt8]
    /// The node lists: one list, or two while nodes are being replaced. Each node is represented by a hash of its
    /// endpoint and database.
    let lists: [Set<UInt32>]

    /// The quorum size of the longest node list.
    var quorum: Int { lists.map { Rules.quorum(of: $0.count) }.max() ?? 1 }

    func sharesList(with redlock: Redlock) -> Bool { TicketOrigin(redlock).lists.contains(where: lists.contains) }

    /// Whether the ticket's key is gone from a quorum of the ticket's nodes.
    ///
    /// - Parameters:
    ///   - databases: The nodes that confirmed that the key is now gone.
    ///   - deleted: The number of these nodes that deleted the key. They had the key, so they are among the ticket's
    ///     nodes, even if this client knows them by other addresses.
    func isFreed(by databases: [String], deleted: Int) -> Bool {
        let confirmed = databases.map(Self.digest)
        return deleted >= Rules.quorum(of: Set(lists.joined()).count)
            || lists.allSatisfy { $0.intersection(confirmed).count >= Rules.quorum(of: $0.count) }
    }

    /// Returns the FNV-1a hash. Swift's `Hasher` is not usable here, because its results differ between processes.
    private static func digest(_ database: String) -> UInt32 {
        database.utf8.reduce(0x811c_9dc5) { ($0 ^ UInt32($1)) &* 0x0100_0193 }
    }
}

extension TicketOrigin {
    init(_ redlock: Redlock) {
        keyPrefix = redlock.configuration.keyPrefixBytes
        let all = redlock.lists.isEmpty ? [NodeSet(first: redlock.nodes.count)] : redlock.lists
        lists = all.map { Set($0.map { Self.digest(redlock.databases[$0]) }) }
    }

    /// The node lists as they appear in a ticket: `-` separates two nodes, and `_` separates two lists.
    var nodesText: String {
        lists.map { $0.sorted().map { String($0, radix: 16) }.joined(separator: "-") }.joined(separator: "_")
    }

    init?(keyPrefix: [UInt8], nodesText text: Substring) {
        self.keyPrefix = keyPrefix
        lists = text.split(separator: "_").map { Set($0.split(separator: "-").compactMap { UInt32($0, radix: 16) }) }
        guard (1...2).contains(lists.count), !lists.contains([]), nodesText == text else { return nil }
    }
}
