/// Tracks whether a node rejects this client's settings: the user, password, database or certificates.
///
/// A client with wrong settings should give up, because retrying does not help. But a node may also deny access briefly
/// while an operator changes a user, and running leaders must survive that. The rule: *if the node has never accepted
/// this client, a denial is final at once. Otherwise the denial becomes final after ``grace``.*
struct Denial: Sendable {
    static let grace = Nanoseconds.seconds(30)

    private var wasAccepted = false
    /// When the denial becomes final; the distant future while the node is not rejecting this client.
    private(set) var finalAt = Instant.distantFuture

    mutating func recordAcceptance() {
        wasAccepted = true
        forget()
    }

    mutating func recordDenial(at now: Instant) { finalAt = min(finalAt, wasAccepted ? now + Self.grace : now) }

    mutating func forget() { finalAt = .distantFuture }
}
