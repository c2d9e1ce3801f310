package import RedlockCore

/// The nodes of a lock: one list, or, while the list changes, the old and the new one.
package struct NodeLists: Sendable {
    /// Every node once. A node that is in both lists has one connection, and counts for both.
    package private(set) var addresses: [NodeAddress] = []
    /// The indices of the nodes of the old and of the new list in ``addresses``; empty for one list.
    package private(set) var lists: [NodeSet] = []

    /// Parses the URLs of a lock's nodes: 1 to 15, all with different endpoints.
    ///
    /// - Parameters:
    ///   - old: The list that `urls` replaces; nil if there is only one list.
    ///   - parse: Reads one URL. Its errors get the position of the URL, counted from the start of the old list.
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

    /// Adds a node unless the other list has it, and returns its index.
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
        // Two databases of one server are not independent nodes.
        guard !list.contains(known) else {
            throw NodeAddress.ParseError(
                description: "the node \(address) is listed twice; a quorum needs independent nodes")
        }
        // Clients that know only one of the lists would look for the lock in another database.
        guard addresses[known] == address else {
            throw NodeAddress.ParseError(
                description: "the node \(address) is in both lists with different URLs; use the same URL in both")
        }
        return known
    }
}

extension NodeAddress {
    /// The same Sentinels may watch several primaries.
    fileprivate func isSameNode(as other: NodeAddress) -> Bool {
        if case .sentinel = topology { description == other.description } else { endpoint == other.endpoint }
    }
}
