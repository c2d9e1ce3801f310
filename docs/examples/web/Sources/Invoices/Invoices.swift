import Hummingbird
import Redlock

/// A web server that charges an invoice on one instance at a time.
@main
struct Invoices {
    static func main() async throws {
        let environment = Environment()
        let nodes = try Redlock.nodes(inList: environment.require("REDLOCK_NODES"), named: "REDLOCK_NODES")
        var configuration = Redlock.Configuration()
        if environment.get("REDLOCK_QUARANTINE") == "off" { configuration.quarantine = .off }
        let port = environment.get("PORT", as: Int.self) ?? 8080

        // After SIGTERM, the server finishes its requests. Then the lock shuts down.
        try await Redlock.withClient(nodes: nodes, configuration: configuration) { redlock in
            let app = Application(router: router(redlock), configuration: .init(address: .hostname(port: port)))
            try await app.runService()
        }
    }

    static func router(_ redlock: Redlock) -> Router<BasicRequestContext> {
        let router = Router()
        router.post("invoices/:id/charge") { _, context -> String in
            let id = try context.parameters.require("id", as: Int.self)
            do {
                return try await redlock.withLock("invoice:\(id)") { _ in "charged invoice \(id)\n" }
            } catch let error as RedlockError {
                // The error names the nodes, so it goes to the log and not to the caller.
                context.logger.info("\(error)")
                throw HTTPError(error.code == .heldByAnother ? .conflict : .serviceUnavailable)
            }
        }
        return router
    }
}
