import RedlockCore

/// The state of the command connection between one client and one node, and what the client has learned about the node,
/// as reconstructed from the history of the run.
struct ObservedConnection: Sendable {
    var faults = ObservedFaults()
    var unanswered = 0
    /// Zero for none.
    private(set) var connection: UInt32 = 0
    private(set) var readyAt = Clock.never
    /// Until when the client may treat the node as quarantined.
    private(set) var mayWaitUntil = -Clock.never
    /// Until when the client's own quarantine of the node may last.
    private(set) var quarantinedUntil = Instant.distantPast
    /// Until when the quarantine keeps other clients out, as far as this client can tell. It may reclaim for that long.
    private(set) var mayReclaimUntil = Instant.distantPast
    /// Whether the node's last answer to a probe had its count of evictions.
    private(set) var readsEvictions = true
    private var markerID: UInt64?

    /// - Parameter connection: Zero for a probe on the existing connection.
    mutating func meet(
        _ handshake: Handshake, over connection: UInt32, by client: ObservedClient, at now: Int64,
        options: SimulationOptions
    ) {
        if connection != 0 {
            self.connection = connection
            readyAt = now
            unanswered = 0
        }
        guard options.toleratesAmnesia, case .success(let serverInfo) = handshake.primary else { return }
        readsEvictions = serverInfo.evictions != nil
        let record = serverInfo.ownMarker
        let age = record.map { (serverInfo.clock ?? .zero) - $0.noticedAt } ?? .zero
        let hasChanged = markerID != nil && markerID != record?.id
        let length = client.quarantine
        quarantinedUntil = max(quarantinedUntil, client.time(at: now) + (hasChanged ? length : length - age))
        let shared = record?.cause == .durableRestart ? min(length, .seconds(3)) : length
        mayReclaimUntil = max(mayReclaimUntil, client.time(at: now) + shared - age)
        if age.count <= options.longestQuarantine || hasChanged {
            mayWaitUntil = now + options.longestQuarantine
        }
        markerID = record?.id
    }

    mutating func disconnect() {
        connection = 0
        readyAt = Clock.never
        unanswered = 0
    }

    mutating func endProcess() { markerID = nil }
}
