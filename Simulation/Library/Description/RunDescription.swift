package import RedlockCommandSupport
internal import RedlockText

/// A run as the user describes it: name-value lines, from command-line options or from a file.
///
/// A line is a ``RunSetting``, a ``FaultDescription``, a ``StepDescription`` or an ``Expectation``. The rule: *every
/// line is either applied or rejected.* A description fully determines its ``FaultSchedule``, so ``command(_:)``
/// reproduces the run. Sweeps and experiments only replace lines.
package struct RunDescription: Sendable {
    package typealias Line = (name: String, value: String)

    /// The values by name, as they were written.
    package var settings: [String: String] = [:]
    package var faults: [FaultDescription] = []
    var steps: [StepDescription] = []
    package var expectations: [Expectation] = []

    init() {}

    package init(_ lines: [Line]) throws {
        for line in lines {
            if line.name == "expect" {
                expectations.append(try Expectation(line.value))
            } else if line.name == "at", let step = StepDescription(line.value) {
                steps.append(step)
            } else if FaultDescription.timings.contains(line.name) {
                faults.append(try FaultDescription(timing: line.name, text: line.value))
            } else if !RunSetting.names.contains(line.name) {
                throw UsageError("unknown setting '\(line.name)'; use \(Self.options.map(\.name).alternatives)")
            } else if settings.updateValue(line.value, forKey: line.name) != nil {
                throw UsageError("--\(line.name) is given twice")
            }
        }
        // In files of version 0.1, `recovery` is the time that outlasts the leases of the run.
        if let length = settings.removeValue(forKey: "recovery"), settings["lock"] != "textbook" {
            settings["quarantine"] = settings["quarantine"] ?? length
        }
    }

    /// The lines as options of a command.
    package static let options =
        RunSetting.deployment.compactMap(\.option).under("Deployment")
        + RunSetting.lock.compactMap(\.option).under("Lock")
        + RunSetting.textbook.compactMap(\.option).under("With --lock textbook")
        + Load.options.under("Workload") + (FaultDescription.options + [Expectation.option]).under("Faults and steps")
        + RunSetting.randomness.under("Randomness")

    package func setting(_ name: String, to value: String?) -> RunDescription {
        var description = self
        description.settings[name] = value
        return description
    }

    /// The setting that a line decides or refines.
    package static func setting(of line: Line) -> String {
        line.name == "vary"
            ? String(line.value.prefix { $0 != "=" })
            : RunSetting.details.first { $0.name == line.name }?.refined ?? line.name
    }

    package func value(_ name: String, default fallback: String) -> SettingValue {
        SettingValue(name: "--\(name)", text: settings[name, default: fallback])
    }

    package func seed() throws -> UInt64 { UInt64(try value("seed", default: "1").integer(in: 0...Int.max)) }

    /// Throws if one of these settings is given.
    package func refuse(_ names: [String], because reason: String) throws {
        guard let name = names.first(where: settings.keys.contains) else { return }
        throw UsageError("--\(name) cannot be used: \(reason)")
    }
}

// MARK: - The schedule

extension RunDescription {
    /// The schedule of a simulation.
    package func schedule() throws -> FaultSchedule { try plan().findingHolders() }

    /// The schedule, in which faults may still await their holder.
    package func plan() throws -> FaultSchedule {
        guard settings["profile"] == nil else { return try randomSchedule() }
        var schedule = try scheduleWithoutEvents()
        // With few nodes, a zone can be empty.
        let faults = try withFixedFaults().faults.map { try $0.fault(in: schedule.options) }
            .filter { $0.kind.target == .client || !$0.nodes.isEmpty }
        schedule.faults = faults.flatMap { Self.ending($0, atNextRestartIn: faults) }
        // An outage of several nodes has become several faults, and `--save` writes a line for each.
        try ScenarioLimits.checkEvents(count: schedule.faults.count + steps.count)
        schedule.script = try steps.map { try $0.step(in: schedule.options) }.sorted { $0.at < $1.at }
        if let late = try steps.first(where: { try $0.time() > schedule.stopAt }) {
            throw UsageError("--at '\(late.text)' is after the end of the run; raise --duration")
        }
        let needsLibrary =
            faults.contains { $0.kind == .breakLock } || schedule.script.contains { $0.maximumHold > 0 }
        guard schedule.options.lock == .library || !needsLibrary else {
            throw UsageError("`break` and `max-hold` need --lock swift-redlock")
        }
        return schedule
    }

    func scheduleWithoutEvents() throws -> FaultSchedule {
        var schedule = FaultSchedule(seed: try seed())
        schedule.options = try simulationOptions()
        schedule.mutant = settings["mutant"]
        schedule.endAt = try value("end", default: Format.argument(duration())).time()
        schedule.healAt = try value("heal", default: Format.argument(schedule.options.scripted ? 0 : schedule.endAt))
            .time()
        return schedule
    }

    /// An outage without an end lasts until the next restart or failover of its node.
    private static func ending(_ outage: Fault, atNextRestartIn faults: [Fault]) -> [Fault] {
        guard outage.kind.stopsNode, outage.duration == Load.forever else { return [outage] }
        let restarts = faults.filter {
            [.restart, .restartWithoutData, .failover].contains($0.kind) && $0.at > outage.at
        }
        return outage.nodes.map { node in
            var outage = outage
            outage.nodes = [node]
            if let restart = restarts.first(where: { $0.nodes.contains(node) }) {
                outage.duration = restart.at - outage.at
            }
            return outage
        }
    }

    /// The same run with a line for each single fault. Removing such a line changes nothing else.
    func withFixedFaults() throws -> RunDescription {
        let options = try simulationOptions()
        let end = try duration()
        var occurrences: [(at: Int64, fault: FaultDescription)] = []
        for (index, fault) in faults.enumerated() {
            occurrences += try fault.occurrences(in: options, until: end, seed: try seed(), stream: index)
            try ScenarioLimits.checkEvents(count: occurrences.count + steps.count)
        }
        var description = setting("duration", to: Format.argument(end))
        description.faults = occurrences.sorted { $0.at < $1.at }.map(\.fault)
        return description
    }

    /// The deployment and the lock.
    private func configuration() throws -> SimulationOptions {
        var options = SimulationOptions()
        for setting in RunSetting.all {
            if let text = setting.defaultValue {
                try setting.apply(SettingValue(name: setting.name, text: text), &options)
            }
        }
        try applySettings(to: &options)
        return options
    }

    private func simulationOptions() throws -> SimulationOptions {
        var options = try configuration()
        try applyWorkload(to: &options)
        for setting in RunSetting.details where settings[setting.name] != nil {
            try setting.apply(value(setting.name, default: ""), &options)
        }
        try options.checkDetails()
        return options
    }

    /// The length of the run in nanoseconds. By default, every fault happens and the lock has the time to recover from
    /// it.
    package func duration() throws -> Int64 {
        guard settings["duration"] == nil else {
            return try value("duration", default: "").time(atLeast: hasLoad ? Format.second : 0)
        }
        let options = try configuration()
        let work = try value("work", default: hasLoad ? "1m" : "0s").timeRange(or: ["forever": 0]).upperBound
        let requests = try 5 * value("rate", default: "1/s").interval()
        let aftermath =
            max(options.ttl + max(options.usualQuarantine, SimulationOptions.defaultQuarantine), work) + 4
            * Format.second
        let times = try faults.map { try $0.timeNeeded() } + steps.map { try $0.time() }
        let needed = max(times.reduce(0, max) + aftermath, requests)
        return min(needed, SettingValue.longestTime)
    }

    /// Applies the settings of the deployment and of the lock.
    package func applySettings(to options: inout SimulationOptions) throws {
        for setting in RunSetting.all where settings[setting.name] != nil {
            try setting.apply(value(setting.name, default: ""), &options)
            // A profile gives some clients their own settings, which would override this one.
            options.clientSettings = []
        }
        guard options.stores.count <= options.nodes else {
            throw UsageError("--store names \(options.stores.count) nodes, but the run has only \(options.nodes)")
        }
        guard options.ttl >= options.shortestRequest else { throw UsageError("etcd needs a --ttl of at least 5s") }
        if options.lock == .textbook {
            let protections = ["quarantine", "durable", "clock-watch", "fencing"].filter { settings[$0] != "off" }
            try refuse(
                protections + ["profile", "mutant"],
                because: "the textbook lock does not support it; use --lock swift-redlock")
            options.quarantine = 0
            options.watchesClocks = false
        } else {
            try refuse(RunSetting.textbook.map(\.name), because: "it needs --lock textbook")
        }
        if let quorum = options.textbook.quorum, quorum > options.nodes {
            throw UsageError("--quorum is \(quorum), but the run has only \(Format.count(options.nodes, "node"))")
        }
        if hasLoad, !options.has(.redis) { try refuse(["persistence"], because: "it applies to Redis nodes only") }
    }
}

// MARK: - Profiles

extension RunDescription {
    /// The profile that draws the workload, the faults and all settings that are not given.
    package func profile() throws -> Profile {
        guard faults.isEmpty, steps.isEmpty else {
            throw UsageError("--profile generates the faults, so the run cannot have its own faults or steps")
        }
        try refuse(
            Load.options.map(\.name) + RunSetting.details.map(\.name), because: "--profile generates the workload")
        return try value("profile", default: Profile.tolerated.rawValue).choice()
    }

    private func randomSchedule() throws -> FaultSchedule {
        var schedule = try FaultSchedule(random: seed(), profile: profile()) { options in
            try applySettings(to: &options)
            options.leaveTimeForRoundTrips()
        }
        settings["mutant"].flatMap(Mutant.named)?.workload(&schedule)
        schedule.mutant = settings["mutant"]
        try requireSettings(in: schedule)
        return schedule
    }

    /// Throws if a profile or a mutant has overridden a given setting.
    package func requireSettings(in schedule: FaultSchedule) throws {
        var options = schedule.options
        try applySettings(to: &options)
        guard options != schedule.options else { return }
        let given = RunSetting.all.map(\.name).filter(settings.keys.contains).map { "--\($0)" }
        throw UsageError("this profile or mutant needs its own value for \(given.alternatives); remove that option")
    }
}
