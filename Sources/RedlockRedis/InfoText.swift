internal import RedlockPlatform

/// A reply to INFO: lines `name:value`, and headings without a colon.
package struct InfoText {
    private var fields: [Substring: Substring] = [:]

    package init(_ text: String) {
        add(text)
    }

    /// Adds another section of the same server. If a name occurs twice, its first value counts.
    ///
    /// By bytes, because clients read this every second, and a search by characters takes several times as long.
    package mutating func add(_ text: String) {
        for line in text.utf8.split(whereSeparator: { $0 == UInt8(ascii: "\r") || $0 == UInt8(ascii: "\n") }) {
            guard line.first != UInt8(ascii: "#"), let colon = line.firstIndex(of: UInt8(ascii: ":")) else { continue }
            let name = Substring(line[..<colon])
            if fields[name] == nil { fields[name] = Substring(line[line.index(after: colon)...]) }
        }
    }

    /// The value as the server sent it. Pass it through ``printable(_:)`` before you print it.
    package subscript(name: String) -> Substring? { fields[name[...]] }

    /// Most characters of a value that are quoted, before any is escaped.
    private static let quotedCharacters = 40

    /// Shortens and escapes a value from a server.
    package static func printable(_ value: some StringProtocol) -> String {
        value.excerpt(quotedCharacters)
    }

    /// The server's mode: `standalone`, `cluster` or `sentinel`. Valkey may call the field `server_mode`.
    package var mode: Substring? { self["redis_mode"] ?? self["server_mode"] }
}
