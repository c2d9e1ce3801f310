import RedlockCommandSupport
import RedlockText

/// The measurements from the runs of an experiment, formatted as a table for a terminal and as CSV.
package struct ExperimentResult: Sendable {
    /// The runs of one cell, in the order of their seeds.
    package struct Row: Sendable {
        let values: [String]
        let samples: [Experiment.Sample]

        func count(_ symptom: Symptom) -> Int { samples.count { $0.symptoms.contains(symptom.column) } }

        var hasTwoHolders: Bool { count(.overlap) > 0 }

        func mean(_ metric: Metric) -> Estimate? {
            Estimate(meanOf: samples.compactMap { $0.metrics[metric.column] }, atMost: metric.limit)
        }

        func maximum(_ metric: Metric) -> Double? { samples.compactMap { $0.metrics[metric.column] }.max() }

        /// The first run with the worst symptom; nil if nothing went wrong.
        var example: (run: Int, symptom: Symptom)? {
            Symptom.all.lazy.compactMap { symptom in
                samples.first { $0.symptoms.contains(symptom.column) }.map { ($0.number, symptom) }
            }.first
        }
    }

    let experiment: Experiment
    package let rows: [Row]

    static let symptoms: [Symptom] = [
        .overlap, .lostLock, .staleWrite, .fencedWrite, .failedRequest, .unfinishedOutage, .bug,
    ]

    /// - Parameter samples: Those of all runs, or of some. The rows end before the first cell that is not complete.
    package init(_ experiment: Experiment, samples: [Experiment.Sample]) {
        self.experiment = experiment
        let sorted = samples.sorted { $0.number < $1.number }
        let complete = sorted.enumerated().prefix { $0 == $1.number }.count
        rows = experiment.cells.prefix(complete / experiment.seeds).enumerated().map { index, cell in
            Row(
                values: cell.values, samples: Array(sorted.dropFirst(index * experiment.seeds).prefix(experiment.seeds))
            )
        }
    }

    package var hasBug: Bool { rows.contains { $0.count(.bug) > 0 } }

    func isMeasured(_ metric: Metric) -> Bool { rows.contains { $0.mean(metric) != nil } }

    /// The means that the table and the charts show.
    var metrics: [Metric] {
        isMeasured(.granted) ? [.granted, .unavailability, .latency(percentile: 99), .outage] : [.heldTime, .outage]
    }

    /// The main columns: a header, and a row for each cell.
    var table: [[String]] {
        let symptoms = Self.symptoms.prefix(3)
        func text(_ value: Double?, unit: String) -> String {
            value.map { "\(Format.number(($0 * 100).rounded() / 100)) \(unit)" } ?? "-"
        }
        let header = experiment.axes.map(\.name) + symptoms.map(\.title) + metrics.map(\.title)
        let body = rows.map { row in
            let counts = symptoms.map { "\(row.count($0)) of \(row.samples.count)" }
            let means = metrics.map { text(row.mean($0)?.value, unit: $0.unit) }
            let bound = row.count(.unfinishedOutage) > 0 ? ">= " : ""
            return row.values + counts + means + [bound + text(row.maximum(.outage), unit: "s")]
        }
        return [header + ["in the worst run"]] + body
    }

    /// What the table shows, and whose fault it is.
    var caption: String {
        let lengths = Set(experiment.cells.compactMap { try? $0.description.duration() }).sorted().map(Format.length)
        func any(_ symptom: Symptom) -> Bool { rows.contains { $0.count(symptom) > 0 } }
        let disabled = ["quarantine", "clock-watch"].filter { experiment.base.settings[$0] == "off" }
        let remarks = [
            (
                !disabled.isEmpty,
                " The file or an option has turned off this library's \(disabled.joined(separator: " and ")) in all rows."
            ),
            (
                isMeasured(.granted),
                " A request that is still within its wait at the end is neither granted nor overdue."
            ),
            (any(.unfinishedOutage), " >= means that some runs ended during an outage; see --duration."),
            (
                rows.count < experiment.cells.count,
                " Interrupted after \(rows.count) of \(experiment.cells.count) rows."
            ),
            (hasBug, " Some runs broke the guarantee although its assumptions held: that is a bug."),
            (
                !hasBug && experiment.base.settings["lock"] != "textbook" && (any(.overlap) || any(.staleWrite)),
                " No second holder or stale write was a bug in this library."
            ),
        ]
        return "\(Format.count(experiment.seeds, "run")) of \(lengths.alternatives) for each row. "
            + "Counts are runs; the other figures are means over the runs." + remarks.filter(\.0).map(\.1).joined()
    }

    package var lines: [String] {
        let examples = rows.compactMap(\.example)
        let worst = Symptom.all.flatMap { symptom in examples.filter { $0.symptom.column == symptom.column } }.prefix(1)
        let marked = zip(Columns.aligned(table, left: experiment.axes.count), [false] + rows.map(\.hasTwoHolders))
            .map { line, isMarked in isMarked ? Console.styled(line + "  <- two holders", style: .bad) : line }
        return marked + [""] + Page.wrapped(caption)
            + worst.map { "A run with \($0.symptom.title):\n  \(experiment.description(ofRun: $0.run).command())" }
    }

    /// Each metric has four columns: its mean, the ends of its confidence interval, and its maximum. No value needs
    /// quotes.
    var csv: String {
        let header =
            experiment.axes.map(\.name) + ["runs"] + Self.symptoms.map(\.column)
            + Metric.all.flatMap { [$0.column, "\($0.column)_low", "\($0.column)_high", "\($0.column)_max"] }
        let lines = rows.map { row in
            let counts = [row.samples.count] + Self.symptoms.map(row.count)
            let means = Metric.all.flatMap { metric in
                let mean = row.mean(metric)
                return [mean?.value, mean?.interval.lowerBound, mean?.interval.upperBound, row.maximum(metric)]
                    .map { $0.map(Format.number) ?? "" }
            }
            return row.values + counts.map { String($0) } + means
        }
        return ([header] + lines).map { $0.joined(separator: ",") + "\n" }.joined()
    }
}
