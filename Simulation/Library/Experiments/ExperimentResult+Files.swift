import RedlockCommandSupport

// The output files of an experiment: results.csv, a chart for each table column whose values vary, a timeline for each
// failing combination of settings, and index.html.

extension ExperimentResult {
    package typealias File = (name: String, text: String)

    /// All files but the timelines.
    package var files: [File] { [("results.csv", csv), ("index.html", index)] + charts }

    /// Whether some experiment writes a file of this name.
    package static func isOutput(_ name: String) -> Bool {
        let charts = (symptoms.map(\.column) + Metric.all.map(\.column)).map { $0 + ".svg" }
        return (charts + ["results.csv", "index.html"]).contains(name)
            || name.wholeMatch(of: /timeline-\d+\.html/) != nil
    }

    /// Shrinks the example of a cell, and draws it; nil if nothing went wrong there.
    package func timeline(of row: Row) throws -> File? {
        try row.example.map { example in
            let description = try experiment.shrunkRun(example.run, showing: example.symptom)
            let report = RunReport(drawing: try description.schedule(), command: description.command())
            return (timelineName(ofRun: example.run), report.html)
        }
    }

    private func timelineName(ofRun number: Int) -> String { "timeline-\(number / experiment.seeds + 1).html" }

    /// A quantity, with a value for each row.
    private struct Series {
        let column: String
        let title: String
        let unit: String
        let limit: Double
        let values: [Estimate?]

        /// The line that replaces its chart; nil if the rows differ.
        var constant: String? {
            let texts = Set(values.map { $0.map { "\(title): \(Format.number($0.value)) \(unit)" } })
            return texts.count == 1 ? texts.first?.map { "\($0.capitalizedFirst) in every row." } : nil
        }
    }

    private var series: [Series] {
        let shares = Self.symptoms.prefix(3).map { symptom in
            Series(
                column: symptom.column, title: "runs with \(symptom.title)", unit: "%", limit: 100,
                values: rows.map { Estimate(count: $0.count(symptom), of: $0.samples.count) })
        }
        return shares
            + metrics.filter(isMeasured).map { metric in
                Series(
                    column: metric.column, title: metric.title, unit: metric.unit, limit: metric.limit,
                    values: rows.map { $0.mean(metric) })
            }
    }

    private var charts: [File] { series.filter { $0.constant == nil }.map(chart) }

    /// The first axis runs to the right, and each value of the second one is a line.
    private func chart(of series: Series) -> File {
        let axes = experiment.axes.indices.map(experiment.plotAxis) + [Plot.Axis(), Plot.Axis()]
        let unit = ["%": "percent", "s": "seconds", "ms": "milliseconds"][series.unit, default: series.unit]
        var plot = Plot(
            title: series.title, unit: unit, limit: series.limit, horizontal: axes[0], series: axes[1],
            values: series.values)
        // Otherwise an unsafe lock would simply look faster.
        if series.column != Symptom.overlap.column {
            plot.overlaps = Set(rows.indices.filter { rows[$0].hasTwoHolders })
        }
        return (series.column + ".svg", plot.svg)
    }

    private var index: String {
        let options = experiment.axes.map { " --vary \($0.name)=\($0.values.joined(separator: ","))" }.joined()
        let command = "\(experiment.base.command("experiment"))\(options) --seeds \(experiment.seeds)"
        let body = zip(table.dropFirst(), rows).map { cells, row in
            let link = row.example.map { "<a href=\"\(timelineName(ofRun: $0.run))\">\($0.symptom.title)</a>" }
            let style = row.hasTwoHolders ? " style=\"color: var(--bad); font-weight: 600\"" : ""
            return "<tr\(style)>\(Markup.elements("td", texts: cells))<td>\(link ?? "")</td></tr>"
        }
        return Markup.page(
            title: experiment.title,
            body: """
                <pre>\(Markup.escaped(command))</pre>
                <pre class="help">\(Markup.escaped(experiment.setup.joined(separator: "\n")))</pre>
                <table><tr>\(Markup.elements("th", texts: table[0] + ["timeline"]))</tr>
                \(body.joined(separator: "\n"))
                </table>
                <p>\(Markup.escaped(caption))</p>
                <p class="help">Rows with two holders, if any, are in bold red. A timeline shows one run of its row, reduced to the faults that matter. The bars in the charts are
                95 % confidence intervals. <a href="results.csv">results.csv</a> has all figures.</p>
                <ul>\(Markup.elements("li", texts: series.compactMap(\.constant)))</ul>
                \(charts.map { "<img src=\"\($0.name)\" alt=\"\($0.name.dropLast(4))\">" }.joined(separator: "\n"))
                """)
    }
}
