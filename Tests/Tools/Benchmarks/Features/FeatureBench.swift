import RedlockCommandSupport

/// `redlock-bench features`: measures each ``Feature`` at its usual size and at ten times that, beside its floor. Then
/// it measures each ``BusyName``.
enum FeatureBench {
    static let subcommand = Subcommand(
        "features", operands: "[TEXT...]", summary: "measures how the cost of each feature grows",
        options: [.init("quick", help: "use tiny sizes, to check that it works")],
        notes: """
            With TEXT, it measures only the features whose names contain TEXT. It needs
            `redlock` and `redlock-sim` in its own folder, and starts its own servers.
            """,
        run: { arguments in
            let (texts, isQuick) = (try arguments.words(atMost: .max), arguments.has("quick"))
            // Run on the threads of the pool, as the callers of a busy name do.
            return try await Task.detached { try await run(matching: texts, isQuick: isQuick) }.value
        })

    private static let factor = 10
    private static let legend = "the figures are those of the larger size; growth: divided by those of the usual size"
    private static let columns = [
        "feature", "sizes", "seconds", "growth", "CPU", "growth", "MB", "growth", "requests", "growth", "server CPU",
        "floor",
        "seconds", "CPU", "requests", "server CPU",
    ]

    private static func run(matching texts: [String], isQuick: Bool) async throws -> Int32 {
        func isChosen(_ title: String) -> Bool { texts.isEmpty || texts.contains { title.contains($0) } }
        let features = Feature.all.filter { isChosen($0.title) }
        let busyNames = BusyName.all.filter { isChosen($0.title) }
        guard !features.isEmpty || !busyNames.isEmpty else { throw UsageError("no feature has such a name") }
        var status: Int32 = 0
        func measure(_ title: String, _ rows: () async throws -> [[String]]) async -> [[String]] {
            Console.progress(title)
            do { return try await rows() } catch {
                Console.complain("redlock-bench: \(error)")
                status = 69
                return []
            }
        }
        var (rows, busyRows): ([[String]], [[String]]) = ([], [])
        for feature in features {
            rows += await measure(feature.title) { [try row(of: feature, size: isQuick ? 1 : feature.size)] }
        }
        for name in busyNames {
            busyRows += await measure(name.title) { try await name.rows(measuringFor: .seconds(isQuick ? 1 : 10)) }
        }
        Console.endProgress()
        let tables = [(legend, columns, rows), (BusyName.legend, BusyName.columns, busyRows)].compactMap {
            legend, columns, rows in
            rows.isEmpty ? nil : ([legend, ""] + Columns.aligned([columns] + rows)).joined(separator: "\n")
        }
        Console.say(tables.joined(separator: "\n\n"))
        return status
    }

    private static func row(of feature: Feature, size: Int) throws -> [String] {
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
            BenchReport.text(large.serverCPUSeconds ?? .nan), feature.floor.name, BenchReport.text(floor.seconds),
            BenchReport.text(floor.cpuSeconds),
            BenchReport.text(floor.requests ?? .nan, 0), BenchReport.text(floor.serverCPUSeconds ?? .nan),
        ]
    }
}
