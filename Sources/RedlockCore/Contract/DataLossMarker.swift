/// What clients keep on a node about its last loss of data: one small value without an expiry. See ``DataLossTracker`` for the rule.
///
/// It holds facts and no settings, so no client can lengthen the quarantine of another.
package struct DataLossMarker: Hashable, Sendable, CustomStringConvertible {
    /// What the client that wrote the record found. A later case never has a shorter quarantine.
    package enum Cause: String, CaseIterable, Comparable, Sendable {
        /// The node is known to be new, because an operator has said so.
        case declaredEmpty = "empty"
        /// Nothing showed that the node had been used before. It may be new, or may have lost everything.
        case firstUse = "first-use"
        /// The node had been used, and was restarted, replaced or flushed.
        case lostData = "lost-data"
        /// An operator has overwritten the record, after restoring a backup.
        case restored

        package static func < (left: Cause, right: Cause) -> Bool { allCases.prefix { $0 != right }.contains(left) }
    }

    /// The end of the record's key on Redis, after the key prefix.
    package static let name = "redlock:node"

    /// What a client leaves on a primary that was replaced. It holds for no incarnation.
    package static let deposed = DataLossMarker(incarnation: "deposed", id: 0, cause: .lostData)

    /// The ``ServerInfo/incarnation`` for which the record holds.
    package var incarnation: String
    /// Random, so that a record which was lost and written again differs from the old one.
    package var id: UInt64
    package var cause: Cause
    /// When a client first noticed the loss, as the time since 1970 on the node's clock.
    package var noticedAt: Nanoseconds

    /// - Parameter incarnation: Nil for a server that does not say who it is.
    package init(incarnation: String?, id: UInt64, cause: Cause, noticedAt: Nanoseconds = .zero) {
        self.incarnation = incarnation ?? "unknown"
        self.id = id
        self.cause = cause
        self.noticedAt = noticedAt
    }

    /// The stored text: four words, with the time in milliseconds.
    package var description: String {
        "\(incarnation) \(String(id, radix: 16)) \(cause.rawValue) \(noticedAt.millisecondsRoundedUp)"
    }

    /// Reads the ``description``; nil for any other text, such as the `restored` that operators write.
    package init?(_ text: String) {
        let words = text.utf8.split(separator: UInt8(ascii: " ")).map(Substring.init)
        guard words.count == 4, let id = UInt64(words[1], radix: 16), let cause = Cause(rawValue: String(words[2])),
            let milliseconds = Int64(words[3])
        else { return nil }
        self.init(
            incarnation: String(words[0]), id: id, cause: cause,
            noticedAt: Nanoseconds(clampingMilliseconds: milliseconds))
    }
}
