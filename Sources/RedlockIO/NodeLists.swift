package import RedlockCore

/// The configured nodes: normally one list, or both the old and the new list during a migration to other nodes.
package struct NodeLists: Sendable {
    /// All nodes, without duplicates. A node that is in both lists has one connection, and its vote counts in both
    /// lists.
    package private(set) var addresses: [NodeAddress] = []
    /// The old and the new list, as sets of indices into ``addresses``; empty if there is only one list.
    package private(set) var lists: [NodeSet] = []

    /// Parses the URLs of a lock's nodes: 1 to 15, all with different endpoints.
    ///
    /// - Parameters:
    ///   - old: The list that `urls` replaces; nil if there is only one list.
    ///   - parse: Parses one URL. Its errors get a prefix such as `node 2:`. The old list is numbered first.
    package init(
        _ urls: [String], replacing old: [String]?, parse: (String) throws(NodeAddress.ParseError) -> NodeAddress
    ) throws(NodeAddress.ParseError) {
        let parts = [old, urls].compactMap { $0 }
        try Self.check(parts)
        var position = 0
        for part in parts {
            var list = NodeSet()
            for url in part {
                position += 1
                let address: NodeAddress
                do { address = try parse(url) } catch { throw NodeAddress.error("node \(position): \(error)") }
                let node = try register(address, for: list)
                list.insert(node)
            }
            lists.append(list)
        }
        if lists.count == 1 { lists = [] }
    }

    private static func check(_ parts: [[String]]) throws(NodeAddress.ParseError) {
        func error(_ text: String) -> NodeAddress.ParseError { NodeAddress.ParseError(description: text) }
        guard parts.contains(where: { !$0.isEmpty }) else {
            throw error("no nodes specified; at least one is required")
        }
        guard parts.allSatisfy({ !$0.isEmpty }) else {
            throw error(
                "the \(parts[0].isEmpty ? "old" : "new") list of nodes is empty; each list needs at least one node")
        }
        if let long = parts.first(where: { $0.count > Limits.nodes }) {
            throw error("\(long.count) nodes specified; at most \(Limits.nodes) are allowed")
        }
    }

    /// Adds a node unless it is already in the other list, and returns the node's index.
    private mutating func register(_ address: NodeAddress, for list: NodeSet) throws(NodeAddress.ParseError) -> Int {
        guard let known = addresses.firstIndex(where: address.isSameNode) else {
            guard addresses.count < Limits.nodes else {
                throw NodeAddress.ParseError(
                    description:
                        "the old and new lists have more than \(Limits.nodes) nodes in total; replace fewer at a time"
                )
            }
            addresses.append(address)
            return addresses.count - 1
        }
        // Reject a server that is listed twice, even with different databases: these are not independent nodes.
        guard !list.contains(known) else {
            throw NodeAddress.ParseError(
                description: "the node \(address) is listed twice; a quorum needs independent nodes")
        }
        // Require the same URL in both lists. Otherwise clients that use only one of the lists could look for the lock
        // in a different database.
        guard addresses[known] == address else {
            throw NodeAddress.ParseError(
                description: "the node \(address) is in both lists with different URLs; use the same URL in both")
        }
        return known
    }
}

extension NodeAddress {
    /// Whether two addresses refer to the same node. For Sentinels the primary's name must match too, because the same
    /// Sentinels may monitor several primaries.
    fileprivate func isSameNode(as other: NodeAddress) -> Bool {
        if case .sentinel = topology { description == other.description } else { endpoint == other.endpoint }
    }
}
