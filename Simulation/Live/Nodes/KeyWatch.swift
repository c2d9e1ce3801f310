internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

/// Polls the keys of one node directly, bypassing the clients' proxies, and records every change.
final class KeyWatch: Sendable {
    /// The time between two probes, in nanoseconds.
    static let period: Int64 = 20_000_000
    /// How many probes pass between two checks of the expiries.
    private static let expiryPeriod = 25
    /// Returns the value and the PTTL of each key. Some libraries keep a lock in a hash or a sorted set, whose type
    /// stands for the value.
    private static let readScript = """
        local found = {}
        for index, key in ipairs(KEYS) do
            local value = redis.pcall('get', key)
            found[index] = {type(value) == 'table' and redis.call('type', key).ok or value or '', redis.call('pttl', key)}
        end
        return found
        """

    private let node: LiveNode
    private let options: SimulationOptions
    private let history: LiveHistory
    private let isStopped = Locked(false)
    private let finished = Signal()

    /// Whether it writes something at every probe. An idle server syncs a lone write at once, at any time within the
    /// second. A busy server syncs when the second is over, and the scenarios with a loss of power need this.
    private let keepsBusy: Bool

    init(_ node: LiveNode, options: SimulationOptions, history: LiveHistory) {
        self.node = node
        self.options = options
        keepsBusy = options.persistence == .aofEverySecond
        self.history = history
    }

    func start(keyFormat: KeyFormat) {
        runOnThread { [self] in
            watch((0..<options.resources).map(keyFormat.key))
            finished.send()
        }
    }

    /// Stops the watch and waits for its end. A node that does not answer delays this by up to 2 s.
    func stop() {
        isStopped.withLock { $0 = true }
        finished.wait()
    }

    private func watch(_ keys: [String]) {
        var client: (BlockingClient, port: UInt16)?
        var known = Array(repeating: "", count: options.resources)
        var count = 0
        while !isStopped.withLock({ $0 }) {
            let start = MachineClock.now()
            let port = node.port
            if client?.port != port { client = (try? BlockingClient(port: port)).map { ($0, port) } }
            if keepsBusy { _ = client?.0.command("SET", "redlock-live-busy", "1", "PX", "1000") }
            let from = MachineClock.now()
            let answer = client?.0.command(["EVAL", Self.readScript, "\(keys.count)"] + keys)
            let to = MachineClock.now()
            switch answer {
            case .array(let pairs) where pairs.count == keys.count:
                count += 1
                for case (let resource, .array(let pair)) in pairs.enumerated() {
                    guard case .string(let value) = pair.first, case .integer(let left) = pair.last else { continue }
                    record(value, of: resource, known: &known[resource], at: from)
                    if count % Self.expiryPeriod == 0 { checkExpiry(left, of: resource, value: value) }
                    guard options.scripted else { continue }
                    history.add(LiveRecord(.expiry(node: node.index, resource: resource, milliseconds: left), at: to))
                }
                history.recordProbe(LiveHistory.Probe(from: from, to: to), of: node.index)
            case nil: client = nil
            // Usually the node is loading its data. Nothing was seen.
            default: break
            }
            MachineClock.sleep(until: start + Self.period)
        }
    }

    private func record(_ value: String, of resource: Int, known: inout String, at time: Int64) {
        let ownerID = LiveKeys.ownerID(in: value)
        guard ownerID != known else { return }
        known = ownerID
        history.add(LiveRecord(.key(node: node.index, resource: resource, ownerID: ownerID), at: time))
    }

    /// Checks that the key expires, and not later than the library sets it.
    private func checkExpiry(_ milliseconds: Int64, of resource: Int, value: String) {
        // A clock that is set back makes every key live longer.
        let isTooLong = milliseconds > LiveKeys.longestLife(of: value, options) / 1_000_000 && !node.clockWasSetBack
        guard milliseconds == -1 || isTooLong else { return }
        history.add(
            LiveRecord(
                .strangeExpiry(node: node.index, resource: resource, milliseconds: milliseconds), at: MachineClock.now()
            ))
    }
}
