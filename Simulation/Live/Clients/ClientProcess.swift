internal import Redlock
internal import RedlockJSON
internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

/// A client of a live run: a separate process that uses the library as a real service would. The process executes the
/// ``ClientOrder``s on its standard input, and reports the results of its workers.
package enum ClientProcess {
    package struct BadConfiguration: Error {}

    /// The first argument of the program that makes it a client. It is hidden from people.
    package static let verb = "live-client"

    /// Runs until an order to stop, or until the process that started it is gone.
    package static func run(_ text: String) async throws {
        guard let json = try? JSON(parsing: text), case .array(let urls)? = json["nodes"],
            case .number(let client)? = json["client"], case .number(let epoch)? = json["epoch"],
            case .string(let path)? = json["description"], let description = Files.text(of: path)
        else { throw BadConfiguration() }
        let schedule = try RunDescription(text: description).plan()
        let options = schedule.options.asSeen(by: Int(client))
        let seed = schedule.seed &+ UInt64(client * 1_000 + epoch)
        let output = Output()
        let nodes = urls.compactMap { if case .string(let url) = $0 { url } else { nil } }
        let reporter = EventReporter(nodes: nodes, output: output)
        var settings = Redlock.Configuration(schedule, client: Int(client))
        settings.observe { reporter.handle($0) }
        let lock: any LockUnderTest =
            json["adapter"] == true
            ? Adapter(output: output) { reporter.handle(Redlock.Event(kind: .renewed)) }
            : try OwnLock(redlock: Redlock(nodes: nodes, configuration: settings), isJob: options.runsJobs(Int(client)))
        let contenders = (0..<options.workersPerClient).map { worker in
            Contender(
                worker, lock: lock, options: options,
                using: Randomness(seed: seed, purpose: .workload, index: worker), output: output)
        }
        reporter.contenders = contenders
        var work: [Task<Void, Never>] = []
        for await line in lines() {
            guard let order = ClientOrder(line: line) else { throw BadConfiguration() }
            switch order {
            case .acquire(let worker, let resource, let ttl, let wait, let autoRenew):
                contenders[worker].acquire(resource, ttl: ttl, wait: wait, autoRenew: autoRenew)
            case .extend(let worker, let ttl): contenders[worker].extend(ttl: ttl)
            case .release(let worker): contenders[worker].release()
            case .cancel(let worker): contenders[worker].cancel()
            case .write(let worker, let delay): contenders[worker].write(in: delay)
            case .work(let client, let start):
                guard let load = options.load else {
                    work += contenders.map { contender in Task { await contender.work() } }
                    continue
                }
                let all = load.arrivals(in: schedule)
                work += zip(contenders, all.dropFirst(client * options.workersPerClient)).map { contender, arrivals in
                    Task { await contender.follow(load, arrivals: arrivals, start: start) }
                }
            case .stop:
                for contender in contenders { contender.stop() }
                for task in work { await task.value }
                for contender in contenders { await contender.end() }
                await lock.shutdown()
                return
            case .shutdown:
                for contender in contenders { contender.stop() }
                // Holders are notified, and finish under the lock.
                await lock.shutdown()
                for task in work { await task.value }
                for contender in contenders { await contender.end() }
                return
            }
        }
        // Nobody reads the reports any more. The keys expire by their TTL, like those of any process that dies.
        exit(1)
    }

    /// The lines of standard input. They are read on a separate thread.
    private static func lines() -> AsyncStream<String> {
        AsyncStream { continuation in
            runOnThread {
                while let line = StandardInput.line() { continuation.yield(line) }
                continuation.finish()
            }
        }
    }

    /// The argument with which a client process starts.
    ///
    /// - Parameters:
    ///   - epoch: Counts the processes of this client.
    ///   - description: The path of the run's file.
    static func configuration(client: Int, epoch: Int, nodes: [String], description: String, hasAdapter: Bool) -> String
    {
        JSON.record([
            "client": JSON(client), "epoch": JSON(epoch), "nodes": .array(nodes.map { .string($0) }),
            "description": .string(description), "adapter": .bool(hasAdapter),
        ]).text
    }
}

/// Writes lines to standard output, from any thread.
final class Output: Sendable {
    private let lock = Locked(())

    func write(_ report: ClientReport) {
        let bytes = Array((report.line + "\n").utf8)
        lock.withLock { _ in
            var rest = bytes[...]
            while !rest.isEmpty {
                let count = unsafe rest.withUnsafeBytes { unsafe RedlockPlatform.write(1, $0.baseAddress, $0.count) }
                // Nobody reads any more, so the process ends.
                guard count > 0 else { exit(1) }
                rest = rest.dropFirst(count)
            }
        }
    }
}

/// The observer of the client's events. It reports what the workers do not see.
private final class EventReporter: @unchecked Sendable {
    private let nodes: [String]
    private let output: Output
    private let connected = Locked<Set<String>?>([])
    /// Set before any lock is requested.
    var contenders: [Contender] = []

    init(nodes: [String], output: Output) {
        self.nodes = nodes
        self.output = output
    }

    func handle(_ event: Redlock.Event) {
        switch event.kind {
        case .nodeConnected:
            guard let node = event.node else { return }
            let isComplete = connected.withLock { connected in
                connected?.insert(node)
                guard connected?.count == nodes.count else { return false }
                // Reported only once.
                connected = nil
                return true
            }
            if isComplete { output.write(ClientReport(.ready, at: MachineClock.now())) }
        case .vote where event.votes.first?.kind == .errorReply:
            output.write(ClientReport(.errorReply, at: MachineClock.now()))
        case .renewed, .renewalFailed:
            // A lease that is renewed notifies only the observer. The lease has its new end after this batch.
            for contender in contenders { contender.reportRenewal(succeeded: event.kind == .renewed) }
        case .nodeQuarantined:
            guard let name = event.node, let node = nodes.firstIndex(where: { $0.contains(name) }),
                let remaining = event.quarantineEndsIn
            else { return }
            var report = ClientReport(.quarantined, at: MachineClock.now())
            report.value = report.at + remaining.nanoseconds
            report.other = Int64(node)
            report.text = event.reason ?? ""
            output.write(report)
        case .noProgress:
            var report = ClientReport(.noProgress, at: MachineClock.now())
            report.text = event.reason ?? ""
            output.write(report)
        case .repaired: output.write(ClientReport(.repaired, at: MachineClock.now()))
        default: break
        }
    }
}
