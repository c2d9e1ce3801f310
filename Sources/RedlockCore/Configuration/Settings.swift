/// The user's settings. The defaults are defined only here, and the library, the command-line tool, the simulator and
/// the tests all use them.
///
/// `Redlock.Configuration` documents the settings and checks their ranges. Decisions read the ``Policy`` that is
/// derived from the settings.
package struct Settings: Sendable {
    package static let standard = Settings()
    package static let defaultTTL = Nanoseconds.seconds(30)

    /// The time that one round trip may take before the node is considered late; see LateReplies.swift.
    package var nodeTimeout = Nanoseconds.milliseconds(500)
    /// The timeout for connecting to a node, including the handshake that identifies the server.
    package var connectTimeout = Nanoseconds.seconds(2)
    /// Whether to quarantine a node that may have lost locks. A quarantined node grants no new locks; see
    /// ``DataLossTracker``.
    package var quarantines = true
    /// ``ServerNames`` uses this length even if ``quarantines`` is false.
    package var quarantineLength = QuarantineLength.standard
    /// Whether to watch the wall clocks of the nodes and of this machine for forward jumps.
    package var watchesClocks = true
    /// The allowed clock drift between the client and a node, in parts per million: 10,000 is 1%.
    package var driftPartsPerMillion: Int64 = 10_000
    package var retryDelay = Nanoseconds.milliseconds(100)
    package var retryJitter = Nanoseconds.milliseconds(100)
    /// The delay after which a waiter retries if it receives no notification. The actual delay is between 1 and 1.5
    /// times this value.
    package var fallbackDelay = Nanoseconds.seconds(1)
    /// The holder is told to stop when this much of its lease is left, at most TTL / 2. Nil means TTL / 10.
    package var lossMargin: Nanoseconds?
    /// The initial and the maximum ``InFlightLimit`` of a node, in commands. Only tests and the simulator change this
    /// setting.
    package var inFlightLimit = Limits.inFlightLimit
    /// Whether a shutdown waits until undelivered releases (``Outbox``) have reached their nodes.
    package var awaitsOutboxes = true

    /// The longest validity that one grant or renewal gives, whatever its TTL.
    package var reliance: Nanoseconds { quarantines ? quarantineLength.reliance : .forever }
}
