/// A node's open command connection, and the state of the checks that run on that connection.
struct OpenConnection: Sendable {
    let id: ConnectionID
    let openedAt: Instant
    var probedAt: Instant
    /// Whether this client has just written the ``DataLossMarker``, and the next probe will read it back.
    var isReadingBack = false
    /// The time since which commands have been failing because no second connection has confirmed that this server is
    /// still the primary (``PrimaryCheck``). Normally nil.
    var unconfirmedSince: Instant?

    init(_ dial: Dial, at now: Instant) {
        id = dial.id
        openedAt = now
        // The handshake returns the same server info as a probe, so it counts as the first probe.
        probedAt = dial.startedAt
    }

}
