/// A node's open command connection, and the state of the checks that run on that connection.
struct OpenConnection: Sendable {
    let id: ConnectionID
    let openedAt: Instant
    var probedAt: Instant
    /// Whether the next probe reads back a data-loss marker that this client has just written.
    var isReadingBack = false
    /// When commands began to fail because no new connection could be opened to confirm that the server is still the
    /// primary. Nil if commands are not failing for that reason.
    var unconfirmedSince: Instant?

    init(_ dial: Dial, at now: Instant) {
        id = dial.id
        openedAt = now
        // The handshake returns the same server info as a probe, so it counts as the first probe.
        probedAt = dial.startedAt
    }

}
