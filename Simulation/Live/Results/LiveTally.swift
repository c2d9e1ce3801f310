internal import RedlockPlatform
internal import RedlockSimulation

/// Counters of a live run in progress.
final class LiveTally: Sendable {
    private struct State {
        var asked = 0
        var grants = 0
        var losses = 0
        var faults = 0
        /// The number of open requests, by process.
        var waiting: [String: Int] = [:]
        /// Leases that are not released, and the ends of their validity.
        var open: [String: Int64] = [:]
        /// The leases that are neither lost nor released, in the order of their grants.
        var holders: [(hold: String, client: Int)] = []
        var healedGrants: [Int]
        var isHealed = false
    }

    private let state: Locked<State>

    init(resources: Int) {
        state = Locked(State(healedGrants: Array(repeating: 0, count: resources)))
    }

    func add(_ record: LiveRecord) {
        let process = "\(record.client)/\(record.epoch)"
        state.withLock { state in
            guard case .report(let report) = record.content else {
                guard case .clientGone = record.content else { return }
                state.waiting[process] = nil
                state.open = state.open.filter { !$0.key.hasPrefix(process + "#") }
                return
            }
            let hold = "\(process)#\(report.hold ?? 0)"
            if [.lost, .releasing].contains(report.kind) { state.holders.removeAll { $0.hold == hold } }
            switch report.kind {
            case .asked:
                state.asked += 1
                state.waiting[process, default: 0] += 1
            case .granted:
                state.grants += 1
                state.holders.append((hold, record.client))
                state.waiting[process, default: 1] -= 1
                state.open[hold] = report.value
                if state.isHealed, state.healedGrants.indices.contains(report.resource) {
                    state.healedGrants[report.resource] += 1
                }
            case .refused: state.waiting[process, default: 1] -= 1
            case .extended: state.open[hold] = max(state.open[hold] ?? 0, report.value)
            case .released: state.open[hold] = nil
            case .lost: state.losses += 1
            default: break
            }
        }
    }

    /// The client with the newest valid lease.
    func latestHolder(at now: Int64) -> Int? {
        state.withLock { state in state.holders.last { state.open[$0.hold, default: 0] > now }?.client }
    }

    func countFault() { state.withLock { $0.faults += 1 } }

    func beginHealed() { state.withLock { $0.isHealed = true } }

    /// Whether no request is open and every lease is over.
    func isQuiet(at now: Int64) -> Bool {
        state.withLock { state in !state.open.values.contains { $0 >= now } && !state.waiting.values.contains { $0 > 0 }
        }
    }

    func haveAllBeenGranted(_ count: Int) -> Bool { starved(count).isEmpty }

    func starved(_ count: Int) -> [Int] {
        state.withLock { state in state.healedGrants.indices.filter { state.healedGrants[$0] < count } }
    }

    var words: String {
        state.withLock {
            "\(Format.count($0.grants, "grant")) of \(Format.grouped($0.asked)) requested, "
                + "\(Format.count($0.losses, "loss", "losses")), \(Format.count($0.faults, "fault"))"
        }
    }
}
