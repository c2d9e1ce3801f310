import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport

/// Servers that speak TLS with certificates of a test's choice.
final class TLSScene: Sendable {
    let folder: TemporaryFolder
    let certificates: LocalCertificates
    let cluster: LocalCluster

    private init(nodes: Int, for subjects: String, days: Int, _ adjust: (inout LocalTLS) -> Void) throws {
        folder = try TemporaryFolder()
        certificates = try LocalCertificates(in: folder.path)
        var tls = LocalTLS(
            authority: certificates.authority, server: try certificates.make("server", for: subjects, days: days))
        adjust(&tls)
        cluster = try LocalCluster(nodes: nodes, tls: { _ in tls })
    }

    /// - Parameters:
    ///   - subjects: The names of the servers' certificate, as OpenSSL writes them.
    ///   - days: How long it is valid from now. Negative: it has expired.
    static func start(
        nodes: Int = 1, for subjects: String = "DNS:localhost,IP:127.0.0.1", days: Int = 30,
        _ adjust: @escaping @Sendable (inout LocalTLS) -> Void = { _ in }
    ) async throws -> TLSScene {
        let scene = try await onOwnThread { try TLSScene(nodes: nodes, for: subjects, days: days, adjust) }
        try await initialize(scene.cluster.urls)
        return scene
    }

    var port: UInt16 { cluster.nodes[0].tlsPort! }

    /// Settings that trust the authority.
    var tls: Redlock.Configuration.TLS {
        var tls = Redlock.Configuration.TLS()
        tls.authorities = certificates.authority
        return tls
    }
}
