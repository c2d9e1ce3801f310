/// A node's open command connection, and the state of the checks that run on that connection.
struct OpenConnection: Sendable {
    let id: ConnectionID
    let openedAt: Instant
    var probedAt: Instant
    /// Whether this client has just written the ``DataLossMarker``, and the next probe will read it back.
    var isReadingBack = false
    /// The start of the current period in which commands fail because the ``PrimaryCheck`` cannot connect. Nil outside
    /// such a period.
    var unconfirmedSince: Instant?

    init(_ dial: Dial, at now: Instant) {
        id = dial.id
        openedAt = now
        // The handshake returns the same server info as a probe, so it counts as the first probe.
        probedAt = dial.startedAt
    }

}
