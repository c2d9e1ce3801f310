/// What a user can choose. These are the only defaults: the library, the command, the simulator and the tests all begin with them.
///
/// `Redlock.Configuration` documents the settings and checks their ranges. Decisions read the ``Policy`` that follows from them.
package struct Settings: Sendable {
    package static let standard = Settings()
    package static let defaultTTL = Nanoseconds.seconds(30)

    /// How long one round trip may take before the node is late; see LateReplies.swift.
    package var nodeTimeout = Nanoseconds.milliseconds(500)
    /// How long a node may take to be connected and identified.
    package var connectTimeout = Nanoseconds.seconds(2)
    /// Whether a node that may have lost locks grants no new ones for a time; see ``DataLossTracker``.
    package var quarantines = true
    /// The recovery time also applies with the quarantine off, to aliases.
    package var quarantineTimes = QuarantineTimes.standard
    /// Whether to watch the wall clocks of the nodes and of this machine.
    package var watchesClocks = true
    /// By how much the rates of clocks may differ, in parts per million of the TTL.
    package var driftPartsPerMillion: Int64 = 10_000
    package var retryDelay = Nanoseconds.milliseconds(100)
    package var retryJitter = Nanoseconds.milliseconds(100)
    /// The shortest time after which a waiter that gets no notification asks again; the longest is half as much again.
    package var fallbackDelay = Nanoseconds.seconds(1)
    /// How long before the end of validity a loss is reported; nil for a tenth of the TTL.
    package var lossMargin: Nanoseconds?
    /// The initial and the greatest ``InFlightLimit`` of a node, in commands. Only tests and the simulator change it.
    package var inFlightLimit = Limits.inFlightLimit
    /// Whether a shutdown waits for the ``Outbox`` of a node. It must not if a test's clock stands still.
    package var awaitsOutboxes = true
}
