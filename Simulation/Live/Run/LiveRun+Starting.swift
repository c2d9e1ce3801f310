internal import RedlockAdmin
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockRedis
internal import RedlockServers
internal import RedlockSimulation

// Starts a live run, before any fault: launches the servers, the proxies and the clients, and checks the clocks.

extension LiveRun {
    /// How long all clients together may take to reach all nodes at the start, in seconds.
    private static let readySeconds: Int64 = 60
    /// The largest offset of a node's clock at the start, in milliseconds.
    private static let clockMilliseconds: Int64 = 100

    func startNodes() throws {
        if let cluster = setup.cluster {
            guard options.nodes == cluster.services.count, schedule.isForContainers, options.stores.isEmpty else {
                throw LiveError(
                    "--compose needs --nodes \(cluster.services.count) --persistence aof-always --quarantine off, "
                        + "and supports no clock, disk or replica faults")
            }
            nodes = (0..<options.nodes).map {
                LiveNode(index: $0, folder: "\(folder)/node\($0)", server: cluster.server($0))
            }
            // An earlier run may have left keys.
            for node in nodes { for resource in 0..<options.resources { node.forget(resource) } }
            return
        }
        guard options.stores.isEmpty || schedule.faults == schedule.forStores.faults && !setup.usesTLS else {
            throw LiveError("real SQL and etcd nodes support only kill, pause, slow and network faults, without --tls")
        }
        let needsShim = schedule.needsClockShim
        if needsShim, !ClockShim.isThere {
            throw LiveError(
                "the clock shim is not at \(ClockShim.path); build it with `swift build --product redlock-clock`, or set its path in "
                    + "REDLOCK_CLOCK_SHIM")
        }
        do {
            for index in 0..<options.nodes {
                let store = options.store(ofNode: index)
                nodes.append(
                    store == .redis
                        ? try startedNode(index, withShim: needsShim)
                        : LiveNode(index: index, folder: "\(folder)/node\(index)", server: try LiveStore(store)))
            }
            for fault in schedule.faults where fault.needsReplica {
                for node in fault.nodes { try nodes[node].follow(lag: fault.amount, reaper: reaper) }
            }
        } catch let error as LocalNode.StartError {
            throw LiveError(error.description + LiveNode.lastLogLine(in: folder))
        }
    }

    /// How often a start is tried. Another program may take a port between its choice and the server's start.
    private static let startTries = 5

    private func startedNode(_ index: Int, withShim: Bool) throws -> LiveNode {
        var tries = 0
        while true {
            tries += 1
            let node = try LiveNode(
                index: index, folder: "\(folder)/node\(index)", options: options, withShim: withShim,
                reaper: reaper)
            do {
                try node.start()
                return node
            } catch let error as LocalNode.StartError {
                node.stop()
                if tries == Self.startTries { throw error }
            }
        }
    }

    /// Declares the new servers empty, so that the run does not begin with a quarantine. As in a simulation, a run
    /// begins with a snapshot.
    func declareEmpty() throws {
        for node in nodes where !node.isRedis {
            try MarkerEditor(NodeAddress(node.url(through: node.port, usesTLS: false)), keys: KeySpace(), for: .locks)
                .declareEmpty()
        }
        for case let server as LocalNode in nodes.map(\.server) {
            server.declareEmpty()
            if options.persistence == .snapshot { server.command("SAVE") }
        }
    }

    func startClients() throws {
        let description = try writeDescription()
        var random = Randomness(seed: schedule.seed, purpose: .network, index: 10_000)
        let server = setup.usesTLS ? try LocalTLS(in: folder).server : nil
        let certificate = server.map { ProxyCertificate(certificate: $0.certificate, key: $0.key) }
        // Other libraries do not know this option.
        let isDurable = options.declaresDurable && options.lock == .library
        for index in 0..<options.clients {
            let proxy = try startProxy(of: index, certificate: certificate, using: &random)
            let clock = schedule.needsClockShim ? try ClockControl(path: "\(folder)/client\(index)") : nil
            if options.wallSkew > 0 {
                clock?.jump(by: random.within(-options.wallSkew...options.wallSkew))
                history.add(
                    LiveRecord(.wallClock(client: index, skew: clock?.skew ?? 0), at: MachineClock.now()))
            }
            let client = LiveClient(
                index: index, setup: setup, proxy: proxy,
                urls: nodes.indices.map {
                    nodes[$0].url(through: proxy.ports[$0], usesTLS: setup.usesTLS, isDurable: isDurable)
                },
                clock: clock,
                description: description,
                view: index < options.views.count ? options.views[index] : Array(0..<options.nodes),
                reaper: reaper
            ) { [history, tally, failure] record in
                if case .report(let report) = record.content, report.kind == .adapterFailed {
                    failure.withLock { $0 = $0 ?? LiveError("the adapter of \(client: index) \(report.text)") }
                }
                history.add(record)
                tally.add(record)
            }
            clients.append(client)
            try client.start()
        }
        let deadline = MachineClock.now() + Self.readySeconds * 1_000_000_000
        while !clients.allSatisfy(\.isReady) {
            try checkProgress()
            guard !isInterrupted else { throw LiveError("interrupted before the clients were ready") }
            guard MachineClock.now() < deadline else {
                throw LiveError("the clients did not reach all nodes within \(Self.readySeconds) s")
            }
            MachineClock.sleep(until: deadline)
        }
    }

    /// Writes what the clients need of the schedule, and returns the path. Of the faults, only their own deaths change
    /// their requests.
    private func writeDescription() throws -> String {
        var needed = schedule
        needed.faults.removeAll { $0.kind != .killClient }
        let path = "\(folder)/run.sim"
        do { try Files.write(needed.text, to: path) } catch { throw LiveError("cannot write \(path): \(error)") }
        return path
    }

    private func startProxy(
        of client: Int, certificate: ProxyCertificate?, using random: inout Randomness
    ) throws -> LinkProxy {
        let links = (0..<options.nodes).map { node in
            var link = LinkSettings(port: nodes[node].port)
            link.serverSpeaksFirst = options.store(ofNode: node) == .mariadb
            // The same distances as in the simulated run.
            let isNear = (node < (options.nodes + client % 2) / 2) == (client % 2 == 0)
            let spread = options.delay + random.below(options.delay + 1)
            link.delay = options.twoSites ? options.delay * (isNear ? 1 : 3) : spread
            link.jitter = options.jitter
            return link
        }
        let proxy = try LinkProxy(links: links, certificate: certificate)
        let resources = LiveKeys.resourcesByKey(count: options.resources)
        try proxy.start(of: client, seed: schedule.seed, resources: resources) { [history, options] event, time in
            switch event {
            case .ownerID(let match, _):
                guard !match.isRelease else { return }
                history.recordAttempt(ownerID: match.ownerID, resource: match.resource, client: client, at: time)
            case .command(let resource, let node):
                guard options.scripted else { return }
                history.add(LiveRecord(.command(node: node, resource: resource), at: time, client: client))
            case .late(let resource, let node):
                history.add(LiveRecord(.lateCommand(resource: resource, node: node), at: time, client: client))
            }
        }
        return proxy
    }

    /// Checks the clocks of the nodes before the first fault. Otherwise the lock would be blamed for a clock that was
    /// wrong.
    func checkOffsets() throws {
        wallOffset = MachineClock.wallOffset()
        var largest: Int64 = 0
        for node in nodes where node.isRedis {
            let before = MachineClock.now()
            guard case .array(let parts)? = node.time(), parts.count == 2,
                case .string(let seconds) = parts[0], case .string(let microseconds) = parts[1],
                let whole = Int64(seconds), let rest = Int64(microseconds)
            else { throw LiveError("\(node: node.index) did not answer TIME") }
            let after = MachineClock.now()
            let reading = whole * 1_000_000_000 + rest * 1_000 - wallOffset
            // The clock was right if its reading is between request and answer. An offset that the schedule wants is
            // subtracted.
            let skew = node.clock?.skew ?? 0
            let off = max(before - (reading - skew), (reading - skew) - after, 0)
            largest = max(largest, off)
            guard off <= Self.clockMilliseconds * 1_000_000 else {
                throw LiveError(
                    "the clock of \(node: node.index) is \(Format.length(off)) off before the first fault")
            }
        }
        notes.append("clocks before the start: at most \(Format.length(largest)) apart")
    }
}
