internal import RedlockCore
internal import RedlockHost
internal import RedlockPlatform
internal import RedlockRedis
internal import RedlockServers
internal import RedlockSimulation

/// A real server in a live run, and the faults that currently affect it. As in a simulated run, faults may overlap, so
/// the active faults of each kind are counted.
///
/// Not thread-safe, except for ``port``, ``hasDiedByItself`` and ``clockWasSetBack``.
final class LiveNode: @unchecked Sendable {
    let index: Int
    let server: any LiveServer
    let clock: ClockControl?
    private let folder: String
    private var persistence: SimulationOptions.Persistence
    private var persistenceAtStop: SimulationOptions.Persistence

    private var stops = 0
    private var pauses = 0
    private var powerWasLost = false
    private var stoppedAt: Int64 = 0
    private var errors: [String] = []
    /// The eviction policies of the memory faults in force, the latest last.
    private var shortages: [Fault.EvictionPolicy] = []
    /// How much longer the disk takes for every sync, in nanoseconds.
    private var stall: Int64 = 0
    /// A replica of this server that lags behind.
    private var replica: LaggingReplica?
    private let replacement = Locked<(any LiveServer)?>(nil)
    private let fate = Locked(Fate())
    private let wasSetBack = Locked(false)

    private struct Fate {
        /// Whether a fault keeps the server down.
        var isDown = false
        var changes = 0
    }

    /// Makes a node with its own server, which is not started yet.
    init(
        index: Int, folder: String, options: SimulationOptions, withShim: Bool, reaper: Reaper
    ) throws {
        self.index = index
        self.folder = folder
        persistence = options.persistence
        persistenceAtStop = options.persistence
        _ = unsafe mkdir(folder, 0o700)
        clock = withShim ? try ClockControl(path: "\(folder)/page") : nil
        server = LocalNode(
            port: try FreePorts.next(), folder: folder, persistence: .init(options),
            launcher: clock.map { ClockShim.launcher($0) } ?? [],
            // A rewritten log would be another file, synced at another time.
            options: ["--auto-aof-rewrite-percentage", "0"], reaper: reaper)
        if index < options.nodeRates.count || !options.clientRates.isEmpty {
            clock?.setRate(Self.baseRate(of: index, options: options))
        }
    }

    /// Makes a node from a server that is running already, and keeps every write.
    init(index: Int, folder: String, server: any LiveServer) {
        self.index = index
        self.folder = folder
        persistence = .aofAlways
        persistenceAtStop = .aofAlways
        clock = nil
        self.server = server
    }

    /// The rate of a node's wall clock at the start, in parts per billion. Only the rate between a node's clock and the
    /// clients' matters. A client's monotonic clock cannot be changed from outside, so the node's wall clock gets both
    /// rates.
    static func baseRate(of index: Int, options: SimulationOptions) -> Int64 {
        let own = index < options.nodeRates.count ? options.nodeRates[index] : 0
        return own - (options.clientRates.min() ?? 0)
    }

    var port: UInt16 { current.port }
    private var current: any LiveServer { replacement.withLock { $0 } ?? server }

    /// Whether the clock was set back at any time in this run. If so, keys may live longer.
    var clockWasSetBack: Bool { wasSetBack.withLock { $0 } }
    /// The resources that the process uses; nil if no process of ours runs.
    var usage: ProcessUsage? { current.usage }

    /// Whether the server is gone although no fault took it down.
    var hasDiedByItself: Bool {
        let before = fate.withLock { $0 }
        guard !before.isDown, current.hasEnded else { return false }
        // Not if a fault came between the two checks.
        return fate.withLock { $0.changes == before.changes }
    }

    private func setDown(_ isDown: Bool) {
        fate.withLock { fate in
            fate.isDown = isDown
            fate.changes += 1
        }
    }

    func start() throws {
        try server.launch()
    }

    /// The node's time; nil if it does not answer.
    func time() -> BlockingClient.Answer? { current.command("TIME") }

    // MARK: Life

    /// Kills the server with SIGKILL, or as a loss of power does.
    func kill(losingPower: Bool) {
        stops += 1
        if losingPower { powerWasLost = true }
        guard stops == 1 else { return }
        stoppedAt = MachineClock.now()
        persistenceAtStop = persistence
        setDown(true)
        current.kill()
    }

    /// Ends the server with all its data on the disk.
    func shutDown() {
        current.command("SAVE")
        kill(losingPower: false)
    }

    /// Kills the server, and deletes its data.
    func wipe() {
        kill(losingPower: false)
        let files = ["dump.rdb", "appendonlydir", "appendonly.aof"].map { "\(folder)/\($0)" }
        _ = try? ChildProcess.run(["rm", "-rf"] + files)
    }

    /// Starts the server again if no other fault keeps it down. `willStart` gets the length of the outage, in
    /// nanoseconds.
    func restart(_ willStart: (Int64) -> Void = { _ in }) throws {
        stops -= 1
        guard stops == 0 else { return }
        willStart(MachineClock.now() - stoppedAt)
        if powerWasLost { loseWhatWasNotSynced() }
        powerWasLost = false
        try current.launch()
        // The new server was started as a replica of a master that is gone.
        if wasReplaced { current.command("REPLICAOF", "NO", "ONE") }
        // A server without persistence has a snapshot only for the restart after `shutDown`.
        if persistence == .none { unsafe unlink("\(folder)/dump.rdb") }
        setDown(false)
        // Faults that are still in force apply to the new process too.
        if let text = errors.last { refuse(with: text) }
        if !shortages.isEmpty { setMemory() }
        if pauses > 0 { current.pause() }
    }

    /// Cuts the log to what had been synced. A killed process has handed its log to the kernel, but a machine without
    /// power loses everything that was not synced.
    private func loseWhatWasNotSynced() {
        guard persistence == .aofAlways || persistence == .aofEverySecond, let clock else { return }
        for directory in [folder, folder + "/appendonlydir"] {
            for name in Files.names(in: directory) ?? [] where name.hasSuffix(".aof") {
                var status = stat()
                let path = directory + "/" + name
                guard unsafe stat(path, &status) == 0 else { continue }
                let synced = clock.syncedSize(inode: UInt64(status.st_ino))
                // The base of the log is synced when it is made. Any other log that was never synced is empty on the
                // disk.
                guard synced != nil || !name.contains(".base.") else { continue }
                if Int64(status.st_size) > synced ?? 0 { _ = unsafe truncate(path, Int(synced ?? 0)) }
            }
        }
    }

    func pause() {
        pauses += 1
        if pauses == 1 { current.pause() }
    }

    func resume() {
        pauses -= 1
        if pauses == 0 { current.resume() }
    }

    // MARK: Clock, errors, disk, memory

    func jump(by amount: Int64) {
        if amount < 0 { wasSetBack.withLock { $0 = true } }
        clock?.jump(by: amount)
    }

    /// Makes the server refuse writes for a reason of its own that is as close to `text` as possible.
    func beginErrors(_ text: String) {
        errors.append(text)
        refuse(with: text)
    }

    func endErrors(_ text: String) {
        if let place = errors.firstIndex(of: text) { errors.remove(at: place) }
        allow(text)
        if let other = errors.last { refuse(with: other) }
    }

    private func refuse(with text: String) {
        switch text.split(separator: " ").first {
        case "OOM": setMemory()
        case "READONLY": current.command("REPLICAOF", "127.0.0.1", "1")
        default: configure("min-replicas-to-write", value: "1")
        }
    }

    private func allow(_ text: String) {
        switch text.split(separator: " ").first {
        case "OOM": setMemory()
        case "READONLY": current.command("REPLICAOF", "NO", "ONE")
        default: configure("min-replicas-to-write", value: "0")
        }
    }

    /// Makes the server short of memory. It evicts keys by the policy, and refuses commands that need memory. Reads and
    /// deletes still work.
    func beginShortage(_ policy: Fault.EvictionPolicy) {
        shortages.append(policy)
        setMemory()
    }

    func endShortage(_ policy: Fault.EvictionPolicy) {
        if let place = shortages.firstIndex(of: policy) { shortages.remove(at: place) }
        setMemory()
    }

    private func setMemory() {
        let isShort = !shortages.isEmpty || errors.contains { $0.hasPrefix("OOM") }
        configure("maxmemory-policy", value: (shortages.last ?? .noEviction).rawValue)
        configure("maxmemory", value: isShort ? "1" : "0")
    }

    private func configure(_ name: String, value: String) {
        current.command("CONFIG", "SET", name, value)
    }

    /// Changes how the server persists its keys: at once if it runs, otherwise at its next start.
    func setPersistence(_ persistence: SimulationOptions.Persistence) {
        self.persistence = persistence
        guard stops == 0 else {
            (server as? LocalNode)?.setPersistence(.init(persistence))
            return
        }
        configure("appendfsync", value: persistence == .aofAlways ? "always" : "everysec")
        configure("appendonly", value: persistence.keepsLog ? "yes" : "no")
    }

    /// Whether the server may have lost keys that it granted before it stopped.
    func forgets(losingPower: Bool) -> Bool {
        switch (persistenceAtStop, persistence) {
        case (.aofAlways, .aofAlways): false
        case (.aofEverySecond, .aofEverySecond): losingPower
        default: true
        }
    }

    /// Sets whether the server refuses INFO.
    func setInfoDenied(_ isDenied: Bool) {
        current.command("ACL", "SETUSER", "default", isDenied ? "-info" : "+info")
    }

    func stallSync(by amount: Int64) {
        stall += amount
        clock?.setSyncStall(stall)
    }

    func flush() {
        current.command("FLUSHALL")
    }

    func flushScripts() {
        current.command("SCRIPT", "FLUSH")
    }

    /// The fencing counter of a resource; 0 if there is none.
    func counter(of resource: Int) -> Int64 {
        guard case .string(let text) = current.command("GET", LiveKeys.counterKey(of: resource)) else { return 0 }
        return Int64(text) ?? 0
    }

    func setCounter(of resource: Int, to value: String) {
        current.command("SET", LiveKeys.counterKey(of: resource), value)
    }

    func raiseCounters(to value: Int64, resources: Int) {
        for resource in 0..<resources where self.counter(of: resource) < value {
            setCounter(of: resource, to: String(value))
        }
    }

    /// Raises the low-water mark to the node's clock minus `age`, and deletes the counters up to the mark, atomically.
    ///
    /// - Parameter age: In nanoseconds.
    func forgetCounters(olderThan age: Int64) {
        let script = """
            local time = redis.call('time')
            local mark = math.max(time[1] * 1000000 + time[2] - ARGV[2], tonumber(redis.call('get', KEYS[1])) or 0)
            redis.call('set', KEYS[1], string.format('%.0f', mark))
            for _, key in ipairs(redis.call('keys', ARGV[1])) do
                local counter = key ~= KEYS[1] and tonumber(redis.pcall('get', key))
                if counter and counter <= mark then redis.call('del', key) end
            end
            """
        current.command("EVAL", script, "1", Command.lowWaterMarkKey, "*\(Command.counterSuffix)", String(age / 1_000))
    }

    func delete(_ key: String) { current.command("DEL", key) }

    func keys(containing name: String) -> [String] {
        guard case .array(let keys) = current.command("KEYS", "*\(name)*") else { return [] }
        return keys.compactMap { if case .string(let key) = $0 { key } else { nil } }
    }

    /// The URL for a client of the node, through a proxy on this port.
    func url(through port: UInt16, usesTLS: Bool, isDurable: Bool = false) -> String {
        if let store = server as? LiveStore { return store.url(through: port) }
        // A schedule may set the client's clock to a time before the certificate's.
        let options = (usesTLS ? ["accept-any-certificate=unsafe"] : []) + (isDurable ? ["durable=true"] : [])
        let query = options.isEmpty ? "" : "?" + options.joined(separator: "&")
        return "\(usesTLS ? "rediss" : "redis")://127.0.0.1:\(port)\(query)"
    }

    var isRedis: Bool { !(server is LiveStore) }

    /// The PTTL of a resource's key, in milliseconds; nil if the node does not answer. Another store says only whether
    /// any key is left.
    func keyExpiry(_ resource: Int) -> BlockingClient.Answer? {
        if let store = server as? LiveStore { return store.keyCount.map { .integer($0 == 0 ? -2 : 0) } }
        return current.command("PTTL", LiveKeys.key(of: resource))
    }

    /// Deletes a resource's key and its fencing counter.
    func forget(_ resource: Int) {
        current.command("DEL", LiveKeys.key(of: resource), LiveKeys.counterKey(of: resource))
    }

    /// The last error in the logs of the servers, for a server that did not start.
    static func lastLogLine(in folder: String) -> String {
        var last = ""
        for index in 0..<15 {
            let lines = Files.text(of: "\(folder)/node\(index)/log")?.split(separator: "\n") ?? []
            if let line = lines.last(where: { $0.contains(" # ") && !$0.contains("WARNING") }) { last = ": \(line)" }
        }
        return last
    }

    // MARK: Failover

    /// Whether a replica has taken the server's place. The replica writes nothing to the disk.
    var wasReplaced: Bool { replacement.withLock { $0 != nil } }

    /// Starts a replica that lags `lag` nanoseconds behind.
    func follow(lag: Int64, reaper: Reaper) throws {
        guard replica == nil, let server = server as? LocalNode else { return }
        replica = try LaggingReplica(
            of: server, folder: folder + "-replica", lag: lag,
            launcher: clock.map { ClockShim.launcher($0) } ?? [], reaper: reaper)
    }

    /// Kills the server and puts the replica in its place, with the data that it has. Without promotion, it stays a
    /// replica.
    func failOver(promoting: Bool = true) {
        guard let replica, stops == 0 else { return }
        self.replica = nil
        setDown(true)
        server.kill()
        let successor = promoting ? replica.promote() : replica.takeOver()
        replacement.withLock { $0 = successor }
        setDown(false)
    }

    func promote() { current.command("REPLICAOF", "NO", "ONE") }

    // MARK: The end

    /// Ends the node: kills a process of ours, or puts a container back into its first state.
    func stop() {
        setDown(true)
        guard !(server is ComposeServer) else { return heal() }
        server.kill()
        replacement.withLock { $0 }?.kill()
        replica?.stop()
    }

    private func heal() {
        if stops > 0 { try? server.launch() }
        if pauses > 0 { server.resume() }
        shortages = []
        setMemory()
        while let text = errors.popLast() { allow(text) }
        stops = 0
        pauses = 0
    }
}

extension LocalNode.Persistence {
    init(_ options: SimulationOptions) {
        self.init(options.persistence, snapshotPeriod: options.snapshotPeriod)
    }

    init(_ persistence: SimulationOptions.Persistence, snapshotPeriod: Int64 = SimulationOptions().snapshotPeriod) {
        self =
            switch persistence {
            case .aofAlways: .everyWrite
            case .aofEverySecond: .everySecond
            case .snapshot: .snapshot(afterSeconds: max(1, Int(snapshotPeriod / 1_000_000_000)))
            case .none: .none
            }
    }
}
