internal import RedlockCore
internal import RedlockIO

extension Redlock {
    /// The URLs of a lock's nodes and, while servers are being replaced, the URLs of the previous list.
    ///
    /// A client with both lists needs a quorum of each, so its locks also keep out clients that use only the old or
    /// only the new list. The steps of a replacement are in `docs/operations/maintenance.md`.
    public struct NodeList: Hashable, Sendable {
        /// The URLs of the nodes; during a replacement, those of the new list.
        public let urls: [String]
        /// The URLs of the list that is being replaced; nil if there is only one list.
        public let oldURLs: [String]?

        /// Creates a list. The URLs are validated when a client is created.
        ///
        /// Each list needs at least one node, and the two lists together may have at most 15. A node that is in both
        /// lists must have the same URL in both.
        public init(_ urls: [String], replacing oldURLs: [String]? = nil) {
            self.urls = urls
            self.oldURLs = oldURLs
        }
    }

    /// Splits a list of nodes, such as the value of an environment variable, at commas, newlines, carriage returns
    /// and tabs.
    ///
    /// Spaces around an entry and blank lines are ignored: `a,b`, `a, b` and `a,\nb\n` are the same two nodes. An
    /// empty entry is an error, whether it is between two commas, before the first comma or after the last: a missing
    /// node would silently change the quorum. The client checks the entries themselves.
    ///
    /// Within the URL of a cluster or of Sentinels, commas separate the members, not nodes: `redis+cluster://a,b,c`,
    /// `redis+sentinel://a,b,c/main` and `etcd://a,b,c` are one node each.
    ///
    /// During a node replacement, `|` separates the old list from the new one: `a,b,c | a,b,d`. Operators can therefore
    /// replace a service's nodes without changing its code.
    ///
    /// ``fromEnvironment(_:)`` reads `REDLOCK_NODES` in this way.
    ///
    /// - Parameters:
    ///   - list: URLs, or hosts from which the caller makes URLs. In a URL, escape a separator in a password: `%2C`
    ///     for a comma, `%7C` for `|`, `%0A` for a newline, `%09` for a tab.
    ///   - name: The name of the list in errors, such as the name of the variable or setting.
    /// - Returns: The entries in their order; none if the list is blank.
    /// - Throws: ``RedlockError`` with the code `invalidArgument` for an empty entry, an unescaped separator in a
    ///   password, or more than two lists. The message contains no part of the list.
    public static func nodes(
        inList list: String, named name: String = "the list of nodes"
    ) throws(RedlockError) -> NodeList {
        // Split bytes, because a Swift `Character` can hide a separator. For example, CR LF is a single character.
        var nodes: [String] = []
        var starts: [Int] = []
        for list in list.utf8.split(separator: UInt8(ascii: "|"), omittingEmptySubsequences: false) {
            starts.append(nodes.count)
            try NodeListSyntax.addEntries(of: list, to: &nodes, named: name)
        }
        if let rest = NodeListSyntax.restOfPassword(in: nodes) {
            // The message omits the entry, because the entry contains part of a password.
            throw RedlockError(
                .invalidArgument,
                "entry \(rest + 1) of \(name) seems to be the rest of a password; within a URL write %2C for a comma, "
                    + "%7C for |, %0A for a newline, %0D for a carriage return, %09 for a tab")
        }
        guard starts.count <= 2 else {
            throw RedlockError(
                .invalidArgument,
                "\(name) has \(starts.count) lists; expected at most two, as in 'OLD | NEW'")
        }
        guard starts.count == 2 else { return NodeList(nodes) }
        return NodeList(Array(nodes[starts[1]...]), replacing: Array(nodes[..<starts[1]]))
    }
}

private enum NodeListSyntax {
    static let lineSeparators: [UInt8] = [0x09, 0x0a, 0x0d]

    static func addEntries(
        of list: Substring.UTF8View, to nodes: inout [String], named name: String
    ) throws(RedlockError) {
        let parts = list.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
        guard parts.count <= Limits.nodes * NodeAddress.mostMembers else {
            throw RedlockError(
                .invalidArgument,
                "\(name) has \(parts.count) hosts; at most \(Limits.nodes) nodes are allowed, with at most \(NodeAddress.mostMembers) members each"
            )
        }
        let first = nodes.count
        for part in parts {
            let lines = part.split { lineSeparators.contains($0) }
            let entries = lines.map { withoutSpaces($0) }.filter { !$0.isEmpty }
            guard !entries.isEmpty || parts.count == 1 else {
                throw RedlockError(
                    .invalidArgument,
                    "entry \(nodes.count + 1) of \(name) is empty; remove the extra comma or add the missing node")
            }
            var texts = entries.map { String(Substring($0)) }
            if nodes.count > first, let text = texts.first, isMember(text, of: nodes[nodes.count - 1]) {
                nodes[nodes.count - 1] += "," + texts.removeFirst()
            }
            nodes += texts
        }
    }

    static func isMember(_ entry: String, of url: String) -> Bool {
        NodeAddress.endsInMembers(url) && !entry.contains("://") && !entry.contains("@")
    }

    static func withoutSpaces(_ line: Substring.UTF8View) -> Substring.UTF8View {
        let space = UInt8(ascii: " ")
        guard let first = line.firstIndex(where: { $0 != space }), let last = line.lastIndex(where: { $0 != space })
        else { return line[line.endIndex...] }
        return line[first...last]
    }

    /// Returns the index of the first entry that looks like the tail of the previous URL. Such an entry results from an
    /// unescaped separator in a password.
    static func restOfPassword(in nodes: [String]) -> Int? {
        nodes.indices.dropFirst().first { index in
            !nodes[index].contains("://") && nodes[index].utf8.contains(UInt8(ascii: "@"))
        }
    }
}
