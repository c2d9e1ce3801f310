/// What clients keep on a node about the node itself: one small value without an expiry. See ``NodeMemory`` for the rule.
package struct NodeRecord: Hashable, Sendable, CustomStringConvertible {
    /// The end of the record's key on Redis, after the key prefix.
    package static let name = "redlock:node"

    /// The ``NodeFacts/incarnation`` for which the record holds.
    package var incarnation: String
    /// Random, so that a record which was lost and written anew differs from the old one.
    package var id: UInt64
    /// When the node may grant, as the time since 1970 on its own clock.
    package var grantsFrom: Nanoseconds
    /// The largest maximum TTL of the node's clients; zero if no client has used the node.
    package var maximumTTL: Nanoseconds

    /// - Parameter incarnation: Nil for a server that does not say who it is.
    package init(incarnation: String?, id: UInt64, grantsFrom: Nanoseconds = .zero, maximumTTL: Nanoseconds = .zero) {
        (self.incarnation, self.id) = (incarnation ?? "unknown", id)
        (self.grantsFrom, self.maximumTTL) = (grantsFrom, maximumTTL)
    }

    /// The stored text: four words, with times in milliseconds.
    package var description: String {
        "\(incarnation) \(String(id, radix: 16)) \(grantsFrom.millisecondsRoundedUp) \(maximumTTL.millisecondsRoundedUp)"
    }

    /// Reads the ``description``; nil for any other text. So any other text begins a quarantine: operators write `restored`, and
    /// clients `deposed`.
    package init?(_ text: String) {
        let words = text.split(separator: " ")
        guard words.count == 4, let id = UInt64(words[1], radix: 16), let end = Int64(words[2]),
            let ttl = Int64(words[3]), ttl <= Limits.maximumTTL.millisecondsRoundedUp
        else { return nil }
        self.init(
            incarnation: String(words[0]), id: id, grantsFrom: Nanoseconds(clampingMilliseconds: end),
            maximumTTL: Nanoseconds(clampingMilliseconds: ttl))
    }
}
