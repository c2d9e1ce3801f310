import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIO
@testable import RedlockRedis

#if TLS
@Suite("TLS sessions", .throttled(.servers))
struct TLSResumptionTests {
    @Test(
        "the second connection resumes the session of the first; with a file that has changed, the handshake is a full one"
    )
    func resumes() async throws {
        try await onOwnThread {
            let folder = try TemporaryFolder()
            let certificates = try LocalCertificates(in: folder.path)
            let tls = LocalTLS(authority: certificates.authority, server: try certificates.make("server"))
            let cluster = try LocalCluster(nodes: 1, tls: { _ in tls })
            var address = try NodeAddress(cluster.secureURLs[0])
            address.tls?.authorities = certificates.authority
            let connector = try #require(TLSConnector(for: address))
            /// Whether a new connection is a resumed one.
            func connect() throws -> Bool? {
                var connection = try BlockingConnection(
                    to: address, by: connector, until: BootClock.nanoseconds + 60_000_000_000)
                // The answer comes after the server's tickets.
                _ = try connection.ask("PING")
                return (connection.security as? TLSSession)?.isResumed
            }
            #expect(try connect() == false)
            #expect(try connect() == true)
            #expect(try connect() == true)
            #expect(try ChildProcess.run(["touch", certificates.authority]).status == .exited(0))
            #expect(try connect() == false)
        }
    }
}
#endif
