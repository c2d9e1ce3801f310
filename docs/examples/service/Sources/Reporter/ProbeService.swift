import FlyingFox
import Redlock
import ServiceLifecycle

/// Answers probes, and serves the metrics to Prometheus.
struct ProbeService: Service {
    let port: UInt16
    let redlock: Redlock
    let metrics: PrometheusText

    func run() async throws {
        let server = HTTPServer(port: port, logger: .disabled)
        // The process runs. It does not help to restart it if nodes are down.
        await server.appendRoute("GET /live") { _ in text(.ok, "alive\n") }
        await server.appendRoute("GET /locks") { [redlock] _ in
            // This is for alerts. As a readiness probe, it would take all instances out together.
            let health = await redlock.health
            return text(
                health.hasQuorum ? .ok : .serviceUnavailable,
                "\(health.voting) of \(health.nodes) nodes vote, and a lock needs \(health.quorum)\n")
        }
        await server.appendRoute("GET /metrics") { [metrics] _ in text(.ok, metrics.text) }
        do {
            try await cancelWhenGracefulShutdown { try await server.run() }
        } catch  where Task.isShuttingDownGracefully {}
    }
}

private func text(_ status: HTTPStatusCode, _ body: String) -> HTTPResponse {
    HTTPResponse(
        statusCode: status, headers: [.contentType: "text/plain; version=0.0.4; charset=utf-8"], body: .init(body.utf8))
}
