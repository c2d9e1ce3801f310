package import RedlockSimulation

// Slows a schedule down for a live run, because real processes and disks take time, and their timing varies from run to
// run.

extension FaultSchedule {
    /// The default factor by which all times grow.
    package static let usualStretch: Int64 = 3

    /// The factor for the delays of scenarios. They are so short that no step would fit into one.
    private static let delayStretch: Int64 = 6

    /// Multiplies all times by a factor. The fractions of a millisecond in a time are a place within a round trip, so
    /// they grow with the delays of the network instead.
    package func stretched(by factor: Int64) -> FaultSchedule {
        var schedule = self
        let millisecond = SimulationOptions.milliseconds(1)
        let delays = options.scripted ? max(Self.delayStretch, factor) : factor
        func moment(_ time: Int64) -> Int64 {
            time / millisecond * millisecond * factor + time % millisecond * delays
        }
        schedule.options.stretch(by: factor, delays: delays)
        schedule.healAt = healAt * factor
        schedule.endAt = endAt * factor
        for index in faults.indices {
            schedule.faults[index].at = moment(faults[index].at)
            schedule.faults[index].duration = faults[index].duration * factor
            if faults[index].kind.unit == .time { schedule.faults[index].amount = faults[index].amount * factor }
        }
        for index in script.indices {
            schedule.script[index].at = moment(script[index].at)
            schedule.script[index].ttl = script[index].ttl * factor
            schedule.script[index].wait = script[index].wait * factor
            schedule.script[index].maximumHold = script[index].maximumHold * factor
            schedule.script[index].delay = script[index].delay * factor
        }
        return schedule
    }

    /// Stretches a script with short timeouts. If a log is synced every second, the script must keep to real seconds.
    package func forRealMachine(stretch: Int64) -> FaultSchedule {
        options.hasShortTimeouts ? stretched(by: options.persistence == .aofEverySecond ? 1 : stretch) : self
    }

    /// The schedule without faults that cannot be applied to real processes from outside. For random schedules.
    package var withoutImpossibleFaults: FaultSchedule {
        var schedule = self
        schedule.faults.removeAll { $0.obstacle != nil }
        return schedule
    }

    /// Why the schedule cannot be run for real; nil if it can.
    package var obstacle: String? {
        if mutant != nil { return "a mutant cannot be run on real servers: real clients run the unmodified library" }
        if options.lock == .textbook {
            return
                "the textbook lock is only simulated; for a real one, use --client with the pottery adapter of the guide"
        }
        if options.lock == .adapter, script.contains(where: { [.extend, .cancel].contains($0.action) }) {
            return "an adapter only acquires and releases; remove the steps that extend or cancel"
        }
        if options.load?.interval != nil, faults.contains(where: { $0.awaitsHolder && $0.kind == .killClient }) {
            return "with a rate, real clients must know in advance which of them is killed; give its number"
        }
        if let fault = faults.first(where: { $0.obstacle != nil }) {
            return "\"\(fault.sentence)\" cannot be run on real servers: \(fault.obstacle!)"
        }
        let stopped = faults.filter(\.kind.stopsNode).flatMap(\.nodes)
        for node in faults.filter({ $0.kind == .failover }).flatMap(\.nodes)
        where stopped.count(where: { $0 == node }) > 1 {
            return "a real node has one replica: it can fail over only once, and cannot also be killed or restarted"
        }
        if let store = options.stores.first(where: { !$0.isBuilt }) {
            return "this build has no support for \(store.rawValue) nodes (docs/support.md#package-traits)"
        }
        if options.rollout != nil {
            return "a rollout cannot be run on real servers: its clients keep their list of nodes"
        }
        if options.logTime > 0 {
            return "log-time cannot be run on real servers: a server writes its log as fast as it can"
        }
        if options.writeDelay > 0 {
            return "write-delay cannot be run on real servers: a client writes as soon as it can"
        }
        if options.maximumHolds + options.maximumAttempts > 0 { return Self.oneLimit }
        for client in 0..<options.clients {
            let steps = script.filter { $0.action == .acquire && $0.worker / options.workersPerClient == client }
            let limits = Set(steps.map { [Int64($0.maximumAttempts), $0.maximumHold] })
            if limits.count > 1 { return Self.oneLimit }
        }
        return nil
    }

    private static let oneLimit =
        "per-request hold and attempt limits cannot be run on real servers: the library sets both per client"
}

extension Fault {
    var needsReplica: Bool { [.promote, .demote, .failover].contains(kind) }

    /// Why the fault cannot be applied to real processes; nil if it can.
    fileprivate var obstacle: String? {
        switch kind {
        case .freeze, .driftClient: "the boot clock cannot be changed for one process"
        case .switchover: "the proxies of a real run close the connections of an old primary"
        case .blockDials, .slowAccept: "the proxies of a real run treat new and open connections alike"
        case .breakLock: "the history of a real run does not say who deleted a key"
        case .garbleInfo: "a real server's INFO cannot be falsified"
        case .restore: "a process cannot be restored from a snapshot"
        case .evict where amount < 1_000:
            "a real server is out of memory for all commands or for none"
        case .killNode, .powerOff, .restart, .restartWithoutData, .failover, .promote, .demote, .pauseNode, .slow,
            .slowDisk, .fail, .skewNode, .strobe, .driftNode, .flush, .delete, .persist, .hideInfo, .evict,
            .flushScripts, .setCounters, .forgetCounters, .pauseClient, .suspend, .killClient, .shutdown, .skewClient,
            .delay, .loss, .reset, .partition:
            nil
        }
    }
}

extension SimulationOptions {
    fileprivate mutating func stretch(by factor: Int64, delays: Int64) {
        snapshotPeriod *= factor
        ttl *= factor
        nodeTimeout *= factor
        connectTimeout *= factor
        retryDelay *= factor
        retryJitter *= factor
        fallbackDelay *= factor
        for index in clientSettings.indices {
            clientSettings[index].ttl = clientSettings[index].ttl.map { $0 * factor }
            clientSettings[index].nodeTimeout = clientSettings[index].nodeTimeout.map { $0 * factor }
            clientSettings[index].fallbackDelay = clientSettings[index].fallbackDelay.map { $0 * factor }
            clientSettings[index].quarantine = clientSettings[index].quarantine.map { $0 * factor }
        }
        if lossMargin > 0 { lossMargin *= factor }
        if quarantine > 0 { quarantine *= factor }
        delay *= delays
        jitter *= delays
        hold *= factor
        think *= factor
        wait *= factor
    }
}
