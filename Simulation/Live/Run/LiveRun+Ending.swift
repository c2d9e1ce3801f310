internal import RedlockServers
internal import RedlockSimulation

// Ends a live run after the last fault: stops all processes gracefully, and checks that no key is left.

extension LiveRun {
    /// - Parameter end: When the run has ended. The checker reads no later record.
    func stopClients(at end: Int64) {
        if let note = usage.end(with: usages()) { notes.append(note) }
        for client in clients { client.proxy.heal() }
        for client in clients { client.beginStop() }
        let seconds = 30 + Int((options.wait + options.ttl + options.nodeTimeout * 4) / 1_000_000_000)
        for client in clients where !client.finish(withinSeconds: seconds) {
            history.add(LiveRecord(.unanswered, at: end, client: client.index))
        }
    }

    /// Waits until all keys are gone, and records keys that are left. At this point every lock is released or waits for
    /// its TTL.
    func drainKeys() {
        let setBack = schedule.faults.reduce(Int64(0)) {
            $1.kind == .skewNode ? $0 + max(0, -$1.amount) : $0
        }
        let life = max(options.ttl, LiveKeys.longestReservation(options))
        let limit = MachineClock.now() + life + life / 5 + min(setBack, 4 * options.ttl) + 2_000_000_000
        while true {
            let left = nodes.flatMap { node in
                (0..<options.resources).compactMap { resource -> LiveRecord? in
                    guard case .integer(let time) = node.keyExpiry(resource), time != -2 else { return nil }
                    return LiveRecord(
                        .keyLeft(node: node.index, resource: resource, milliseconds: time), at: MachineClock.now())
                }
            }
            if left.isEmpty { return }
            guard MachineClock.now() < limit, !isInterrupted else {
                if !isInterrupted { for record in left { history.add(record) } }
                return
            }
            MachineClock.sleep(until: limit, atMost: 100_000_000)
        }
    }

    func cleanUp() {
        // Work that has begun is finished first. After this, nothing starts a server again.
        wait(for: nodeQueues + clientQueues)
        for client in clients { client.kill() }
        for client in clients { client.proxy.stop() }
        for watch in watches { watch.stop() }
        for node in nodes {
            node.stop()
            // Containers keep running, so our keys must be deleted.
            if setup.cluster != nil { for resource in 0..<options.resources { node.forget(resource) } }
        }
        reaper.dismiss()
    }

    /// The resources that each process uses now.
    func usages() -> [(name: String, usage: ProcessUsage)] {
        var usages = clients.compactMap(\.usage)
        for node in nodes {
            if let usage = node.usage { usages.append(("\(node: node.index), process \(usage.id)", usage)) }
        }
        return usages
    }
}
