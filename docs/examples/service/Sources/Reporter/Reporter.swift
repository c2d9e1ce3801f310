import FlyingSocks
import Foundation
import Logging
import Metrics
import Redlock
import ServiceLifecycle

/// Writes a report at each interval, on one of the machines. A report that has begun is finished at a shutdown.
struct ReportService: Service {
    let redlock: Redlock
    let interval: Duration
    let logger: Logger

    func run() async throws {
        try await redlock.withWaitsEnding(when: gracefulShutdown) {
            try await redlock.runOnSchedule("report", .every(interval)) { run in
                logger.info("report begun: \(run.name)")
                try await Task.sleep(for: .seconds(1))
                logger.info("report written: \(run.name)")
            }
        }
    }
}

@main
struct Reporter {
    static func main() async {
        let logger = Logger(label: "reporter")
        do { try await run(logger: logger) } catch {
            logger.critical("\(error)")
            exit(1)
        }
    }

    private static func run(logger: Logger) async throws {
        let (environment, metrics) = (ProcessInfo.processInfo.environment, PrometheusText())
        MetricsSystem.bootstrap(metrics)
        let interval = environment["REPORT_INTERVAL_S"].flatMap { Int($0) } ?? 60
        let port = environment["PORT"].flatMap { UInt16($0) } ?? 8_080
        let ownURL = environment["OWN_URL"] ?? "http://\(ProcessInfo.processInfo.hostName):\(port)"
        let redlock = try Redlock.fromEnvironment()
        let scheduler = Scheduler(redlock: redlock, ownURL: ownURL, logger: logger)
        // Services shut down in reverse order.
        let services: [any Service] = [
            Telemetry(events: redlock.events(), logger: logger),
            redlock,
            WebService(
                address: try .inet(ip4: environment["ADDRESS"] ?? "0.0.0.0", port: port), redlock: redlock,
                scheduler: scheduler, metrics: metrics),
            ReportService(redlock: redlock, interval: .seconds(interval), logger: logger),
            scheduler,
        ]
        try await ServiceGroup(services: services, gracefulShutdownSignals: [.sigterm, .sigint], logger: logger).run()
    }
}
