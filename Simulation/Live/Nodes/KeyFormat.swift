internal import RedlockServers
internal import RedlockSimulation

/// The mapping from a lock's name to its key, in the library under test.
///
/// Most libraries put a prefix before the name, and some keep counters or waiters in additional keys. To find the
/// lock's key, a trial run on private servers acquires one lock and releases it. *Among the keys that contain the name
/// while the lock is held, the first key to disappear after the release is the lock's key.* If there is no such key,
/// the key is assumed to be the name itself.
package struct KeyFormat: Sendable {
    /// The key of the first lock.
    fileprivate var example = LiveKeys.key(of: 0)

    func key(of resource: Int) -> String { example.replacing(LiveKeys.key(of: 0), with: LiveKeys.key(of: resource)) }
}

extension KeyFormat {
    /// Rehearses with the adapter of a run, if it has one and starts its own Redis servers. Usually takes a second.
    package init(rehearsing setup: LiveRun.Setup) throws {
        guard setup.adapter != nil, setup.cluster == nil, setup.schedule.options.stores.isEmpty else { return }
        var rehearsal = setup
        rehearsal.schedule = FaultSchedule(
            builtIn: "nodes \(setup.schedule.options.nodes)\nclients 1\nat 0s client 1 acquires")
        rehearsal.schedule.options.lock = .adapter
        if let key = try LiveRun(rehearsal).findLockKey() { example = key }
    }
}

extension LiveRun {
    private static let rehearsalTTL = 3 * Format.second
    /// Lets the acquire reach every node, and lets short-lived keys of the acquire expire.
    private static let rehearsalHold = 600 * Format.millisecond

    fileprivate func findLockKey() throws -> String? {
        defer { cleanUp() }
        try startNodes()
        try declareEmpty()
        try startClients()
        clients[0].tell(.acquire(worker: 0, resource: 0, ttl: Self.rehearsalTTL, wait: 0, autoRenew: false))
        guard try poll({ tally.latestHolder(at: MachineClock.now()) }) != nil else { return nil }
        MachineClock.sleep(until: MachineClock.now() + Self.rehearsalHold, atMost: Self.rehearsalHold)
        let held = nodes[0].keys(containing: LiveKeys.key(of: 0)).sorted { $0.count < $1.count }
        clients[0].tell(.release(worker: 0))
        return try poll {
            let left = nodes[0].keys(containing: LiveKeys.key(of: 0))
            return held.first { !left.contains($0) }
        }
    }

    /// Waits for a value for one TTL, so that the key is found even if the library fails to release it.
    private func poll<Value>(_ read: () -> Value?) throws -> Value? {
        let deadline = MachineClock.now() + Self.rehearsalTTL
        while MachineClock.now() < deadline, !isInterrupted {
            try checkProgress()
            if let value = read() { return value }
            MachineClock.sleep(until: deadline, atMost: KeyWatch.period)
        }
        return read()
    }
}
