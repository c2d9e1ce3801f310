internal import Dispatch
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockServers
package import RedlockSimulation

/// An error of a live run. The description includes a remedy, if there is one.
package struct LiveError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }
}

/// Runs a schedule on real servers, real clients and a real network, on this machine.
///
/// It blocks the calling thread.
package final class LiveRun {
    package struct Setup: Sendable {
        package var schedule: FaultSchedule
        /// The program that becomes a client if its first argument is ``ClientProcess/verb``.
        package var program: String
        /// The shell command that starts an ``Adapter``; nil for this library.
        package var adapter: String?
        package var keyFormat = KeyFormat()
        /// Used instead of servers of our own.
        package var cluster: ComposeCluster?
        /// Whether clients connect by TLS. Their proxies end it, so that commands can be checked.
        package var usesTLS = false
        /// Whether a script lasts exactly its duration, even if its last request and lease are over earlier.
        package var endsOnTime = false
        /// Called periodically; true ends the run early and in order.
        package var isInterrupted: @Sendable () -> Bool = { false }
        /// Called about once a second.
        package var progress: @Sendable (String) -> Void = { _ in }

        package init(_ schedule: FaultSchedule, program: String) {
            self.schedule = schedule
            self.program = program
        }
    }

    /// How often every resource must be granted after the healing before the run may end.
    private static let enoughGrants = 3
    /// How far the machine's wall clock may diverge from its monotonic clock between two checks, about 1 s apart. In
    /// nanoseconds.
    private static let allowedStep: Int64 = 2_000_000
    /// How long nothing must happen before a scenario counts as over, in nanoseconds.
    private static let settling: Int64 = 500_000_000
    /// Real machines are slow and busy, so the bound is this many times the simulator's, plus 30 s.
    private static let patience: Int64 = 3

    let setup: Setup
    /// A fault that awaits the holder gets its client when it begins.
    var schedule: FaultSchedule { knownSchedule.withLock { $0 } }
    let knownSchedule: Locked<FaultSchedule>
    let options: SimulationOptions
    let history: LiveHistory
    let tally: LiveTally
    let folder: String
    let reaper: Reaper
    var nodes: [LiveNode] = []
    var clients: [LiveClient] = []
    var watches: [KeyWatch] = []
    let nodeQueues: [DispatchQueue]
    let clientQueues: [DispatchQueue]
    let failure = Locked<LiveError?>(nil)
    /// The longest delay of an action, in nanoseconds.
    let lateness = Locked<Int64>(0)
    /// The time on ``MachineClock`` from which the times of the schedule count.
    private(set) var start: Int64 = 0
    var wallOffset: Int64 = 0
    var notes: [String] = []
    var usage: UsageWatch
    var isInterrupted = false

    package init(_ setup: Setup) throws {
        self.setup = setup
        knownSchedule = Locked(setup.schedule)
        options = setup.schedule.options
        history = LiveHistory(nodes: options.nodes)
        tally = LiveTally(resources: options.resources)
        usage = UsageWatch(clients: options.clients)
        guard !setup.usesTLS || TLSSettings.isSupported else {
            throw LiveError("this build has no TLS; build with the package trait TLS (swift build --traits TLS)")
        }
        guard let path = Files.makeTemporaryFolder("redlock-live") else {
            throw LiveError(
                "cannot create a temporary folder in \(Files.temporaryFolder); set TMPDIR to a writable folder")
        }
        folder = path
        reaper = try Reaper(folder: folder)
        nodeQueues = (0..<options.nodes).map { DispatchQueue(label: "\(node: $0)") }
        clientQueues = (0..<options.clients).map { DispatchQueue(label: "\(client: $0)") }
    }

    /// Runs the schedule, from the start of the servers to the removal of the last key. It cleans up even after an
    /// error.
    package func run() throws -> LiveResult {
        defer { cleanUp() }
        try startNodes()
        try declareEmpty()
        try startClients()
        try checkOffsets()
        watches = nodes.filter(\.isRedis).map { KeyWatch($0, options: options, history: history) }
        for watch in watches { watch.start(keyFormat: setup.keyFormat) }
        // A stalled machine delays the steps.
        let stall = try measureStall(during: play)
        lateness.withLock { $0 = max($0, stall) }
        wait(for: nodeQueues + clientQueues)
        if let error = failure.withLock({ $0 }) { throw error }
        // The measurements leave out the requests that the end of the clients cancels.
        let end = timeLimit.map { min(start + $0, MachineClock.now()) }
        stopClients(at: end ?? MachineClock.now())
        if let error = failure.withLock({ $0 }) { throw error }
        if end == nil, options.lock == .library { drainKeys() }
        for watch in watches { watch.stop() }
        watches = []
        let (records, probes) = history.snapshot
        let reading = LiveReading(
            schedule, start: start, end: end ?? MachineClock.now(), wall: start + wallOffset, records: records,
            probes: probes)
        return LiveResult(
            verdict: reading.check(), schedule: schedule, notes: notes, leaks: usage.leaks,
            lateness: lateness.withLock { $0 },
            isInterrupted: isInterrupted, records: records.filter { $0.at <= end ?? .max }, start: start)
    }

    // MARK: The run

    /// When the run stops at the latest, in nanoseconds. Nil for a soak, which lasts until its locks are granted again.
    var timeLimit: Int64? {
        guard options.scripted || options.load != nil else { return nil }
        return setup.endsOnTime ? schedule.endAt : schedule.stopAt
    }

    private func play() throws {
        start = MachineClock.now() + 50_000_000
        if options.persistence == .aofEverySecond {
            // The server syncs its log at full seconds of its wall clock. All servers share that clock, so they
            // get the phase of the first simulated node.
            let wall = start + wallOffset + schedule.syncPhase(ofNode: 0)
            start += 1_000_000_000 - wall % 1_000_000_000
        }
        clients.forEach(beginWork)
        var actions = timeline()[...]
        while let action = actions.first {
            try checkProgress()
            if isInterrupted { return }
            let due = start + action.at
            guard MachineClock.now() >= due else {
                MachineClock.sleep(until: due)
                continue
            }
            actions.removeFirst()
            action.perform(self)
        }
        guard let timeLimit else { return try awaitProgress() }
        try awaitEnd(at: start + timeLimit)
    }

    func beginWork(of client: LiveClient) {
        guard !options.scripted else { return }
        client.tell(.work(client: client.index, start: start))
    }

    /// Runs `body`, and returns the longest stall of the machine meanwhile, in nanoseconds.
    private func measureStall(during body: () throws -> Void) throws -> Int64 {
        let watch = StallWatch()
        watch.start()
        let result = Result(catching: body)
        let stall = watch.stop()
        try result.get()
        return stall
    }

    func wait(for queues: [DispatchQueue]) {
        for queue in queues { queue.sync {} }
    }

    /// Waits until the deadline. A script may end earlier, when no request is open and every lease is over.
    private func awaitEnd(at deadline: Int64) throws {
        wait(for: nodeQueues + clientQueues)
        let mayEndEarly = options.load == nil && !setup.endsOnTime
        // The last orders take a moment to become requests.
        var quietSince = MachineClock.now()
        while case let now = MachineClock.now(), now < deadline, !isInterrupted {
            if !mayEndEarly || !tally.isQuiet(at: now) { quietSince = now }
            guard now < quietSince + Self.settling else { return }
            try checkProgress()
            MachineClock.sleep(until: deadline)
        }
    }

    /// Waits until every resource is granted again. All faults are over.
    private func awaitProgress() throws {
        wait(for: nodeQueues + clientQueues)
        tally.beginHealed()
        let from = MachineClock.now()
        let bound = Self.patience * options.livenessBound + 30_000_000_000
        let stall = try measureStall {
            while !tally.haveAllBeenGranted(Self.enoughGrants), !isInterrupted, MachineClock.now() < from + bound {
                try checkProgress()
                MachineClock.sleep(until: from + bound)
            }
        }
        let starved = tally.starved(Self.enoughGrants).map { String($0) }.joined(separator: ", ")
        guard !starved.isEmpty, !isInterrupted else { return }
        history.add(LiveRecord(.starved(starved, stall: stall), at: MachineClock.now()))
    }

    private var lastProgress: Int64 = 0

    /// Throws if something went wrong, and reports the progress.
    func checkProgress() throws {
        isInterrupted = isInterrupted || setup.isInterrupted()
        if let error = failure.withLock({ $0 }) { throw error }
        let now = MachineClock.now()
        guard now - lastProgress > 1_000_000_000 else { return }
        lastProgress = now
        for node in nodes where node.hasDiedByItself {
            throw LiveError("the server of \(node: node.index) exited unexpectedly" + LiveNode.lastLogLine(in: folder))
        }
        for client in clients where client.hasDiedByItself {
            throw failure.withLock { $0 } ?? LiveError("the process of \(client: client.index) exited unexpectedly")
        }
        guard start > 0 else { return }
        checkWallClock()
        // Another library may have a pool of connections, whose growth looks like a leak.
        if options.lock == .library { usage.sample(usages(), at: now) }
        setup.progress("\(Format.decimal((now - start) / 1_000_000, per: 1_000)) s: \(tally.words)")
    }

    /// Records that the wall clock of this machine was set, because the nodes' clocks change with it. Slewing is
    /// too slow to matter.
    private func checkWallClock() {
        let moved = MachineClock.wallOffset() - wallOffset
        wallOffset += moved
        guard abs(moved) > Self.allowedStep else { return }
        for node in nodes.indices { history.add(LiveRecord(.clockSet(node: node, by: moved), at: MachineClock.now())) }
    }

    /// Ends the run because a fault could not be injected. Its result would mean nothing.
    func fail(_ error: any Error) {
        failure.withLock { if $0 == nil { $0 = LiveError("\(error)") } }
    }
}
