/// The results of a ``Curve`` at each fault size.
package struct CurveResult: Sendable {
    let curve: Curve
    let points: [(size: Double, samples: [Curve.Sample])]

    /// The smallest run that fails within the limit, and the smallest that does not recover, each with its command
    /// line.
    package var problems: [String] {
        let runs = points.flatMap { size, samples in samples.map { (size: size, sample: $0) } }
        let early = runs.first { $0.size <= curve.limit && $0.sample.failures > 0 }.map { size, sample in
            "\(curve.name): failures at \(curve.label(size)), within the limit of \(curve.label(curve.limit)): \(sample.command)"
        }
        let lasting = runs.first { !$0.sample.hasRecovered }.map { size, sample in
            "\(curve.name): no recovery at \(curve.label(size)): \(sample.command)"
        }
        return [early, lasting].compactMap { $0 }
    }

    /// A heading, and a line for each size with the failures of each run.
    package var lines: [String] {
        let rows = points.map { size, samples in
            let ours = samples.map { "\($0.failures)\($0.hasRecovered ? "" : "!")" }.joined(separator: " ")
            let patient = samples.map { "\($0.patientFailures)" }.joined(separator: " ")
            return "  \(curve.label(size)): \(ours) (patient client: \(patient))"
        }
        return ["\(curve.name), limit \(curve.label(curve.limit))"] + rows
    }

    /// One SVG file with a panel for each curve in which something fails.
    package static func chart(of results: [CurveResult]) -> String {
        Plot.column(of: results.filter(\.hasFailures).map(\.plot), title: "Failures by the size of the fault")
    }

    private var hasFailures: Bool { points.flatMap(\.samples).contains { $0.failures + $0.patientFailures > 0 } }

    /// Shows the worst run of each size, because that run decides the limit.
    private var plot: Plot {
        let worst = points.flatMap { [$0.samples.map(\.patientFailures).max(), $0.samples.map(\.failures).max()] }
        return Plot(
            title: "\(curve.name): failed requests and lost locks", unit: "failures in the worst run", limit: .infinity,
            horizontal: Plot.Axis(
                title: curve.quantity, labels: curve.sizes.map(curve.label), numbers: curve.sizes,
                unit: curve.unit == "s" ? "seconds" : ""),
            series: Plot.Axis(title: "lock", labels: ["textbook, with timeouts of 5 s", "swift-redlock"]),
            values: worst.map { $0.flatMap { Estimate(meanOf: [Double($0)], atMost: .infinity) } })
    }
}
