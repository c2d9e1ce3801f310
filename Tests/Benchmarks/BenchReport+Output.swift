import RedlockCommandSupport

// The report of the bench, as text and as JSON.

extension BenchReport {
    var table: String {
        var lines = [
            "\(nodes) nodes\(ownNodes ? " on this machine" : ""), \(rounds) rounds of \(Self.text(seconds)) s; "
                + "times in µs; x: to the baseline in the same round"
        ]
        if !rows.isEmpty { lines += [""] + loadLines }
        if rows.contains(where: { $0.tasks != nil }) {
            lines += [""] + baselineLines("baseline of tasks") { $0.tasks }
        }
        if rows.contains(where: { $0.hiredis != nil }) {
            lines += [""] + baselineLines("hiredis as people use it") { $0.hiredis }
        }
        if rows.contains(where: { $0.secure != nil }) {
            lines += [""] + baselineLines("lock by TLS", ratios: "to plain") { $0.secure }
        }
        if !singles.isEmpty { lines += [""] + singleLines }
        if !contended.isEmpty { lines += [""] + contendedLines }
        if !kinds.isEmpty { lines += [""] + kindLines }
        if !holders.isEmpty { lines += [""] + holderLines }
        if let shards {
            lines += [
                "",
                "cluster, \(ShardUse.partitions) partitions: the shards get \(shards.shares.map { "\(Int($0 * 100)) %" }.joined(separator: ", ")) of the commands; "
                    + "one caller's cycle is \(Self.text(shards.cycle)) µs, and \(Self.text(shards.cycleOnSingleServer)) µs on a single server; "
                    + "the servers spend \(Self.text(shards.serverCPU)) µs of CPU on a cycle, and \(Int(shards.serverBytesPerLease)) bytes on a lease",
            ]
        }
        if let fencing {
            lines += [
                "",
                "fencing tokens: \(fencing.alone.raises) of \(fencing.alone.grants) acquires took a second round trip, "
                    + "\(fencing.contended.raises) of \(fencing.contended.grants) with \(fencing.contenders) contenders; "
                    + "a cycle is \(Self.text(fencing.cycleWith)) with a token, \(Self.text(fencing.cycleWithout)) without",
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
        return (lines + crowdLines).joined(separator: "\n")
    }

    private var crowdLines: [String] {
        var lines: [String] = []
        if let leases {
            lines += [
                "",
                "leases: \(leases.lost) of \(leases.count) lost in \(Self.text(leases.seconds)) s, "
                    + "with \(Self.text(leases.processorShare * 100)) % of a processor",
            ]
            if let loss = leases.firstLoss { lines.append("the first loss: \(loss)") }
        }
        if let burst {
            lines += ["", "burst: \(burst.count) locks in \(Self.text(burst.seconds)) s, \(burst.refused) refused"]
        }
        if !overload.isEmpty { lines.append("") }
        for step in overload {
            lines.append(
                "overload x\(Self.text(step.factor, 1)): \(Self.text(step.offered, 0)) offered/s, "
                    + "\(Self.text(step.granted, 0)) granted/s, \(step.refused) refused"
                    + (step.refused == 0 ? "" : ", half of them within \(Self.text(step.refusalMilliseconds)) ms"))
        }
        return lines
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

    private func baselineLines(
        _ name: String, ratios: String = "lock to it", _ other: (Row) -> (figures: Figures, ratios: Ratios)?
    ) -> [String] {
        let header = [
            name, "callers", "cycles/s", "p50", "CPU/cycle", "\(ratios): cycles/s", "p50", "CPU/cycle",
        ]
        return Columns.aligned(
            [header]
                + rows.compactMap { row in
                    other(row).map { figures, ratios in
                        [
                            row.benchCase.rawValue, "\(row.callers)", Self.text(figures.cyclesPerSecond, 0),
                            Self.text(figures.median), figures.cpuPerCycle.map { Self.text($0) } ?? "-",
                            Self.text(ratios.throughput), Self.text(ratios.latency),
                            ratios.cpu.map { Self.text($0) } ?? "-",
                        ]
                    }
                })
    }

    private var singleLines: [String] {
        Columns.aligned(
            [["a node alone", "store", "callers", "cycles/s", "acquire", "p50", "p99", "CPU/cycle"]]
                + singles.map { row in
                    [
                        row.node, row.store, "\(row.callers)", Self.text(row.figures.cyclesPerSecond, 0),
                        Self.text(row.figures.acquireMedian), Self.text(row.figures.median), Self.text(row.figures.p99),
                        row.figures.cpuPerCycle.map { Self.text($0) } ?? "-",
                    ]
                })
    }

    private var kindLines: [String] {
        let header = [
            "kind of lock", "callers", "cycles/s", "p50", "CPU/cycle", "to exclusive: cycles/s", "p50", "CPU/cycle",
        ]
        return Columns.aligned(
            [header]
                + kinds.map { row in
                    [
                        row.kind.rawValue, "\(row.callers)", Self.text(row.figures.cyclesPerSecond, 0),
                        Self.text(row.figures.median), row.figures.cpuPerCycle.map { Self.text($0) } ?? "-",
                        Self.text(row.ratios.throughput), Self.text(row.ratios.latency),
                        row.ratios.cpu.map { Self.text($0) } ?? "-",
                    ]
                })
    }

    private var holderLines: [String] {
        let rows = holders.map { [$0.kind.rawValue, "\($0.beside)", Self.text($0.median), Self.text($0.ratio)] }
        return Columns.aligned([["one more", "beside holders", "p50", "to beside one"]] + rows)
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
    private static func text(_ value: Double, _ digits: Int = 2) -> String {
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
        var object = JSONObject()
        object.add("schema", value: Self.schema)
        object.add("version", value: Self.schemaVersion)
        object.add("redlock", value: version)
        object.add("nodes", value: nodes)
        object.add("own_nodes", value: ownNodes ? 1 : 0)
        object.add("rounds", value: rounds)
        object.add("seconds", value: seconds)
        object.add("loads", values: rows.map(\.json))
        if !singles.isEmpty { object.add("single", values: singles.map(\.json)) }
        object.add("contended", values: contended.map(\.json))
        if !kinds.isEmpty { object.add("kinds", values: kinds.map(\.json)) }
        if !holders.isEmpty { object.add("holders", values: holders.map(\.json)) }
        if let shards {
            var figures = JSONObject()
            figures.add("least_share", value: shards.shares.min() ?? 0)
            figures.add("largest_share", value: shards.shares.max() ?? 0)
            figures.add("cycle_p50_us", value: shards.cycle)
            figures.add("cycle_single_p50_us", value: shards.cycleOnSingleServer)
            figures.add("server_cpu_us", value: shards.serverCPU)
            figures.add("server_bytes_per_lease", value: shards.serverBytesPerLease)
            object.add("shards", value: figures)
        }
        if let fencing {
            var figures = JSONObject()
            figures.add("grants_alone", value: fencing.alone.grants)
            figures.add("raises_alone", value: fencing.alone.raises)
            figures.add("contenders", value: fencing.contenders)
            figures.add("grants_contended", value: fencing.contended.grants)
            figures.add("raises_contended", value: fencing.contended.raises)
            figures.add("cycle_p50_us", value: fencing.cycleWith)
            figures.add("cycle_without_p50_us", value: fencing.cycleWithout)
            object.add("fencing", value: figures)
        }
        if let memory {
            var figures = JSONObject()
            figures.add("count", value: memory.count)
            figures.add("bytes_per_lease", value: memory.bytesPerLease)
            figures.add("bytes_per_waiter", value: memory.bytesPerWaiter)
            figures.add("bytes_per_bare_task", value: memory.bytesPerTask)
            figures.add("cancel_us", value: memory.cancelMicroseconds)
            object.add("memory", value: figures)
        }
        if let leases { object.add("leases", value: leases.json) }
        if let burst { object.add("burst", value: burst.json) }
        if !overload.isEmpty { object.add("overload", values: overload.map(\.json)) }
        return object.text
    }
}

extension Crowd.Leases {
    fileprivate var json: JSONObject {
        var object = JSONObject()
        object.add("count", value: count)
        object.add("seconds", value: seconds)
        object.add("lost", value: lost)
        if let firstLoss { object.add("first_loss", value: firstLoss) }
        object.add("processor_share", value: processorShare)
        return object
    }
}

extension Overload.Step {
    fileprivate var json: JSONObject {
        var object = JSONObject()
        object.add("factor", value: factor)
        object.add("offered_per_second", value: offered)
        object.add("granted_per_second", value: granted)
        object.add("refused", value: refused)
        object.add("refusal_median_us", value: refusalMilliseconds * 1_000)
        return object
    }
}

extension Crowd.Burst {
    fileprivate var json: JSONObject {
        var object = JSONObject()
        object.add("count", value: count)
        object.add("seconds", value: seconds)
        object.add("refused", value: refused)
        return object
    }
}

extension BenchReport.Row {
    fileprivate var json: JSONObject {
        var object = JSONObject()
        object.add("case", value: benchCase.rawValue)
        object.add("callers", value: callers)
        object.add("library", value: library.json)
        object.add("baseline", value: baseline.json)
        if let healthy { object.add("healthy", value: healthy.json) }
        object.add("to_baseline", value: ratios.json)
        if let tasks {
            object.add("task_baseline", value: tasks.figures.json)
            object.add("to_task_baseline", value: tasks.ratios.json)
        }
        if let hiredis {
            object.add("hiredis", value: hiredis.figures.json)
            object.add("to_hiredis", value: hiredis.ratios.json)
        }
        if let secure {
            object.add("tls", value: secure.figures.json)
            object.add("tls_to_plain", value: secure.ratios.json)
        }
        return object
    }
}

extension BenchReport.Single {
    fileprivate var json: JSONObject {
        var object = JSONObject()
        object.add("node", value: node)
        object.add("store", value: store)
        object.add("callers", value: callers)
        object.add("library", value: figures.json)
        return object
    }
}

extension BenchReport.Kind {
    fileprivate var json: JSONObject {
        var object = JSONObject()
        object.add("kind", value: kind.rawValue)
        object.add("callers", value: callers)
        object.add("library", value: figures.json)
        object.add("to_exclusive", value: ratios.json)
        return object
    }
}

extension BenchReport.Ratios {
    fileprivate var json: JSONObject {
        var object = JSONObject()
        object.add("p50", value: latency)
        object.add("acquire_p50", value: acquireLatency)
        object.add("cycles_per_second", value: throughput)
        if let cpu { object.add("cpu_per_cycle", value: cpu) }
        if let toHealthy { object.add("p50_to_healthy", value: toHealthy) }
        return object
    }
}

extension Figures {
    fileprivate var json: JSONObject {
        var object = JSONObject()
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
    fileprivate var json: JSONObject {
        var object = JSONObject()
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
