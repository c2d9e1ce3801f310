import RedlockCore

/// Checks that what a follower shows was true a short time ago:
///
/// - A leader's key was on a quorum, and the value and the token are those of its lease.
/// - "No leader" means that no lease was valid and announced.
///
/// The time is that of one poll and one slow read. In a run without faults, it is a few round trips for a leader that
/// announces, and no follower may be without an answer.
struct TrueLeaders: Monitor {
    private struct Shown {
        let leadership: Leadership
        let attempt: Int32
        let since: Int64
    }

    private static let interval = 50 * Format.millisecond

    private let isCalm: Bool
    /// By client, and then by resource.
    private var shown: [[Shown?]] = []
    /// For each attempt, the time until which each node had its key. The nodes' present keys are not included.
    private var heldUntil: [Int32: [Int: Int64]] = [:]
    /// The time of the first renewal of each lease, which has written its announcement to a quorum.
    private var announcedAt: [Int: Int64] = [:]
    private(set) var deadline: Int64 = 0

    init(isCalm: Bool) { self.isCalm = isCalm }

    var readsTraffic: Bool { true }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        if shown.isEmpty { shown = run.clients.map { _ in Array(repeating: nil, count: run.options.resources) } }
        switch event {
        case .before(.keys(let node, let resource, _, _)):
            for key in run.nodes[node].keys[resource] {
                heldUntil[key.attempt, default: [:]][node] = end(of: key, on: node, in: run)
            }
        case .after(.clientBegan(let client, _, _)): shown[client] = shown[client].map { _ in nil }
        case .after(.extended(let caller, _)):
            if let lease = run.lease(of: caller), lease.fencingToken != nil, announcedAt[lease.id] == nil {
                announcedAt[lease.id] = run.now
            }
        case .after(.toldOfLeader(let client, let resource, let leadership, let attempt)):
            shown[client][resource] = Shown(leadership: leadership, attempt: attempt, since: run.now)
            if let leader = leadership.leader { checkValue(of: leader, attempt: attempt, in: run, findings: &findings) }
        case .deadline:
            deadline = run.now + Self.interval
            for client in shown.indices {
                for resource in shown[client].indices { check(client, resource, in: run, findings: &findings) }
            }
        default: break
        }
    }

    private func end(of key: HistoryRecord.Key, on node: Int, in run: RunState) -> Int64 {
        min(run.nodes[node].clock.time(of: (key.expiresAt + 1) * Format.millisecond), run.now)
    }

    private func checkValue(of leader: Leadership.Leader, attempt: Int32, in run: RunState, findings: inout Findings) {
        guard attempt >= 0 else { return findings.violate(.leader, message: "a follower showed an unknown owner") }
        let (client, resource) = (run[attempt: attempt].client, run[attempt: attempt].resource)
        let token = run[attempt: attempt].lease.flatMap { run.leases[$0].fencingToken }
        let expected = token.map { Announcement(fencingToken: $0, encodedText: String(client)) }
        findings.expect(
            leader.announcement == expected && (token != nil) == run.options.wantsToken(client, for: resource), .leader,
            else: "a follower showed \(run.name(attempt)) as the leader, without the value and the token of its term")
    }

    private func check(_ client: Int, _ resource: Int, in run: RunState, findings: inout Findings) {
        guard let shown = shown[client][resource] else { return }
        let process = run.clients[client]
        let start = run.now - delay(of: shown, in: run)
        guard process.isRunning, !process.isShuttingDown, process.faults.isQuiet(since: start) else { return }
        let text = "\(client: client) has shown since \(Format.seconds(shown.since))"
        switch shown.leadership {
        case .leader:
            let nodes = process.nodes.filter { hadKey(of: shown.attempt, on: $0, since: start, in: run) }
            findings.expect(
                process.margin(without: nodes) <= 0, .leader,
                else: "\(text) that \(run.name(shown.attempt)) leads, but no quorum had that lease")
        case .noLeader where run.keptAllKeys(for: client):
            let lease = run.leases.open.first { $0.resource == resource && announcedAt[$0.id] ?? .max < start }
            findings.expect(
                lease == nil, .leader,
                else: "\(text) that nobody leads, but \(lease?.holder ?? "") does")
        case .unknown where isCalm:
            findings.expect(shown.since > start, .leader, else: "\(text) no answer, although nothing has failed")
        case .noLeader, .unknown: break
        }
    }

    /// The time by which a follower may be behind.
    private func delay(of shown: Shown, in run: RunState) -> Int64 {
        let options = run.options
        let isAnnounced = shown.leadership.leader.map { $0.announcement != nil } ?? true
        let isNotified = options.stores.isEmpty
        guard isCalm, isAnnounced, isNotified else {
            let policy = Policy(options.librarySettings(of: 0), stores: options.stores.map(\.capabilities) + [.redis])
            let slowRead = max(policy.lateReplyTimeout.count, 3 * Format.second, 24 * options.nodeTimeout)
            return (options.fallbackDelay * 3 / 2 + slowRead + policy.quorumWait.count) * 5 / 4
        }
        return 8 * options.roundTrip + 20 * Format.millisecond
    }

    private func hadKey(of attempt: Int32, on node: Int, since start: Int64, in run: RunState) -> Bool {
        // The keys of a former primary are not in the history. ``Validity`` checks for how long clients count it.
        guard run.nodes[node].deposal == nil else { return true }
        let present = run.nodes[node].keys[run[attempt: attempt].resource].first { $0.attempt == attempt }
        return max(present.map { end(of: $0, on: node, in: run) } ?? .min, heldUntil[attempt]?[node] ?? .min) >= start
    }
}

extension RunState {
    /// Whether a key can only have ended by its expiry or a release, or in a way that begins a quarantine for this
    /// client that outlasts every lease.
    fileprivate func keptAllKeys(for client: Int) -> Bool {
        let isProtected =
            options.toleratesAmnesia && options.clientSettings.isEmpty && clients[client].quarantine >= .seconds(8)
        return ratesDifferedAt < 0
            && nodes.allSatisfy { node in
                node.unseenLossAt < 0 && node.deposal == nil && node.clockGain(since: 0) == 0
                    && (isProtected || node.dataLoss == nil)
            }
    }
}
