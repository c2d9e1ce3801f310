// What the examples of the documentation call, so that .ci/examples can compile them.

let (payer, payee, vault) = (1, 2, Vault())

func charge() async throws {}
func pay() async throws -> String { "" }
func migrate() async throws {}
func mailAllCustomers() async throws {}
func plan(_ token: Int64) async throws {}
func report(named name: String = "") async throws {}
func transfer() async throws {}
func write() async throws {}

let database = Database()

struct Database {
    func withTransaction(_ body: () async throws -> Void) async throws {}
}

struct Vault {
    func token(for node: String) async throws -> String { "" }
}

// These stand for swift-service-lifecycle.

protocol Service: Sendable {
    func run() async throws
}

func gracefulShutdown() async throws {}
