internal import RedlockPlatform

/// Collects the observations (``LiveRecord``) of a live run, in the order of their arrival.
final class LiveHistory: Sendable {
    private struct State {
        var records: [LiveRecord] = []
        var ownerIDs: Set<String> = []
        /// When the keys of each node were read: from the request to the answer.
        var probes: [[Probe]]
    }

    struct Probe: Sendable {
        let from: Int64
        let to: Int64
    }

    /// The largest number of records. A run that has more was too long.
    static let limit = 20_000_000

    private let state: Locked<State>

    init(nodes: Int) {
        state = Locked(State(probes: Array(repeating: [], count: nodes)))
    }

    func add(_ record: LiveRecord) {
        state.withLock { if $0.records.count < Self.limit { $0.records.append(record) } }
    }

    /// Records the first appearance of an owner ID.
    func recordAttempt(ownerID: String, resource: Int, client: Int, at time: Int64) {
        state.withLock { state in
            guard state.ownerIDs.insert(ownerID).inserted else { return }
            state.records.append(LiveRecord(.attempt(ownerID: ownerID, resource: resource), at: time, client: client))
        }
    }

    func recordProbe(_ probe: Probe, of node: Int) {
        state.withLock { $0.probes[node].append(probe) }
    }

    var snapshot: (records: [LiveRecord], probes: [[Probe]]) { state.withLock { ($0.records, $0.probes) } }
}
