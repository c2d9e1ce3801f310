import Foundation
import InMemoryLogging
import Logging
import Redlock
import RedlockTesting
import Testing

@testable import RedlockAdapters
@testable import Reporter

@Suite("The service")
struct ReporterTests {
    @Test("writes a report under the lock, and leaves no key behind when it ends", .timeLimit(.minutes(1)))
    func runs() async throws {
        let nodes = InMemoryNodes(3)
        let handler = InMemoryLogHandler()
        let settings = try Settings(["REDLOCK_NODES": "redis://a,redis://b,redis://c", "PORT": "0"])
        let group = try Reporter.makeGroup(settings, Logger(label: "test") { _ in handler }, PrometheusText()) {
            names, configuration throws(RedlockError) in
            #expect(names.count == 3)
            return try Redlock(nodes: nodes, configuration: configuration)
        }
        async let run: Void = group.run()
        await nodes.wait { $0.hasKey("report") }
        await group.triggerGracefulShutdown()
        try await run
        #expect(handler.entries.contains { $0.message == "report written" })
        #expect(!nodes.hasKey("report") && !nodes.hasKey("reporter"))
    }

    @Test("names a setting that is missing or wrong")
    func settings() throws {
        let nodes = ["REDLOCK_NODES": "redis://a"]
        #expect(try Settings(nodes).interval == .seconds(60))
        #expect(throws: Settings.Failure.self) { try Settings([:]) }
        #expect(throws: RedlockError.self) { try Settings(["REDLOCK_NODES": "redis://a,,redis://b"]) }
        for (name, value) in [
            ("PORT", "http"), ("REPORT_INTERVAL_S", "0"), ("LOG_LEVEL", "loud"), ("REDLOCK_QUARANTINE", "yes"),
        ] {
            let error = #expect(throws: Settings.Failure.self) {
                try Settings(nodes.merging([name: value]) { $1 })
            }
            #expect(error?.description.hasPrefix("\(name) is '\(value)'; it must be ") == true)
        }
    }
}

@Suite("Monitoring")
struct MonitoringTests {
    private static let folder = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../monitoring").standardizedFileURL

    /// What a service exports that used every metric.
    private static func exported() async throws -> String {
        let exporter = PrometheusText(help: LockMetrics.help)
        let metrics = LockMetrics(factory: exporter)
        var configuration = Redlock.Configuration()
        configuration.observe(metrics.observe)
        let redlock = try Redlock(nodes: InMemoryNodes(1), configuration: configuration)
        try await redlock.withTracedLock("a \"quoted\" name", ttl: .seconds(10), metrics: metrics) { _ in }
        metrics.leads(true, "a \"quoted\" role")
        await redlock.shutdown()
        return exporter.text
    }

    @Test("a dot in a metric's name is an underscore in Prometheus")
    func names() async throws {
        let families = try await Self.exported().matches(of: #/TYPE ([a-z_]+) /#).map { String($0.1) }
        let names = LockMetrics.Name.allCases.map { $0.rawValue.replacing(".", with: "_") }
        #expect(families == names.sorted())
    }

    @Test("alert rules and dashboard use exported series only", arguments: ["alerts.yml", "dashboard.json"])
    func series(_ file: String) async throws {
        let text = try String(contentsOf: Self.folder.appending(path: file), encoding: .utf8)
        let exported = Set(try await Self.exported().matches(of: /(?m)^redlock_[a-z_]+/).map { String($0.0) })
        let used = Set(text.matches(of: /redlock_[a-z_]+/).map { String($0.0) })
        // The script in docs/operations.md writes those of the doctor.
        let doctor: Set = ["redlock_doctor_exit_code", "redlock_doctor_bears_more", "redlock_doctor_node_votes"]
        #expect(used.count >= 6)
        #expect(used.subtracting(doctor).subtracting(exported) == [])
    }

    private static let promtool = ["/usr/bin/promtool", "/usr/local/bin/promtool"].first {
        FileManager.default.isExecutableFile(atPath: $0)
    }

    /// Runs promtool, and returns its output if it finds a fault.
    private static func faults(_ arguments: [String], input: String) throws -> String? {
        let process = Process()
        let (source, output) = (Pipe(), Pipe())
        process.executableURL = URL(filePath: try #require(promtool))
        process.arguments = arguments
        (process.standardInput, process.standardOutput, process.standardError) = (source, output, output)
        try process.run()
        source.fileHandleForWriting.write(Data(input.utf8))
        try source.fileHandleForWriting.close()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        return process.terminationStatus == 0 ? nil : text
    }

    @Test("promtool accepts the exported text", .enabled(if: promtool != nil, "promtool is not installed"))
    func text() async throws {
        #expect(try Self.faults(["check", "metrics"], input: try await Self.exported()) == nil)
    }

    @Test("promtool accepts each query of the dashboard", .enabled(if: promtool != nil, "promtool is not installed"))
    func queries() throws {
        struct Dashboard: Decodable {
            struct Panel: Decodable { let targets: [Target] }
            struct Target: Decodable { let expr: String }
            let panels: [Panel]
        }
        let data = try Data(contentsOf: Self.folder.appending(path: "dashboard.json"))
        let queries = try JSONDecoder().decode(Dashboard.self, from: data).panels.flatMap(\.targets).map(\.expr)
        #expect(queries.count >= 9)
        // As recording rules, because promtool has no command to check a query.
        let rules = queries.enumerated().map { number, query in
            let query = query.replacing("$__rate_interval", with: "5m").replacing("'", with: "''")
            return "      - {record: 'panel:query\(number)', expr: '\(query)'}\n"
        }
        let file = FileManager.default.temporaryDirectory.appending(path: "redlock-\(UUID()).yml")
        defer { try? FileManager.default.removeItem(at: file) }
        try Data(("groups:\n  - name: dashboard\n    rules:\n" + rules.joined()).utf8).write(to: file)
        #expect(try Self.faults(["check", "rules", file.path()], input: "") == nil)
    }
}
