import FlyingFox
import Foundation
import Redlock
import ServiceLifecycle

/// Serves the requests, the probes and the metrics.
struct WebService: Service {
    let address: sockaddr_in
    let redlock: Redlock
    let scheduler: Scheduler
    let metrics: PrometheusText

    func run() async throws {
        let server = HTTPServer(address: address, logger: .disabled)
        await server.appendRoute("POST /orders/:id") { await ship($0.routeParameters["id"] ?? "") }
        await server.appendRoute("POST /plans/:name") { await plan($0) }
        // The process runs. It does not help to restart it if nodes are down.
        await server.appendRoute("GET /live") { _ in HTTPResponse(.ok, "alive") }
        await server.appendRoute("GET /locks") { _ in
            // This is for alerts. As a readiness probe, it would take all instances out together.
            let health = await redlock.health
            return HTTPResponse(
                health.hasQuorum ? .ok : .serviceUnavailable,
                "\(health.voting) of \(health.nodes) nodes vote, and a lock needs \(health.quorum)")
        }
        await server.appendRoute("GET /metrics") { _ in HTTPResponse(.ok, metrics.text) }
        // Requests in progress get 3 s to finish.
        try await withGracefulShutdownHandler {
            do { try await server.run() } catch  where Task.isShuttingDownGracefully {}
        } onGracefulShutdown: {
            Task { await server.stop(timeout: 3) }
        }
    }

    /// Works on an order under its lock, on whichever instance has received the request.
    private func ship(_ order: String) async -> HTTPResponse {
        do {
            // An outage or a quarantine can prolong the wait for a lock, so the request has a limit of its own.
            return try await redlock.withWaitsEnding(after: .seconds(3)) {
                try await redlock.withTracedLock("order:\(order)", waitingUpTo: .seconds(2)) { _ in
                    try await Task.sleep(for: .milliseconds(10))
                    return HTTPResponse(.ok, "shipped")
                }
            }
        } catch let error as RedlockError {
            return HTTPResponse(error)
        } catch {
            return HTTPResponse(.internalServerError, "the order was not shipped")
        }
    }

    /// Makes the plan if this instance leads, and otherwise forwards the request to the leader.
    private func plan(_ request: HTTPRequest) async -> HTTPResponse {
        let name = request.routeParameters["name"] ?? ""
        if let token = await scheduler.plan(name) { return HTTPResponse(.ok, "planned with token \(token)") }
        guard !request.isForwarded, let leader = await scheduler.leaderURL else {
            return HTTPResponse(.serviceUnavailable, "no leader is known", retryAfter: .seconds(1))
        }
        return await request.forward(to: leader)
    }
}
