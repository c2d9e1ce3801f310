/// What the scheme of a URL says about its node.
struct URLScheme {
    enum Layout {
        case server, socket, sentinels, cluster
    }

    let store: Store
    let layout: Layout
    let requiresTLS: Bool

    static let tlsWords: Set<Substring> = ["rediss", "valkeys", "tls", "mtls", "ssl", "https", "grpcs"]
    private static let stores: [Substring: Store] = [
        "redis": .redis, "rediss": .redis, "valkey": .redis, "valkeys": .redis,
        "postgres": .postgreSQL, "postgresql": .postgreSQL, "postgis": .postgreSQL, "pgsql": .postgreSQL,
        "mysql": .mariaDB, "mysql2": .mariaDB, "mariadb": .mariaDB, "trilogy": .mariaDB,
        "etcd": .etcd,
    ]
    private static let layouts: [String: Layout] = [
        "": .server, "unix": .socket, "socket": .socket, "sentinel": .sentinels, "cluster": .cluster,
    ]

    /// Reads `STORE`, `STORE+SUFFIX`, or a layout of Redis alone, such as `unix`. Returns nil for an unknown scheme.
    init?(_ text: Substring) {
        var words = text.lowercased().trimmingPrefix("jdbc:").split { "+-".contains($0) }
        guard let first = words.first, words.joined().allSatisfy({ $0.isLetter || $0.isNumber || $0 == "_" }) else {
            return nil
        }
        if Self.stores[first] != nil { words.removeFirst() }
        store = Self.stores[first, default: .redis]
        requiresTLS = !Self.tlsWords.isDisjoint(with: [first] + words)
        // For other stores, frameworks add the name of their driver.
        guard let layout = store == .redis ? Self.layouts[words.joined()] : .server else { return nil }
        self.layout = layout
    }

    var defaultPort: UInt16 { layout == .sentinels ? 26_379 : store.defaultPort }

    /// Whether several hosts can make one node.
    var hasMembers: Bool { [.sentinels, .cluster].contains(layout) || [.postgreSQL, .etcd].contains(store) }
}

extension [UInt8] {
    /// The scheme, if these bytes are a node's URL, or any other URL with a password. Such text is never used as a name, or printed.
    package var nodeScheme: String? {
        // Every request checks its name, so the usual case allocates nothing.
        guard let slash = firstIndex(of: UInt8(ascii: "/")), slash > 0, self[(slash - 1)...].starts(with: "://".utf8)
        else { return nil }
        // A list that was split in the wrong places leaves separators and quotes before a URL.
        let text = String(decoding: self[..<(slash - 1)], as: UTF8.self).drop {
            $0.isWhitespace || ",|['\"".contains($0)
        }
        let authority = self[(slash + 2)...].prefix { !"/?".utf8.contains($0) }
        let hasPassword = authority.drop { $0 != UInt8(ascii: ":") }.contains(UInt8(ascii: "@"))
        guard URLScheme(text) == nil else { return String(text) }
        // An unknown scheme is not shown, because it may contain the password of an earlier entry.
        return hasPassword ? "…" : nil
    }
}
