// A result as tables in Markdown, with a column for each series.

extension ExperimentResult {
    /// The generated part of a page: the setting, the picture, and the tables.
    package var markdown: String {
        var parts = [
            experiment.setting
                + " \(Format.grouped(seeds)) runs of \(Format.length(Schedule.life)) for each cell, seeds "
                + "\(Format.grouped(Int(first))) to \(Format.grouped(Int(first) + seeds - 1)).",
            "![\(experiment.question)](experiments/\(experiment.name).svg)",
        ]
        switch experiment.measure {
        case .safety:
            parts.append(shareTable("Overlap") { ($0.overlap.share, $0.overlap.interval) })
            parts.append(shareTable("Damage") { ($0.damage.share, $0.damage.interval) })
            parts.append(grantsTable)
        case .holders:
            parts.append(shareTable("Two holders") { ($0.overlap.share, $0.overlap.interval) })
            parts.append(shareTable("No holder") { $0.idleness })
        case .retention:
            parts.append(shareTable("Two holders") { ($0.overlap.share, $0.overlap.interval) })
            parts.append(shareTable("A holder lost its lock") { ($0.loss.share, $0.loss.interval) })
        case .goodput:
            parts.append(grantsTable)
        case .service:
            parts.append(shareTable("Granted") { $0.availability })
            parts.append(table("Half of the grants within") { Self.words($0.wait(0.5)) })
            parts.append(table("99 % of the grants within") { Self.words($0.wait(0.99)) })
        }
        return parts.joined(separator: "\n\n") + "\n"
    }

    private var grantsTable: String {
        table("Grants in a run") { Format.decimal(Int64($0.grants * 10 / max(1, $0.runs)), per: 10) }
    }

    /// A table of shares. Points where all shares are zero have no row; a line below the table lists them.
    private func shareTable(
        _ title: String, _ share: (ExperimentCell) -> (share: Double, interval: ClosedRange<Double>)
    ) -> String {
        func text(_ cell: ExperimentCell) -> String { Proportion.words(share(cell).share, share(cell).interval) }
        let zeros = cells.indices.filter { cells[$0].allSatisfy { share($0).share == 0 } }
        guard let first = zeros.first else { return table(title, text) }
        let zero = "\(text(cells[first][0])) in every column"
        guard zeros.count < cells.count else {
            return "**\(title)**, \(experiment.axis): all rows have \(zero)."
        }
        let labels = zeros.map { experiment.points[$0].label }.joined(separator: ", ")
        return table(title, without: Set(zeros), text) + "\n\nRows with \(zero): \(labels)."
    }

    private func table(
        _ title: String, without hidden: Set<Int> = [], _ text: (ExperimentCell) -> String
    ) -> String {
        let head = ["**\(title)**, \(experiment.axis)"] + experiment.series.map(\.name)
        let rows = cells.indices.filter { !hidden.contains($0) }
            .map { [experiment.points[$0].label] + cells[$0].map(text) }
        return ([head, head.map { _ in "---" }] + rows).map { "| " + $0.joined(separator: " | ") + " |" }
            .joined(separator: "\n")
    }

    private static func words(_ wait: (nanoseconds: Int64, interval: ClosedRange<Int64>)?) -> String {
        guard let wait else { return "no grant" }
        return "\(milliseconds(wait.nanoseconds)) ms "
            + "(\(milliseconds(wait.interval.lowerBound)) to \(milliseconds(wait.interval.upperBound)))"
    }

    /// Formats milliseconds, with one decimal below ten and none above.
    private static func milliseconds(_ nanoseconds: Int64) -> String {
        let tenths = (nanoseconds + 50_000) / 100_000
        return tenths < 100 ? Format.decimal(tenths, per: 10) : Format.decimal((tenths + 5) / 10, per: 1)
    }
}
