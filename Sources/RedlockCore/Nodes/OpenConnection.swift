/// A node's open connection for commands, and the state of the checks on it.
struct OpenConnection: Sendable {
    let id: ConnectionID
    let openedAt: Instant
    var probedAt: Instant
    /// Whether the next probe reads back a record that this client has written.
    var isReadingBack = false
    /// The dial of a ``Confirmation`` that is under way.
    @Boxed var confirmationDial: Dial?
    /// Since when votes fail for lack of a confirmation; nil if they do not.
    var unconfirmedSince: Instant?

    init(_ dial: Dial, at now: Instant) {
        id = dial.id
        openedAt = now
        // The handshake is the first probe.
        probedAt = dial.startedAt
    }

    /// Until when requests wait for a confirmation ; nil if they need not wait.
    ///
    /// - Parameter queuedSince: When the oldest of the ``QueuedCommands`` came.
    func confirmationExpectedBy(queuedSince: Instant, at context: borrowing Context) -> Instant? {
        let connectTimeout = context.policy.connectTimeout
        // A dial to a SQL server may outlast the attempt that waits for it.
        if queuedSince + connectTimeout < context.now, let confirmationDial { return confirmationDial.deadline }
        return unconfirmedSince.map { $0 + connectTimeout }
    }
}
