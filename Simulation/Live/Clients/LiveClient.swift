internal import RedlockHost
internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

/// Manages one client process of a live run: starts, pauses, kills and restarts the process, and sends it
/// ``ClientOrder``s.
///
/// Not thread-safe, except for the members marked "from any thread".
final class LiveClient: @unchecked Sendable {
    let index: Int
    let proxy: LinkProxy
    /// The nodes' URLs, through the proxy.
    private let urls: [String]
    /// Controls the wall clock of the process; nil without the shim.
    let clock: ClockControl?
    private let setup: LiveRun.Setup
    /// The path of the run's file.
    private let description: String
    private let view: [Int]
    private let reaper: Reaper
    private let onRecord: @Sendable (LiveRecord) -> Void

    private let life = Locked(Life())
    private let state = Locked(State())
    /// Set when a fault, or the end of the run, ends the process.
    private let isExitExpected = Locked(false)
    private var input: Int32 = -1
    private var reader = Signal()
    private var pauses = 0

    private struct Life {
        var process: ChildProcess?
        /// The number of processes so far.
        var epoch = 0
    }

    /// The state that the process reported, and whether the process has ended.
    private struct State {
        var isReady = false
        var hasEnded = false
    }

    init(
        index: Int, setup: LiveRun.Setup, proxy: LinkProxy, urls: [String], clock: ClockControl?, description: String,
        view: [Int],
        reaper: Reaper, onRecord: @escaping @Sendable (LiveRecord) -> Void
    ) {
        self.index = index
        self.setup = setup
        self.proxy = proxy
        self.urls = urls
        self.clock = clock
        self.description = description
        self.view = view
        self.reaper = reaper
        self.onRecord = onRecord
    }

    /// Whether the process reported that it reached all nodes. From any thread.
    var isReady: Bool { state.withLock { $0.isReady } }
    /// Whether the process ended although nothing asked it to. From any thread.
    var hasDiedByItself: Bool { state.withLock { $0.hasEnded } && !isExitExpected.withLock { $0 } }
    var isRunning: Bool { process != nil }
    private var process: ChildProcess? { life.withLock { $0.process } }
    private var epoch: Int { life.withLock { $0.epoch } }

    /// The resources that the process uses, and a name that no other process has. From any thread.
    var usage: (name: String, usage: ProcessUsage)? {
        let life = life.withLock { $0 }
        guard let process = life.process, let usage = ProcessUsage(process.id) else { return nil }
        return ("\(client: index), process \(life.epoch)", usage)
    }

    // MARK: Life

    func start() throws {
        guard process == nil else { return }
        let epoch = life.withLock { life in
            life.epoch += 1
            return life.epoch
        }
        state.withLock { $0 = State() }
        isExitExpected.withLock { $0 = false }
        let (childInput, input) = try socketPair()
        let (childOutput, output) = try socketPair()
        defer {
            close(childInput)
            close(childOutput)
        }
        let nodes = view.map { urls[$0] }
        let configuration = ClientProcess.configuration(
            client: index, epoch: epoch, nodes: nodes, description: description, hasAdapter: setup.adapter != nil)
        let launchers = [
            clock.map { ClockShim.launcher($0) },
            setup.adapter.map { Adapter.launcher(for: $0, nodes: nodes, pipes: "\(description).\(index).\(epoch)") },
        ]
        let child: ChildProcess
        do {
            child = try ChildProcess(
                launchers.flatMap { $0 ?? [] } + [setup.program, ClientProcess.verb, configuration],
                input: childInput, output: childOutput, errors: 2)
        } catch {
            close(input)
            close(output)
            throw error
        }
        reaper.started(child)
        self.input = input
        life.withLock { $0.process = child }
        if pauses > 0 { try? child.signalGroup(SIGSTOP) }
        reader = Signal()
        runOnThread { [self, reader] in
            read(output, epoch: epoch)
            close(output)
            reader.send()
        }
    }

    private func read(_ output: Int32, epoch: Int) {
        forEachLine(of: output) { line in
            if let report = ClientReport(line: line) { receive(report, epoch: epoch) }
        }
        state.withLock { $0.hasEnded = true }
    }

    private func receive(_ report: ClientReport, epoch: Int) {
        if report.kind == .ready { state.withLock { $0.isReady = true } }
        onRecord(LiveRecord(.report(report), at: report.at, client: index, epoch: epoch))
    }

    func tell(_ order: ClientOrder) {
        guard process != nil else { return }
        _ = unsafe [UInt8]((order.line + "\n").utf8).withUnsafeBytes {
            unsafe send(input, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
        }
    }

    // MARK: Faults

    func pause() {
        pauses += 1
        onRecord(LiveRecord(.clientPaused(true), at: MachineClock.now(), client: index))
        if pauses == 1 { try? process?.signalGroup(SIGSTOP) }
    }

    func resume() {
        pauses -= 1
        onRecord(LiveRecord(.clientPaused(false), at: MachineClock.now(), client: index))
        if pauses == 0 { try? process?.signalGroup(SIGCONT) }
    }

    /// Sends SIGKILL. Returns when the process is gone.
    func kill() {
        guard let process else { return }
        isExitExpected.withLock { $0 = true }
        reap(process)
    }

    /// Orders the process to shut its client down. The process then ends by itself.
    func beginShutdown() {
        isExitExpected.withLock { $0 = true }
        tell(.shutdown)
    }

    /// Kills what is left of the process and of its adapter.
    private func reap(_ process: ChildProcess) {
        try? process.signalGroup(SIGKILL)
        process.wait()
        let now = MachineClock.now()
        reaper.forget(process)
        close(input)
        input = -1
        reader.wait()
        life.withLock { $0.process = nil }
        onRecord(LiveRecord(.clientGone, at: now, client: index, epoch: epoch))
    }

    // MARK: The end

    func beginStop() {
        isExitExpected.withLock { $0 = true }
        tell(.stop)
    }

    /// Waits until the process has ended by itself; returns false if it had to be killed.
    func finish(withinSeconds seconds: Int) -> Bool {
        guard let process else { return true }
        while pauses > 0 { resume() }
        let isOrderly = reader.wait(seconds: seconds)
        reap(process)
        return isOrderly
    }
}
