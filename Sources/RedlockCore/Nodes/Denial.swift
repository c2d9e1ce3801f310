/// Whether a node rejects this client's settings: its user, its password, its database or its certificates.
///
/// Waiting does not cure a wrong URL. But a denial also occurs while an operator changes a user, and that must not end every leader.
/// The rule: *a denial is final at once if the node has never accepted this client, and otherwise when it has lasted for ``grace``.*
struct Denial: Sendable {
    static let grace = Nanoseconds.seconds(30)

    private var wasAccepted = false
    /// The distant future while the node does not deny.
    private(set) var finalAt = Instant.distantFuture

    mutating func recordAcceptance() {
        wasAccepted = true
        forget()
    }

    mutating func recordDenial(at now: Instant) { finalAt = min(finalAt, wasAccepted ? now + Self.grace : now) }

    mutating func forget() { finalAt = .distantFuture }
}
