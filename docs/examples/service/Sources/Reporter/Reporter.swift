import Foundation
import Logging
import Metrics
import Redlock
import ServiceLifecycle

extension Redlock: @retroactive Service {
    /// Shuts the client down at a graceful shutdown.
    public func run() async throws { await run(until: gracefulShutdown) }
}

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

/// Leads on one of the machines, and steps down at a shutdown.
struct SchedulerService: Service {
    let redlock: Redlock
    let logger: Logger

    func run() async throws {
        try await redlock.withWaitsEnding(when: gracefulShutdown) {
            try await redlock.lead("scheduler") { term in
                logger.info("leading with token \(term.fencingToken)")
                while true { try await Task.sleep(for: .seconds(1)) }
            }
        }
    }
}

@main
struct Reporter {
    static func main() async throws {
        let (environment, logger, metrics) = (
            ProcessInfo.processInfo.environment, Logger(label: "reporter"), PrometheusText()
        )
        MetricsSystem.bootstrap(metrics)
        let interval = environment["REPORT_INTERVAL_S"].flatMap { Int($0) } ?? 60
        let redlock = try Redlock.fromEnvironment()
        // Services shut down in reverse order.
        let services: [any Service] = [
            ProbeService(port: environment["PORT"].flatMap { UInt16($0) } ?? 8_080, redlock: redlock, metrics: metrics),
            Telemetry(events: redlock.events(), logger: logger),
            redlock,
            SchedulerService(redlock: redlock, logger: logger),
            ReportService(redlock: redlock, interval: .seconds(interval), logger: logger),
        ]
        try await ServiceGroup(services: services, gracefulShutdownSignals: [.sigterm, .sigint], logger: logger).run()
    }
}
