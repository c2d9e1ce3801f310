import FlyingFox
import Foundation
import Redlock
import ServiceLifecycle

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

/// Serves the requests, the probes and the metrics.
struct WebService: Service {
    /// Marks a forwarded request. It is never forwarded again, so it cannot go round in a circle.
    private static let forwarded = HTTPHeader("X-Forwarded-To-Leader")

    let port: UInt16
    let redlock: Redlock
    let scheduler: Scheduler
    let metrics: PrometheusText

    func run() async throws {
        let server = HTTPServer(port: port, logger: .disabled)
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
        // Requests in progress get 10 s to finish.
        try await withGracefulShutdownHandler {
            do { try await server.run() } catch  where Task.isShuttingDownGracefully {}
        } onGracefulShutdown: {
            Task { await server.stop(timeout: 10) }
        }
    }

    /// Works on an order under its lock, on whichever instance has received the request.
    private func ship(_ order: String) async -> HTTPResponse {
        do {
            return try await redlock.withTracedLock("order:\(order)", waitingUpTo: .seconds(2)) { _ in
                try await Task.sleep(for: .milliseconds(10))
                return HTTPResponse(.ok, "shipped")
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
        guard request.headers[Self.forwarded] == nil,
            let leader = await scheduler.leadership.leader?.value.flatMap({ URL(string: $0) })
        else { return HTTPResponse(.serviceUnavailable, "no leader is known", retryAfter: .seconds(1)) }
        return await forward(to: leader.appending(components: "plans", name))
    }

    /// Forwards once. After a timeout, the leader may have made the plan, so a second try could make it twice.
    private func forward(to url: URL) async -> HTTPResponse {
        var request = URLRequest(url: url, timeoutInterval: 3)
        request.httpMethod = "POST"
        request.setValue("1", forHTTPHeaderField: Self.forwarded.rawValue)
        do {
            let (body, response) = try await URLSession.shared.data(for: request)
            let status = HTTPStatusCode((response as? HTTPURLResponse)?.statusCode ?? 502, phrase: "Forwarded")
            return HTTPResponse(
                status, String(decoding: body, as: UTF8.self), retryAfter: status.code == 503 ? .seconds(1) : nil)
        } catch let error as URLError where error.code == .cannotConnectToHost {
            return HTTPResponse(.serviceUnavailable, "the leader is unreachable", retryAfter: .seconds(1))
        } catch {
            return HTTPResponse(.gatewayTimeout, "the leader has not answered, and may have made the plan")
        }
    }
}
