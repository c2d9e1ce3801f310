import RedlockCommandSupport
import RedlockCore

extension Load {
    static let options = [
        Option(
            "workload", value: .choice("KIND", Kind.allCases.map(\.rawValue)),
            help:
                "requests, job or leader (job; with --rate, requests). Without a rate, client 1 holds the lock first, "
                + "and the others wait"),
        Option(
            "rate", value: .text("N/TIME"),
            help:
                "total rate of all clients. Requests arrive at random (10/s). Jobs are due at fixed times, as with 1/5m; "
                + "without a rate, they run one after the other"),
        Option(
            "work", value: .text("TIME"),
            help: "how long the lock is held, or a range such as 10ms..2s (requests 50ms, job 1m, leader forever)"),
        Option(
            "wait", value: .text("TIME"),
            help: "how long to wait for a holder (requests 0s, otherwise forever)"),
        Option("locks", value: .text("N"), help: "number of distinct lock names, at most \(lockLimit) (1000)"),
        Option(
            "duration", value: .text("TIME"),
            help: "length of the run (enough for the faults, and then for a TTL and a quarantine or for the work)"),
    ]

    static let lockLimit = 10_000
    /// The maximum number of requests in a run, and the maximum number that may be pending at once.
    static let requestLimit: Int64 = 1_000_000
    static let concurrencyLimit = 10_000
}

extension RunDescription {
    /// Whether the user has described a workload or a fault.
    package var describesEvents: Bool {
        !faults.isEmpty || !steps.isEmpty || Load.options.contains { settings[$0.name] != nil }
    }

    /// Whether the workload is a ``Load``, and neither a script nor the random workers of a profile.
    var hasLoad: Bool { steps.isEmpty && !["script", "random"].contains(settings["workload"]) }

    func applyWorkload(to options: inout SimulationOptions) throws {
        guard hasLoad else {
            options.scripted = settings["workload", default: "script"] == "script"
            guard steps.isEmpty || options.scripted else {
                throw UsageError("--workload cannot be used: the steps are the workload")
            }
            try refuse(["rate", "work", "wait"], because: "it does not apply to a script")
            options.resources = try value("locks", default: "1").integer(in: 1...Load.lockLimit)
            return
        }
        let load = try load()
        options.load = load
        options.hold = load.work.upperBound
        options.workersPerClient = try workersPerClient(for: load, options: options)
        options.checkToWrite = FaultSchedule.microseconds(min(Load.longestStep, options.ttl / 20))
        guard load.kind == .requests else {
            try refuse(["locks"], because: "a \(load.kind) has one lock; use --workload requests")
            options.jobClients = options.clients
            return
        }
        options.resources = try value("locks", default: "1000").integer(in: 1...Load.lockLimit)
    }

    private func load() throws -> Load {
        let forever = ["forever": Load.forever]
        let kind: Load.Kind = try value("workload", default: settings["rate"] == nil ? "job" : "requests").choice()
        let defaults: (rate: String?, work: String, wait: String) =
            switch kind {
            case .requests: ("10/s", "50ms", "0s")
            case .job: (nil, "1m", "forever")
            case .leader: (nil, "forever", "forever")
            }
        if kind == .leader { try refuse(["rate", "wait"], because: "a leader always waits for its lock") }
        let load = Load(
            kind: kind,
            interval: try (settings["rate"] ?? defaults.rate).map { try value("rate", default: $0).interval() },
            work: try value("work", default: defaults.work).timeRange(atLeast: Clients.writeTime, or: forever),
            wait: try value("wait", default: defaults.wait).time(or: forever), end: try duration())
        if let interval = load.interval, load.end / interval > Load.requestLimit {
            throw UsageError("the run has more than \(Load.requestLimit) requests; lower --rate or --duration")
        }
        return load
    }

    /// Enough workers that a request practically never finds its own busy: the mean by Little's law, and five standard
    /// deviations.
    private func workersPerClient(for load: Load, options: SimulationOptions) throws -> Int {
        guard let interval = load.interval else { return 1 }
        func needed(waitingForQuarantine quarantine: Int64) -> Int {
            let longest = load.wait + load.work.upperBound + options.connectTimeout + quarantine + 3 * options.patience
            let mean = Double(min(longest, load.end)) / Double(interval)
            return Int(mean + 5 * mean.squareRoot())
        }
        // Only a process without an earlier grant waits for the whole quarantine, so that is no reason to refuse a run.
        let workers = min(needed(waitingForQuarantine: options.usualQuarantine), Load.concurrencyLimit - 1)
        guard needed(waitingForQuarantine: QuarantineLength.reaction.count) < Load.concurrencyLimit else {
            throw UsageError(
                "more than \(Load.concurrencyLimit) requests could be pending at once; lower --rate, --wait or --work")
        }
        // While clients are killed, a single one may get all requests.
        return workers / (faults.contains(where: \.killsClients) ? 1 : options.clients) + 1
    }
}
