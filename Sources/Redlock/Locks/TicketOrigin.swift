internal import RedlockCore

/// Where the keys of a ticket are, so that a client with other settings can say so.
struct TicketOrigin: Hashable, Sendable {
    let keyPrefix: [UInt8]
    /// A digest of each node's database, for one list or two.
    let lists: [Set<UInt32>]

    /// The quorum of the longer list.
    var quorum: Int { lists.map { Rules.quorum(of: $0.count) }.max() ?? 1 }

    func sharesList(with redlock: Redlock) -> Bool { TicketOrigin(redlock).lists.contains(where: lists.contains) }

    /// Whether the lock is free again.
    ///
    /// - Parameters:
    ///   - databases: The nodes that confirmed that they do not have the key.
    ///   - deleted: How many of them had it. These are nodes of the ticket, whatever they are called here.
    func isFreed(by databases: [String], deleted: Int) -> Bool {
        let confirmed = databases.map(Self.digest)
        return deleted >= Rules.quorum(of: Set(lists.joined()).count)
            || lists.allSatisfy { $0.intersection(confirmed).count >= Rules.quorum(of: $0.count) }
    }

    /// FNV-1a. The standard library's hashes differ between processes.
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

    /// The lists as text: `-` between two nodes, `_` between two lists.
    var nodesText: String {
        lists.map { $0.sorted().map { String($0, radix: 16) }.joined(separator: "-") }.joined(separator: "_")
    }

    init?(keyPrefix: [UInt8], nodesText text: Substring) {
        self.keyPrefix = keyPrefix
        lists = text.split(separator: "_").map { Set($0.split(separator: "-").compactMap { UInt32($0, radix: 16) }) }
        guard (1...2).contains(lists.count), !lists.contains([]), nodesText == text else { return nil }
    }
}
