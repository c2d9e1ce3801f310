internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

/// Reads the keys of one node periodically, outside the clients' network, and records every change.
final class KeyWatch: Sendable {
    /// The time between two probes, in nanoseconds.
    static let period: Int64 = 20_000_000
    /// How many probes pass between two readings of the expiries.
    private static let expiryPeriod = 25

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

    func start() {
        runOnThread { [self] in
            watch()
            finished.send()
        }
    }

    /// Stops the watch and waits for its end. A node that does not answer delays this by up to 2 s.
    func stop() {
        isStopped.withLock { $0 = true }
        finished.wait()
    }

    private func watch() {
        var client: (BlockingClient, port: UInt16)?
        var known = Array(repeating: "", count: options.resources)
        let keys = (0..<options.resources).map(LiveKeys.key)
        var count = 0
        while !isStopped.withLock({ $0 }) {
            let start = MachineClock.now()
            let port = node.port
            if client?.port != port { client = (try? BlockingClient(port: port)).map { ($0, port) } }
            if keepsBusy { _ = client?.0.command("SET", "redlock-live-busy", "1", "PX", "1000") }
            let from = MachineClock.now()
            let answer = client?.0.command(["MGET"] + keys)
            let to = MachineClock.now()
            switch answer {
            case .array(let values) where values.count == keys.count:
                let before = known
                record(values, known: &known, at: from)
                history.recordProbe(LiveHistory.Probe(from: from, to: to), of: node.index)
                count += 1
                // Another library may set the expiry of a new key a moment too late.
                let hasNewKeys = options.lock == .adapter && options.scripted && known != before
                if hasNewKeys || count % Self.expiryPeriod == 0, let connection = client?.0 {
                    checkExpiries(connection, values: values)
                }
            case nil: client = nil
            // Usually the node is loading its data. Nothing was seen.
            default: break
            }
            MachineClock.sleep(until: start + Self.period)
        }
    }

    private func record(_ values: [BlockingClient.Answer], known: inout [String], at time: Int64) {
        for (resource, value) in values.enumerated() {
            var ownerID = ""
            if case .string(let text) = value { ownerID = LiveKeys.ownerID(in: text) }
            guard ownerID != known[resource] else { continue }
            known[resource] = ownerID
            history.add(LiveRecord(.key(node: node.index, resource: resource, ownerID: ownerID), at: time))
        }
    }

    /// Checks that every key expires, and not later than the library sets it.
    private func checkExpiries(_ client: BlockingClient, values: [BlockingClient.Answer]) {
        for case (let resource, .string(let value)) in values.enumerated() {
            let key = LiveKeys.key(of: resource)
            // The time may be that of a later key, unless the value is still the same.
            guard case .integer(let left) = client.command("PTTL", key),
                case .string(value) = client.command("GET", key)
            else { continue }
            if options.lock == .adapter {
                history.add(
                    LiveRecord(
                        .expiry(node: node.index, resource: resource, milliseconds: left), at: MachineClock.now()))
            }
            // A clock that is set back makes every key live longer.
            let isTooLong = left > LiveKeys.longestLife(of: value, options) / 1_000_000 && !node.clockWasSetBack
            if left == -1 || isTooLong {
                history.add(
                    LiveRecord(
                        .strangeExpiry(node: node.index, resource: resource, milliseconds: left),
                        at: MachineClock.now()))
            }
        }
    }
}
