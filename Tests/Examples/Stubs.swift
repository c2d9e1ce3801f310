// What the examples of the documentation call. Each step of their work does what the current ``Trial`` says.

let (payer, payee, vault) = (1, 2, Vault())

func charge() async throws { try await Trial.current?.step() }
func migrate() async throws { try await Trial.current?.step() }
func mailAllCustomers() async throws { try await Trial.current?.step() }
func plan(_ token: Int64) async throws { try await Trial.current?.step() }
func report(named name: String = "") async throws { try await Trial.current?.step() }
func transfer() async throws { try await Trial.current?.step() }
func write() async throws { try await Trial.current?.step() }

func pay() async throws -> String {
    try await Trial.current?.step()
    return "receipt"
}

let database = Database()

struct Database {
    func withTransaction(_ body: () async throws -> Void) async throws { try await body() }
}

struct Vault {
    func token(for node: String) async throws -> String { "" }
}

// These stand for swift-service-lifecycle.

protocol Service: Sendable {
    func run() async throws
}

func gracefulShutdown() async throws { try await Trial.current?.shutdownSignal.wait() }
