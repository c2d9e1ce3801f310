import RedlockCommandSupport
import RedlockJSON

// The report of the bench, as text and as JSON.

extension BenchReport {
    var table: String {
        var lines = [
            "\(nodes) nodes\(ownNodes ? " on this machine" : ""), \(rounds) rounds of \(Self.text(seconds)) s; "
                + "times in µs; x: to the baseline in the same round"
        ]
        if !rows.isEmpty { lines += [""] + loadLines }
        if rows.contains(where: { $0.secure != nil }) {
            lines += [""] + tlsLines
        }
        if !contended.isEmpty { lines += [""] + contendedLines }
        if let shards {
            lines += [
                "",
                "cluster, \(ShardUse.partitions) partitions: the shards get \(shards.shares.map { "\(Int($0 * 100)) %" }.joined(separator: ", ")) of the commands; "
                    + "one caller's cycle is \(Self.text(shards.cycle)) µs, and \(Self.text(shards.cycleOnSingleServer)) µs on a single server; "
                    + "the servers spend \(Self.text(shards.serverCPU)) µs of CPU on a cycle, and \(Int(shards.serverBytesPerLease)) bytes on a lease",
            ]
        }
        if let memory {
            lines += [
                "",
                "memory at \(memory.count): \(Self.text(memory.bytesPerLease, 0)) bytes a held lease, "
                    + "\(Self.text(memory.bytesPerWaiter, 0)) a waiting task, of which "
                    + "\(Self.text(memory.bytesPerTask, 0)) the task; "
                    + "cancelled in \(Self.text(memory.cancelMicroseconds)) µs each",
            ]
        }
        lines += reclaims.map { "reclaim: \($0.reclaimed) of \($0.count) leases in \(Self.text($0.seconds)) s" }
        return lines.joined(separator: "\n")
    }

    private static let loadColumns = [
        "callers", "cycles/s", "x", "p50", "x", "p99", "p99.9", "acquire", "x", "CPU/cycle", "x",
    ]

    private static func load(_ callers: Int, _ figures: Figures, _ ratios: Ratios) -> [String] {
        [
            "\(callers)", text(figures.cyclesPerSecond, 0), text(ratios.throughput), text(figures.median),
            text(ratios.latency), text(figures.p99), text(figures.p999), text(figures.acquireMedian),
            text(ratios.acquireLatency), figures.cpuPerCycle.map { text($0) } ?? "-",
            ratios.cpu.map { text($0) } ?? "-",
        ]
    }

    private var loadLines: [String] {
        let header = ["case"] + Self.loadColumns + ["to healthy", "baseline: cycles/s", "p50", "p99", "CPU/cycle"]
        return Columns.aligned(
            [header]
                + rows.map { row in
                    [row.benchCase.rawValue] + Self.load(row.callers, row.library, row.ratios) + [
                        row.ratios.toHealthy.map { Self.text($0) } ?? "-",
                        Self.text(row.baseline.cyclesPerSecond, 0), Self.text(row.baseline.median),
                        Self.text(row.baseline.p99),
                        row.baseline.cpuPerCycle.map { Self.text($0) } ?? "-",
                    ]
                })
    }

    private var tlsLines: [String] {
        let header = [
            "lock by TLS", "callers", "cycles/s", "p50", "CPU/cycle", "to plain: cycles/s", "p50", "CPU/cycle",
        ]
        return Columns.aligned(
            [header]
                + rows.compactMap { row in
                    row.secure.map { figures, ratios in
                        [
                            row.benchCase.rawValue, "\(row.callers)", Self.text(figures.cyclesPerSecond, 0),
                            Self.text(figures.median), figures.cpuPerCycle.map { Self.text($0) } ?? "-",
                            Self.text(ratios.throughput), Self.text(ratios.latency),
                            ratios.cpu.map { Self.text($0) } ?? "-",
                        ]
                    }
                })
    }

    private var contendedLines: [String] {
        let header = [
            "contenders in", "number", "handoffs/s", "release to grant: p50", "p99", "in cycles", "fairness",
            "in order",
            "commands/acquisition", "to uncontended",
        ]
        return Columns.aligned(
            [header]
                + contended.map { row in
                    [
                        row.figures.place.rawValue, "\(row.figures.contenders)",
                        Self.text(row.figures.handoffsPerSecond), Self.text(row.figures.releaseToGrantMedian),
                        Self.text(row.figures.releaseToGrantP99), Self.text(row.releaseToGrantInCycles),
                        Self.text(row.figures.fairness), Self.text(row.figures.inOrder, 3),
                        Self.text(row.figures.commandsPerAcquisition),
                        Self.text(row.commandsToUncontended),
                    ]
                })
    }

    /// The value as text, with this number of digits after the point.
    static func text(_ value: Double, _ digits: Int = 2) -> String {
        let scale = digits == 0 ? 1.0 : 100.0
        let scaled = (value * scale).rounded()
        guard scaled.isFinite, abs(scaled) < 1e15 else { return "-" }
        let whole = Int(scaled) / Int(scale)
        guard digits > 0 else { return "\(whole)" }
        let fraction = abs(Int(scaled) % Int(scale))
        return "\(scaled < 0 && whole == 0 ? "-" : "")\(whole).\(fraction < 10 ? "0" : "")\(fraction)"
    }
}

// MARK: - JSON

extension BenchReport {
    /// Raise the version if the meaning of a member changes; new members do not change it.
    static let schema = "redlock-bench"
    static let schemaVersion = 2

    var json: String {
        var object = JSON()
        object.add("schema", value: Self.schema)
        object.add("version", value: Self.schemaVersion)
        object.add("redlock", value: version)
        object.add("nodes", value: nodes)
        object.add("own_nodes", value: ownNodes ? 1 : 0)
        object.add("rounds", value: rounds)
        object.add("seconds", value: seconds)
        object.add("loads", values: rows.map(\.json))
        object.add("contended", values: contended.map(\.json))
        if let shards {
            var figures = JSON()
            figures.add("least_share", value: shards.shares.min() ?? 0)
            figures.add("largest_share", value: shards.shares.max() ?? 0)
            figures.add("cycle_p50_us", value: shards.cycle)
            figures.add("cycle_single_p50_us", value: shards.cycleOnSingleServer)
            figures.add("server_cpu_us", value: shards.serverCPU)
            figures.add("server_bytes_per_lease", value: shards.serverBytesPerLease)
            object.add("shards", value: figures)
        }
        if let memory {
            var figures = JSON()
            figures.add("count", value: memory.count)
            figures.add("bytes_per_lease", value: memory.bytesPerLease)
            figures.add("bytes_per_waiter", value: memory.bytesPerWaiter)
            figures.add("bytes_per_bare_task", value: memory.bytesPerTask)
            figures.add("cancel_us", value: memory.cancelMicroseconds)
            object.add("memory", value: figures)
        }
        object.add("reclaim", values: reclaims.map(\.json))
        return object.text
    }
}

extension Reclaiming.Result {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("count", value: count)
        object.add("reclaimed", value: reclaimed)
        object.add("seconds", value: seconds)
        return object
    }
}

extension BenchReport.Row {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("case", value: benchCase.rawValue)
        object.add("callers", value: callers)
        object.add("library", value: library.json)
        object.add("baseline", value: baseline.json)
        if let healthy { object.add("healthy", value: healthy.json) }
        object.add("to_baseline", value: ratios.json)
        if let secure {
            object.add("tls", value: secure.figures.json)
            object.add("tls_to_plain", value: secure.ratios.json)
        }
        return object
    }
}

extension BenchReport.Ratios {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("p50", value: latency)
        object.add("acquire_p50", value: acquireLatency)
        object.add("cycles_per_second", value: throughput)
        if let cpu { object.add("cpu_per_cycle", value: cpu) }
        if let toHealthy { object.add("p50_to_healthy", value: toHealthy) }
        return object
    }
}

extension Figures {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("cycles", value: cycles)
        object.add("cycles_per_second", value: cyclesPerSecond)
        object.add("p50_us", value: median)
        object.add("p99_us", value: p99)
        object.add("p999_us", value: p999)
        object.add("acquire_p50_us", value: acquireMedian)
        if let cpuPerCycle { object.add("cpu_us_per_cycle", value: cpuPerCycle) }
        return object
    }
}

extension BenchReport.Contended {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("contenders_in", value: figures.place.rawValue)
        object.add("contenders", value: figures.contenders)
        object.add("acquisitions", value: figures.acquisitions)
        object.add("handoffs", value: figures.changes)
        object.add("handoffs_per_second", value: figures.handoffsPerSecond)
        object.add("release_to_grant_p50_us", value: figures.releaseToGrantMedian)
        object.add("release_to_grant_p99_us", value: figures.releaseToGrantP99)
        object.add("release_to_grant_in_cycles", value: releaseToGrantInCycles)
        object.add("uncontended_cycle_p50_us", value: uncontendedCycle)
        object.add("fairness_jain", value: figures.fairness)
        object.add("in_order", value: figures.inOrder)
        object.add("commands_per_acquisition", value: figures.commandsPerAcquisition)
        object.add("commands_to_uncontended", value: commandsToUncontended)
        return object
    }
}
