import RedlockCommandSupport

/// `redlock-bench features`: measures each ``Feature`` at its usual size and at ten times that, beside its floor.
enum FeatureBench {
    static let subcommand = Subcommand(
        "features", operands: "[TEXT...]", summary: "measures how the cost of each feature grows",
        options: [.init("quick", help: "use tiny sizes, to check that it works")],
        notes: """
            With TEXT, it measures only the features whose names contain TEXT. It needs
            `redlock` and `redlock-sim` in its own folder, and starts its own servers.
            """,
        run: { arguments in
            let texts = try arguments.words(atMost: .max)
            let features = Feature.all.filter { feature in
                texts.isEmpty || texts.contains { feature.title.contains($0) }
            }
            guard !features.isEmpty else { throw UsageError("no feature has such a name") }
            var rows: [[String]] = []
            for feature in features {
                do { rows.append(try row(of: feature, size: arguments.has("quick") ? 1 : feature.size)) } catch {
                    Console.complain("redlock-bench: \(error)")
                }
            }
            Console.endProgress()
            Console.say(([legend, ""] + Columns.aligned([columns] + rows)).joined(separator: "\n"))
            return rows.count == features.count ? 0 : 69
        })

    private static let factor = 10
    private static let legend = "the figures are those of the larger size; growth: divided by those of the usual size"
    private static let columns = [
        "feature", "sizes", "seconds", "growth", "CPU", "growth", "MB", "growth", "requests", "growth", "floor",
        "seconds", "CPU", "requests",
    ]

    private static func row(of feature: Feature, size: Int) throws -> [String] {
        Console.progress(feature.title)
        let usual = try FeatureCost.measure(feature, size: size).own
        let (large, floor) = try FeatureCost.measure(feature, size: size * factor)
        func cells(_ figure: (FeatureCost) -> Double?, digits: Int) -> [String] {
            let value = figure(large) ?? .nan
            return [BenchReport.text(value, digits), BenchReport.text(value / (figure(usual) ?? .nan))]
        }
        let own: [[String]] = [
            cells(\.seconds, digits: 2), cells(\.cpuSeconds, digits: 2), cells(\.megabytes, digits: 0),
            cells(\.requests, digits: 0),
        ]
        return [feature.title, "\(size), \(size * factor)"] + own.joined() + [
            feature.floor.name, BenchReport.text(floor.seconds), BenchReport.text(floor.cpuSeconds),
            BenchReport.text(floor.requests ?? .nan, 0),
        ]
    }
}
