import RedlockCore

/// Checks that, while no fault is active, a free lock with waiters is granted, and that the waiters wake up when the
/// lock is released.
struct Liveness: Monitor {
    /// Measures for how long a resource has been free while it had waiters, since its last grant and the last fault.
    private struct Wait {
        var total: Int64 = 0
        /// The time of the last update of `total`; nil unless the resource is now free and has waiters.
        var since: Int64?
        var attempts = 0
        /// The time of the last attempt, or the time at which the resource became free with waiters, whichever is
        /// later.
        var triedAt: Int64 = 0
    }

    private var waits: [Wait]
    /// The total time by which the nodes' clocks were set back. Keys may expire this much later.
    private var setBack: Int64 = 0

    init(_ options: SimulationOptions) { waits = Array(repeating: Wait(), count: options.resources) }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .before(.granted(_, let resource, _, _, _, _)): waits[resource] = Wait()
        case .after(.nodeClock(_, _, let step)): setBack -= min(step, 0)
        case .after(.attempt(_, let names, _, _)):
            let resource = run.options.representative(names[0])
            waits[resource].attempts += 1
            waits[resource].triedAt = run.now
            update(resource, in: run, findings: &findings)
        case .after(.asked(let caller, _)), .after(.refused(let caller, _, _, _)):
            update(run.callers[caller].resource, in: run, findings: &findings)
        case .lease(.opened(let id, _)), .lease(.closed(let id)):
            update(run.leases[id].resource, in: run, findings: &findings)
        case .after(.clientBegan) where run.options.rollout == nil: break
        case .after(.faultBegan), .after(.faultEnded), .after(.healed), .after(.clientBegan):
            waits = waits.map { _ in Wait() }
            fallthrough
        case .after(.clientEnded), .end:
            for resource in waits.indices { update(resource, in: run, findings: &findings) }
        default: break
        }
    }

    private mutating func update(_ resource: Int, in run: RunState, findings: inout Findings) {
        let options = run.options
        let isStarving =
            run.anyFault.active == 0 && run.clockRatesAgree
            && run.callers.contains { $0.waits(for: resource) && run.clients[$0.client].isRunning }
            && run.leases.open(on: resource).count < options.capacity(of: resource)
        guard let since = exchange(&waits[resource].since, with: isStarving ? run.now : nil) else {
            return waits[resource].triedAt = run.now
        }
        waits[resource].total += run.now - since
        let wait = waits[resource]
        let isPlain = options.use(of: resource) == .plain
        findings.expect(
            wait.total <= options.livenessBound + setBack + (isPlain ? 0 : options.memory), .liveness,
            else:
                "lock \(Format.letter(resource)) had waiters and was free for \(Format.length(wait.total)) without any fault, "
                + "but nobody acquired it in \(Format.count(wait.attempts, "attempt"))")
        if isStarving, isPlain, options.lyingQueues == 0 { checkWakeUp(resource, in: run, findings: &findings) }
    }

    private mutating func checkWakeUp(_ resource: Int, in run: RunState, findings: inout Findings) {
        findings.countCheck(.lostWakeUp)
        // Treat the replacement of processes as a fault, because a process may exit before its last release is
        // delivered.
        let hasFaults = !run.faults.isEmpty || run.options.rollout != nil || run.options.processLifetime > 0
        let dueAt = run.now - run.options.wakeUpBound(hasFaults: hasFaults) - setBack
        guard waits[resource].triedAt < dueAt else { return }
        let waiters = run.callers.filter { $0.waits(for: resource) }
        let available = NodeSet(first: run.options.nodes).filter { node in
            run.nodes[node].isUp && run.nodes[node].freeSince(resource, at: run.now) ?? Clock.never < dueAt
                && waiters.allSatisfy { quarantineEnd(of: node, for: $0.client, in: run) < dueAt }
        }
        guard run.options.allLists.allSatisfy({ $0.intersection(available).count > $0.count / 2 }) else { return }
        findings.violate(
            .lostWakeUp,
            message: "lock \(Format.letter(resource)) was free and had waiters, but nobody has tried to get it since "
                + Format.seconds(waits[resource].triedAt))
    }

    /// Returns the latest time until which the client may treat the node as quarantined. The client may notice a clock
    /// jump only after all faults have ended, so the quarantine can start that late.
    private func quarantineEnd(of node: Int, for client: Int, in run: RunState) -> Int64 {
        let end = run[client: client, node: node].mayWaitUntil
        guard run.mayHaveJumped(node, for: client) else { return end }
        return max(
            end, run.anyFault.last + run.options.reconnectBound + 4 * max(run.options.ttl, run.options.usualQuarantine))
    }
}
