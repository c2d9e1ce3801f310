import Dispatch
import Redlock
import RedlockIO
import RedlockPlatform
import RedlockServers
import RedlockTesting

/// Measures the library and the bare wire in turns, round after round, on the same nodes.
///
/// Only measurements of the same round are compared, because the speed of a machine changes from minute to minute.
struct Bench: Sendable {
    private let options: BenchOptions
    private let progress: @Sendable (String) -> Void
    private let site: Site

    /// The place of the measurements: the nodes, and how to reach them.
    private struct Site: Sendable {
        let urls: [String]
        let addresses: [NodeAddress]
        let cluster: LocalCluster?
        let keyPrefix: String
    }

    /// - Parameter progress: Called with a text that says what is being measured.
    /// - Throws: ``BenchError`` if the options do not fit together, or the nodes or servers are not available.
    init(_ options: BenchOptions, progress: @escaping @Sendable (String) -> Void) throws {
        if let complaint = options.complaint { throw BenchError(complaint) }
        self.options = options
        self.progress = progress
        let tls = options.usesTLS ? { folder in try LocalTLS(in: folder) } : nil
        let cluster =
            options.nodes.isEmpty
            ? try LocalCluster(nodes: BenchOptions.ownNodes, persistence: .none, tls: tls) : nil
        for node in cluster?.nodes ?? [] { node.declareEmpty() }
        let urls = cluster?.urls ?? options.nodes
        do {
            site = Site(
                urls: urls, addresses: try urls.map { try NodeAddress($0) }, cluster: cluster,
                keyPrefix: "redlock-bench:\(getpid()):\(UInt32.random(in: 0...UInt32.max)):")
        } catch let error as NodeAddress.ParseError {
            throw BenchError(error.description)
        }
        if let other = site.addresses.first(where: { $0.store != .redis }) {
            throw BenchError("\(other) runs \(other.store.name); the bench needs Redis nodes")
        }
        // The hiredis of the baseline writes to sockets without a flag against SIGPIPE.
        signal(SIGPIPE, SIG_IGN)
    }

    /// Measures. If cancelled, it stops after the current measurement. It leaves no lock, and no server that it
    /// started.
    func run() async throws -> BenchReport {
        defer { site.cluster?.stop() }
        var report = BenchReport(
            nodes: site.urls.count, ownNodes: site.cluster != nil, rounds: options.rounds, seconds: options.time.seconds
        )
        var loads: [Load: [RoundResult]] = [:]
        var contended: [ContendedLock.Place: [ContendedRound]] = [:]
        var memory: [MemoryFigures] = []
        for round in 1...options.rounds {
            for benchCase in options.cases {
                try Task.checkCancellation()
                let prefix = "round \(round) of \(options.rounds), \(benchCase.rawValue)"
                switch benchCase {
                case .oneNode, .oneNodePlain, .oneNodeDelay, .healthy, .hung, .inMemory:
                    for (callers, result) in try await measure(benchCase, prefix, baselineFirst: round % 2 == 1) {
                        loads[Load(benchCase: benchCase, callers: callers), default: []].append(result)
                    }
                case .contended:
                    for place in ContendedLock.Place.allCases {
                        progress("\(prefix): \(options.contenders) contenders in \(place.words)")
                        contended[place, default: []].append(try await contend(place))
                    }
                case .memory where round == 1:
                    progress("memory: \(options.memoryCount) leases, \(options.memoryCount) waiters")
                    memory.append(
                        try await MemoryUse(nodes: site.urls, keyPrefix: site.keyPrefix, count: options.memoryCount)
                            .run())
                case .reclaim:
                    progress("\(prefix): \(options.memoryCount) leases")
                    report.reclaims.append(try await Reclaiming.run(leases: options.memoryCount))
                case .shards where round == 1:
                    progress("shards: a cluster beside a single server")
                    report.shards = try await ShardUse(time: options.time).run()
                case .memory, .shards:
                    // These figures vary less than times, and take long.
                    break
                }
            }
        }
        for benchCase in options.cases {
            for callers in callers(of: benchCase) {
                guard let results = loads[Load(benchCase: benchCase, callers: callers)] else { continue }
                report.rows.append(RoundResult.row(benchCase, callers: callers, results))
            }
        }
        report.contended = ContendedLock.Place.allCases.compactMap { contended[$0].map(ContendedRound.summary) }
        report.memory = memory.isEmpty ? nil : MemoryFigures(medianOf: memory)
        return report
    }

    private struct Load: Hashable {
        var benchCase: BenchOptions.Case
        var callers: Int
    }

    /// The numbers of callers. With faults, only 1 and 64 callers are measured, because the others add nothing.
    private func callers(of benchCase: BenchOptions.Case) -> [Int] {
        guard benchCase != .healthy, benchCase != .inMemory else { return options.callers }
        let few = options.callers.filter { $0 == 1 || $0 == 64 }
        return few.isEmpty ? Array(options.callers.prefix(1)) : few
    }
}

// MARK: - Loads

extension Bench {
    private func measure(
        _ benchCase: BenchOptions.Case, _ prefix: String, baselineFirst: Bool
    ) async throws -> [(callers: Int, RoundResult)] {
        if benchCase == .healthy, options.usesTLS, let cluster = site.cluster {
            return try await withRedlock(cluster.secureURLs) { redlock in
                let secure = LibraryLoad(redlock: redlock, keyPrefix: site.keyPrefix)
                _ = try await secure.run(callers: 1, for: .milliseconds(50))
                return try await measure(
                    benchCase, site.addresses, site.urls, prefix, baselineFirst: baselineFirst, secure: secure)
            }
        }
        let count = benchCase.hasOneNode ? 1 : site.urls.count
        let addresses = Array(site.addresses.prefix(count))
        guard benchCase == .oneNodeDelay else {
            return try await measure(
                benchCase, addresses, Array(site.urls.prefix(count)), prefix, baselineFirst: baselineFirst)
        }
        let proxy = try Self.delayProxy(to: addresses, delay: .microseconds(150))
        defer { proxy.stop() }
        let urls = proxy.ports.map { "redis://127.0.0.1:\($0)" }
        return try await measure(
            benchCase, try urls.map { try NodeAddress($0) }, urls, prefix, baselineFirst: baselineFirst)
    }

    /// - Parameter delay: One way, of every message.
    static func delayProxy(to nodes: [NodeAddress], delay: Duration) throws -> LinkProxy {
        let links = try nodes.map { node in
            guard case .tcp(let host, let port) = node.endpoint else {
                throw BenchError("\(node): the case one-node-delay needs nodes at TCP ports")
            }
            var link = LinkSettings(host: host, port: port)
            link.delay = delay.nanoseconds
            return link
        }
        let proxy = try LinkProxy(links: links)
        try proxy.start()
        return proxy
    }

    /// - Parameter secure: The load by TLS, which is measured right before or after the plain one.
    private func measure(
        _ benchCase: BenchOptions.Case, _ addresses: [NodeAddress], _ urls: [String], _ prefix: String,
        baselineFirst: Bool, secure: LibraryLoad? = nil
    ) async throws -> [(callers: Int, RoundResult)] {
        let callers = callers(of: benchCase)
        let redlock =
            benchCase == .inMemory
            ? try Redlock(nodes: InMemoryNodes(urls.count))
            : try Redlock(nodes: urls)
        return try await withRedlock(redlock) { redlock in
            let baseline = try WireBaseline(
                addresses, keyPrefix: "\(site.keyPrefix)baseline:", depth: callers.max() ?? 1)
            let loads = ComparedLoads(
                benchCase: benchCase, time: options.time, prefix: prefix, progress: progress,
                library: LibraryLoad(redlock: redlock, keyPrefix: site.keyPrefix, usesDefaults: benchCase == .oneNode),
                secure: secure, baseline: Baseline(baseline))
            _ = try await loads.library.run(callers: 1, for: .milliseconds(50))

            var results: [(callers: Int, RoundResult)] = []
            for callers in callers {
                results.append((callers, try await loads.measure(callers: callers, baselineFirst: baselineFirst)))
            }
            guard benchCase == .hung, let victim = site.cluster?.nodes.last else { return results }
            victim.pause()
            defer { victim.resume() }
            // Run until the library has noticed the fault, because the first time-outs are not measured.
            _ = try await loads.library.run(callers: 1, for: .milliseconds(300))
            for index in results.indices {
                results[index].1.healthy = results[index].1.library
                results[index].1.library = try await loads.measureLibrary(
                    callers: results[index].callers, "hung, library")
            }
            return results
        }
    }
}

// MARK: - Contention

extension Bench {
    private struct ContendedRound {
        var figures: ContendedLockFigures
        var uncontended: ContendedLockFigures
        var cycle: Double

        static func summary(_ rounds: [ContendedRound]) -> BenchReport.Contended {
            BenchReport.Contended(
                figures: ContendedLockFigures(medianOf: rounds.map(\.figures)),
                uncontendedCycle: rounds.map(\.cycle).median,
                releaseToGrantInCycles: rounds.map { $0.figures.releaseToGrantMedian / $0.cycle }.median,
                commandsToUncontended: rounds.map {
                    $0.figures.commandsPerAcquisition / $0.uncontended.commandsPerAcquisition
                }.median)
        }
    }

    private func contend(_ place: ContendedLock.Place) async throws -> ContendedRound {
        try Task.checkCancellation()
        let cycle = try await withRedlock(site.urls) {
            try await LibraryLoad(redlock: $0, keyPrefix: site.keyPrefix).run(callers: 1, for: options.time / 2)
        }
        let resource = "\(site.keyPrefix)contended"
        func contention(_ contenders: Int, _ time: Duration) -> ContendedLock {
            ContendedLock(nodes: site.urls, resource: resource, contenders: contenders, time: time)
        }
        let alone = try await contention(1, options.time / 2).run(.oneProcess)
        // Run longer with contenders: if they poll, a handover takes a tenth of a second.
        let together = try await contention(options.contenders, options.time * 3).run(place)
        return ContendedRound(figures: together, uncontended: alone, cycle: cycle.median)
    }
}
