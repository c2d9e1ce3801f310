internal import RedlockText

/// A parsed reply to `INFO`, which consists of `name:value` lines and section headings.
package struct InfoText {
    private var fields: [Substring: Substring] = [:]

    package init(_ text: String) {
        add(text)
    }

    /// Parses another `INFO` section from the same server. If a field occurs twice, the first value is kept.
    ///
    /// The text is scanned as bytes, because clients parse it every second, and scanning characters is several times
    /// slower.
    package mutating func add(_ text: String) {
        for line in text.utf8.split(whereSeparator: { $0 == UInt8(ascii: "\r") || $0 == UInt8(ascii: "\n") }) {
            guard line.first != UInt8(ascii: "#"), let colon = line.firstIndex(of: UInt8(ascii: ":")) else { continue }
            let name = Substring(line[..<colon])
            if fields[name] == nil { fields[name] = Substring(line[line.index(after: colon)...]) }
        }
    }

    /// The raw value of a field. Escape the value with ``printable(_:)`` before printing it.
    package subscript(name: String) -> Substring? { fields[name[...]] }

    /// Maximum number of characters of a value to quote in a message, counted before escaping.
    private static let quotedCharacters = 40

    /// Shortens and escapes a value from a server.
    package static func printable(_ value: some StringProtocol) -> String {
        value.excerpt(quotedCharacters)
    }

    /// The server's mode: `standalone`, `cluster` or `sentinel`. Valkey may call the field `server_mode`.
    package var mode: Substring? { self["redis_mode"] ?? self["server_mode"] }

    /// Whether the server is a replica; nil if it does not report its role.
    package var isReplica: Bool? { self["role"].map { $0 == "slave" || $0 == "replica" } }

    /// The policy by which the server evicts keys when its memory is full; nil if it evicts none, or hides its policy.
    var evictionPolicy: Substring? {
        self["maxmemory_policy"] == "noeviction" || self["maxmemory"] == "0" ? nil : self["maxmemory_policy"]
    }

    /// Whether a rewrite of the append-only file is running or due.
    var isRewritingLog: Bool { self["aof_rewrite_in_progress"] == "1" || self["aof_rewrite_scheduled"] == "1" }

    /// The fields of each replica that is `online`, such as `lag=0`; nil if the server does not list its replicas.
    var onlineReplicas: [[Substring]]? {
        guard let count = self["connected_slaves"].flatMap({ UInt8($0) }) else { return nil }
        return (0..<count).compactMap { self["slave\($0)"]?.split(separator: ",") }.filter {
            $0.contains("state=online")
        }
    }
}

extension [Substring] {
    /// The offset among the fields of a replica; nil on Dragonfly, which reports none.
    var replicaOffset: Int64? { first { $0.hasPrefix("offset=") }.flatMap { Int64($0.dropFirst("offset=".count)) } }
}
