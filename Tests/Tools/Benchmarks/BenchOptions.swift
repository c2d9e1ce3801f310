import RedlockIO

/// What to measure, and for how long.
struct BenchOptions: Sendable {
    /// A case: the state of the nodes, or a kind of load.
    enum Case: String, CaseIterable, Sendable {
        /// What most users run: one node, `withLock`, and no options.
        case oneNode = "one-node"
        /// The same by `acquire` and `release`, as other libraries are measured.
        case oneNodePlain = "one-node-plain"
        /// The same with a round trip of about 0.5 ms, as between two zones.
        case oneNodeDelay = "one-node-delay"
        /// All nodes answer.
        case healthy
        /// One of the nodes is stopped: it accepts connections, and does not answer.
        case hung
        /// Several contenders want the same resource, in one process and in several.
        case contended
        /// The library on nodes in memory, beside the bare wire: what an acquire and a release cost without a network.
        case inMemory = "in-memory"
        /// The memory of a held lease and of a waiting caller.
        case memory
        /// How long the holders of very many leases need to reclaim them after a restart.
        case reclaim
        /// A cluster of three shards with twelve partitions, beside a single server.
        case shards

        /// Whether the bench must start the nodes itself. It must not stop or kill the nodes of others, nor pass
        /// their passwords to a proxy.
        var needsOwnNodes: Bool {
            ![.healthy, .contended, .inMemory, .memory].contains(self)
        }

        var hasOneNode: Bool { [.oneNode, .oneNodePlain, .oneNodeDelay].contains(self) }

        static var names: String { allCases.map(\.rawValue).joined(separator: ", ") }
    }

    /// The URLs of the nodes; empty to start five servers on this machine.
    var nodes: [String] = []
    var cases = Case.allCases
    /// Whether the case healthy is also measured by TLS, on the same servers.
    var usesTLS = false
    var rounds = 3
    /// The length of each measurement.
    var time = Duration.seconds(1)
    /// The numbers of tasks that lock at the same time, each with a resource of its own.
    var callers = [1, 16, 64, 256]
    var contenders = 8
    /// The number of leases, or of callers, in the cases memory and reclaim.
    var memoryCount = 100_000

    init() {}

    /// Options for a run of a few seconds. It shows that everything works, but its figures are too rough to quote.
    static var quick: BenchOptions {
        var options = BenchOptions()
        options.rounds = 1
        options.time = .milliseconds(100)
        options.callers = [1, 64]
        options.contenders = 4
        options.memoryCount = 2_000
        return options
    }

    static let ownNodes = 5
    static let roundLimits = 1...100
    static let timeLimits = Duration.milliseconds(10) ... .seconds(60)
    static let callerLimits = 1...4_096
    static let contenderLimits = 2...64
    static let memoryLimits = 100...1_000_000

    /// The problem with the options, and how to fix it; nil if there is none.
    var complaint: String? {
        func outside<Value: Comparable>(_ name: String, _ value: Value, _ range: ClosedRange<Value>) -> String? {
            range.contains(value)
                ? nil : "\(name) is \(value); it must be from \(range.lowerBound) to \(range.upperBound)"
        }
        if cases.isEmpty { return "no case is chosen; there are: \(Case.names)" }
        if !nodes.isEmpty, let wrong = cases.first(where: \.needsOwnNodes) {
            return "the case \(wrong.rawValue) needs servers that the bench starts, so it cannot run on nodes given; "
                + "those that can: \(Case.allCases.filter { !$0.needsOwnNodes }.map(\.rawValue).joined(separator: ", "))"
        }
        if usesTLS {
            guard TLSSettings.isSupported else { return "this build has no TLS; build it with `make redlock-bench`" }
            guard nodes.isEmpty else { return "TLS is measured on servers that the bench starts, not on nodes given" }
            guard cases.contains(.healthy) else { return "TLS is measured in the case healthy alone" }
        }
        return outside("the number of rounds", rounds, Self.roundLimits)
            ?? outside("the time", time, Self.timeLimits)
            ?? callers.lazy.compactMap { outside("the number of callers", $0, Self.callerLimits) }.first
            ?? outside("the number of contenders", contenders, Self.contenderLimits)
            ?? outside("the number of leases", memoryCount, Self.memoryLimits)
    }
}
