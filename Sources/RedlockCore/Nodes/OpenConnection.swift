/// A node's open connection for commands, and the state of the checks on it.
struct OpenConnection: Sendable {
    let id: ConnectionID
    let openedAt: Instant
    var probedAt: Instant
    /// Whether the next probe reads back a record that this client has written.
    var isReadingBack = false
    /// Since when votes fail for lack of a confirmation; nil if they do not.
    var unconfirmedSince: Instant?

    init(_ dial: Dial, at now: Instant) {
        id = dial.id
        openedAt = now
        // The handshake is the first probe.
        probedAt = dial.startedAt
    }

}
