import Platform
import Redlock

/// Stands for the client of a vault or a cloud in docs/managed-servers.md.
final class Vault: Sendable {
    let token = Locked("")

    func currentToken(for node: String) async throws -> String { token.withLock { $0 } }
}

func useTokens(of vault: Vault, in configuration: inout Redlock.Configuration) {
    configuration.credentials = { node in
        .init(user: "app", password: try await vault.currentToken(for: node))
    }
}
