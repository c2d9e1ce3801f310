import RedlockCommandSupport
import RedlockText

/// Simulates a run description with many seeds, for each combination of the values of up to two settings (the *axes*).
///
/// Each combination is called a *cell*. A cell is an ordinary ``RunDescription``, so `redlock-sim run` can reproduce
/// any run of an experiment.
package struct Experiment: Sendable {
    /// `NAME=VALUE,...`. The name is a setting, or a part of a fault such as `failover.for`.
    package struct Axis: Sendable {
        package let name: String
        let values: [String]

        package init(_ text: String) throws {
            name = String(text.prefix { $0 != "=" })
            values = text.dropFirst(name.count + 1).split(whereSeparator: ", ".contains).map { String($0) }
            guard (1...Experiment.valueLimit).contains(values.count) else {
                throw UsageError(
                    "--vary is '\(text)'; it must be a name and 1 to \(Experiment.valueLimit) values, as in nodes=1,3,5"
                )
            }
        }
    }

    struct Cell: Sendable {
        /// One for each axis.
        var values: [String] = []
        var description: RunDescription
    }

    /// What an experiment keeps of one run, by the names of the columns.
    package struct Sample: Sendable {
        let number: Int
        let symptoms: Set<String>
        let metrics: [String: Double]
    }

    /// The most values on an axis.
    static let valueLimit = 50
    /// The most runs that are spent on shrinking one example.
    private static let shrinkLimit = 40

    let base: RunDescription
    let axes: [Axis]
    /// The last axis changes fastest.
    let cells: [Cell]
    let seeds: Int
    let firstSeed: UInt64
    /// All settings of the first cell, so that the reader knows the defaults.
    package let setup: [String]

    /// Throws if any cell cannot be run.
    package init(_ description: RunDescription, axes: [Axis], seeds: Int) throws {
        // `for` and `kill.for` are two names for one axis.
        let areDistinct = axes.allSatisfy { axis in axes.count { ".\($0.name)".hasSuffix(".\(axis.name)") } == 1 }
        guard axes.count <= 2, areDistinct else {
            throw UsageError("--vary can be given at most twice, with different names")
        }
        try description.refuse(axes.map(\.name), because: "--vary sets it")
        base = description
        self.axes = axes
        self.seeds = seeds
        firstSeed = try description.seed()
        let cells = try axes.reduce([Cell(description: description)]) { cells, axis in
            try cells.flatMap { cell in
                try axis.values.map {
                    Cell(
                        values: cell.values + [$0],
                        description: try axis.set($0, in: cell.description, base: description))
                }
            }
        }
        // Cells can be compared only if their runs are equally long.
        let longest = try cells.map { cell in try cell.check(axes: axes) { try $0.duration() } }.reduce(0, max)
        self.cells = try cells.map { cell in
            var cell = cell
            cell.description.settings.merge(["duration": Format.argument(longest)]) { given, _ in given }
            try cell.description.refuse(["profile"], because: "use `redlock-sim sweep` for profiles")
            _ = try cell.check(axes: axes) { try $0.schedule() }
            return cell
        }
        setup = try ["The first row:"] + Explanation.setup(of: self.cells[0].description.schedule()).map { "  " + $0 }
    }

    package var runs: Int { cells.count * seeds }

    func description(ofRun number: Int) -> RunDescription {
        cells[number / seeds].description.setting("seed", to: String(firstSeed + UInt64(number % seeds)))
    }

    /// Performs one of the ``runs``. Their order does not matter.
    package func run(_ number: Int) throws -> Sample {
        let schedule = try description(ofRun: number).schedule()
        let outcome = schedule.simulate()
        let metrics = Metric.all.map { metric in
            (metric.column, metric.value(outcome, schedule.options.load))
        }
        return Sample(
            number: number, symptoms: Set(Symptom.all.filter { $0.isShown(outcome) }.map(\.column)),
            metrics: Dictionary(uniqueKeysWithValues: metrics).compactMapValues { $0 })
    }

    /// A run without the faults and the time that it does not need to show a symptom.
    func shrunkRun(_ number: Int, showing symptom: Symptom) throws -> RunDescription {
        try description(ofRun: number).shrunk(showing: symptom, budget: Self.shrinkLimit)
    }

    /// Whether the runs with this value would be the same if the setting were not given.
    func isDefault(_ value: String, onAxis index: Int) -> Bool {
        let name = axes[index].name
        return cells.filter { $0.values[index] == value }.map(\.description).allSatisfy {
            $0.settings[name] != nil && (try? $0.schedule()) == (try? $0.setting(name, to: nil).schedule())
        }
    }
}

extension Experiment.Cell {
    /// Passes the description to `body`. A refusal of a value from `--vary` names that option, and not the setting's
    /// own.
    fileprivate func check<Value>(axes: [Experiment.Axis], _ body: (RunDescription) throws -> Value) throws -> Value {
        do { return try body(description) } catch let error as UsageError {
            let message = axes.reduce(error.description) { message, axis in
                let key = axis.name.split(separator: ".").suffix(1).joined()
                if message.hasPrefix("--\(axis.name) ") { return "--vary " + message.dropFirst(2) }
                return message.contains("`\(key)`") ? "--vary \(axis.name), in \(message)" : message
            }
            throw UsageError(message)
        }
    }
}

extension Experiment.Axis {
    /// - Parameter base: The description before any axis has changed a verb.
    fileprivate func set(_ value: String, in description: RunDescription, base: RunDescription) throws -> RunDescription
    {
        guard name != "seed" else { throw UsageError("--vary cannot take the seed; use --seeds N") }
        guard !RunSetting.names.contains(name) else { return description.setting(name, to: value) }
        let key = name.split(separator: ".").suffix(1).joined()
        let indices = base.faults.indices.filter { [key, "\(base.faults[$0].verb).\(key)"].contains(name) }
        let keys = Set(FaultSyntax.all.flatMap(\.parameters.keys) + FaultDescription.timings + ["fault", "zone"])
        guard keys.contains(key), Set(indices.map { base.faults[$0].verb }).count == 1 else {
            throw UsageError(
                "cannot vary '\(name)'. Name a setting such as ttl, or a fault of this run and one of its parameters, as in "
                    + "failover.for; the parameters are \(keys.sorted().alternatives)")
        }
        guard Set(indices.map { base.faults[$0].part(key) }).count == 1 else {
            throw UsageError(
                "--vary \(name) would change several faults that differ in `\(key)`; give them the same value, or keep one"
            )
        }
        var description = description
        for index in indices { description.faults[index].set(key, to: value) }
        return description
    }
}
