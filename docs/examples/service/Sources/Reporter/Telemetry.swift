import Logging
import Metrics
import Redlock
import ServiceLifecycle

/// Turns the lock's events into a log and into metrics. It ends after the lock has shut down.
struct Telemetry: Service {
    let events: Redlock.Events
    let logger: Logger

    func run() async throws {
        for await event in events {
            logger.log(level: Self.level(of: event), "\(event)")
            // Resources are no dimension, because there may be any number of them.
            Counter(label: "redlock.events.total", dimensions: [("kind", event.kind.rawValue)]).increment()
            if event.kind == .vote, let vote = event.votes.first {
                Counter(label: "redlock.votes.total", dimensions: [("node", vote.node), ("vote", vote.kind.rawValue)])
                    .increment()
            }
            if let waited = event.waited {
                Timer(
                    label: "redlock.wait.duration.seconds",
                    dimensions: [("outcome", event.code?.rawValue ?? "acquired")]
                ).record(duration: waited)
            }
            if let held = event.held { Timer(label: "redlock.hold.duration.seconds").record(duration: held) }
        }
        // The events end with the client. A service must not return before its own turn to shut down.
        try await gracefulShutdown()
    }

    private static func level(of event: Redlock.Event) -> Logger.Level {
        switch event.severity {
        case .debug: .debug
        case .info: .info
        case .warning: .warning
        case .error: .error
        }
    }
}
