internal import RedlockHost
internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

/// Manages one client process: starts it, gives it orders, pauses it, kills it, and starts it again.
///
/// Only one thread at a time uses it, except for the members marked "from any thread".
final class LiveClient: @unchecked Sendable {
    let index: Int
    let proxy: LinkProxy
    /// The nodes' URLs, through the proxy.
    private let urls: [String]
    /// Controls the wall clock of the process; nil without the shim.
    let clock: ClockControl?
    private let program: String
    /// What the process needs of the schedule: its own settings, and when clients take no requests.
    private var schedule: FaultSchedule
    private let clientConfiguration: ClientConfiguration
    private let seed: UInt64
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
        index: Int, program: String, proxy: LinkProxy, urls: [String], clock: ClockControl?, schedule: FaultSchedule,
        view: [Int],
        reaper: Reaper, onRecord: @escaping @Sendable (LiveRecord) -> Void
    ) {
        self.index = index
        self.program = program
        self.proxy = proxy
        self.urls = urls
        self.clock = clock
        self.schedule = FaultSchedule(seed: schedule.seed)
        self.schedule.options = schedule.options.asSeen(by: index)
        self.schedule.faults = schedule.faults.filter { $0.kind == .clientCrash && schedule.options.load != nil }
        var configuration = ClientConfiguration(schedule.options, client: index)
        let workers = schedule.options.workersPerClient
        let step = schedule.script.first { $0.action == .acquire && $0.worker / workers == index }
        configuration.maximumHold = step?.maximumHold ?? 0
        configuration.maximumAttempts = step?.maximumAttempts ?? 0
        clientConfiguration = configuration
        seed = schedule.seed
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
        let configuration = ClientProcess.configuration(
            nodes: view.map { urls[$0] }, seed: seed &+ UInt64(index * 1_000 + epoch),
            schedule: schedule, client: clientConfiguration)
        let child: ChildProcess
        do {
            child = try ChildProcess(
                (clock.map { ClockShim.launcher($0) } ?? []) + [program, ClientProcess.verb, configuration],
                input: childInput, output: childOutput, errors: 2)
        } catch {
            close(input)
            close(output)
            throw error
        }
        reaper.started(child)
        self.input = input
        life.withLock { $0.process = child }
        if pauses > 0 { child.signal(SIGSTOP) }
        reader = Signal()
        runOnThread { [self, reader] in
            read(output, epoch: epoch)
            close(output)
            reader.send()
        }
    }

    private func read(_ output: Int32, epoch: Int) {
        var unread: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = unsafe recv(output, &buffer, buffer.count, 0)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { break }
            unread += buffer[..<count]
            while let end = unread.firstIndex(of: 0x0a) {
                let line = String(decoding: unread[..<end], as: UTF8.self)
                unread.removeFirst(end + 1)
                if let report = ClientReport(line: line) { receive(report, epoch: epoch) }
            }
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
        if pauses == 1 { process?.signal(SIGSTOP) }
    }

    func resume() {
        pauses -= 1
        if pauses == 0 { process?.signal(SIGCONT) }
    }

    /// Sends SIGKILL. Returns when the process is gone.
    func kill() {
        guard let process else { return }
        isExitExpected.withLock { $0 = true }
        process.signal(SIGKILL)
        reap(process)
    }

    /// Orders the process to shut its client down. The process then ends by itself.
    func beginShutdown() {
        isExitExpected.withLock { $0 = true }
        tell(.shutdown)
    }

    /// Ends the old process if it still runs.
    func endShutdown() {
        guard let process else { return }
        isExitExpected.withLock { $0 = true }
        if !reader.wait(seconds: 0) { process.signal(SIGKILL) }
        reap(process)
    }

    private func reap(_ process: ChildProcess) {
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
        if pauses > 0 {
            pauses = 1
            resume()
        }
        let isOrderly = reader.wait(seconds: seconds)
        if !isOrderly { process.signal(SIGKILL) }
        reap(process)
        return isOrderly
    }
}
