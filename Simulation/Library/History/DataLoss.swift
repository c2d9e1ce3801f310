import RedlockCore

/// A restart, a failover, a flush or an eviction on a node, and whether the node's replies have since revealed the loss
/// to each client.
struct DataLoss: Sendable {
    let at: Int64
    private var isEviction = false
    /// The rate of the fastest clock since then, in parts per billion off true time.
    private(set) var fastestRate: Int64 = 0
    /// For each client, whether the node's last answer concealed the loss.
    private(set) var isHidden: [Bool]
    /// For each client, when the node first revealed the loss.
    private var shownAt: [Int64]
    /// The clients whose write of the data-loss marker failed with an error from the node.
    private var refusedClients: Set<Int> = []
    /// For each reading of the node's clock, in milliseconds, the time at which the node first reported it.
    private var readings: [Int64: Int64] = [:]
    /// The data-loss markers that were stored after the loss.
    private var newMarkers: [String?] = []

    /// - Parameters:
    ///   - earlier: The node's previous loss. A node that conceals that one conceals this one too, until it answers
    ///     again.
    ///   - isNoticed: Whether to assume that clients notice the loss at once, because the history has no handshakes.
    init(at time: Int64, after earlier: DataLoss?, clients: Int, isNoticed: Bool) {
        at = time
        isHidden = earlier?.isHidden ?? Array(repeating: false, count: clients)
        shownAt = Array(repeating: isNoticed ? time : Clock.never, count: clients)
    }

    /// - Parameter hiddenFrom: The clients that cannot read the node's count of evictions.
    init(evictionAt time: Int64, after earlier: DataLoss?, clients: Int, hiddenFrom: [Int]) {
        self.init(at: time, after: earlier, clients: clients, isNoticed: false)
        isEviction = true
        for client in hiddenFrom { isHidden[client] = true }
    }

    /// The start of the quarantine; ``Clock/never`` while no client knows of the loss.
    var noticedAt: Int64 { shownAt.reduce(Clock.never, min) }

    /// A restored snapshot of a server's memory makes an old marker look valid. So does an eviction without its count.
    private func isConcealed(by serverInfo: ServerInfo) -> Bool {
        if isEviction { return serverInfo.evictions == nil }
        let record = serverInfo.marker.flatMap(DataLossMarker.init)
        let isValid = ![nil, .deposed].contains(record) && record?.incarnation == serverInfo.incarnation
        return isValid && !newMarkers.contains(serverInfo.marker)
    }

    /// Records that the client will count no further vote of this node before it has seen `serverInfo`. If `serverInfo`
    /// reveals the loss, the loss is no longer hidden from that client.
    mutating func deliver(_ serverInfo: ServerInfo, to client: Int) {
        if !isConcealed(by: serverInfo) { isHidden[client] = false }
    }

    mutating func show(_ serverInfo: ServerInfo, to client: Int, at now: Int64) {
        let passesOldMarker = isConcealed(by: serverInfo)
        if passesOldMarker { isHidden[client] = true }
        if newMarkers.isEmpty, let reading = serverInfo.clock?.millisecondsRoundedUp {
            readings[reading] = readings[reading] ?? now
        }
        if !passesOldMarker, !refusedClients.contains(client) { shownAt[client] = min(shownAt[client], now) }
    }

    /// The quarantine does not begin while the node refuses writes, because holders could not reclaim.
    mutating func observe(_ command: HistoryRecord.Execution) {
        guard case .replaceMarker(let text, _) = command.operation else { return }
        if command.isGranted {
            let readAt = DataLossMarker(text).flatMap { readings[$0.noticedAt.millisecondsRoundedUp] } ?? Clock.never
            // A write that was delayed from before this loss stores an old marker, as a restored snapshot does.
            guard readAt < Clock.never || !newMarkers.isEmpty else { return }
            newMarkers.append(text)
            shownAt[command.client] = min(shownAt[command.client], readAt)
            refusedClients = []
        } else if command.effect == .errorReply, newMarkers.isEmpty {
            refusedClients.insert(command.client)
            shownAt[command.client] = Clock.never
        }
    }

    mutating func observe(clockRate: Int64) { fastestRate = max(fastestRate, clockRate) }
}

/// What a node's grant is worth to a client, by "Restarts and failovers" in docs/guarantees.md.
enum Standing: Sendable {
    case quarantined, trusted
}

extension RunState {
    /// Clients measure the quarantine by their own clocks and by that of the node, so this takes the fastest of them.
    func standing(of node: Int, for client: Int, at moment: Int64) -> Standing {
        guard options.toleratesAmnesia, let loss = nodes[node].dataLoss, !loss.isHidden[client] else { return .trusted }
        guard loss.noticedAt <= moment else { return .quarantined }
        let fastest = Clock(
            reading: nodes[node].clockGain(since: loss.noticedAt), rate: loss.fastestRate, at: loss.noticedAt)
        return fastest.reading(at: moment) < options.quarantine(of: client) ? .quarantined : .trusted
    }
}
