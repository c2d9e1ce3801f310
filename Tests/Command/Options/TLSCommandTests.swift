import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

#if TLS
/// The commands on nodes that speak TLS.
@Suite("TLS and the command", .throttled(.servers))
struct TLSCommandTests {
    /// Where `redlock run` can have its settings for TLS.
    enum Place: String, CaseIterable {
        case options
        case urls
        case environment
        /// The authority is one of those that the system trusts.
        case systemAuthorities
        case anyCertificate
    }

    @Test("If a key is not that of its certificate, the message names both")
    func otherKey() async throws {
        let scene = try await TLSScene.start()
        let (one, other) = try await onOwnThread {
            (try scene.certificates.make("one"), try scene.certificates.make("other"))
        }
        try await scene.cluster.expect(
            "$RUN --node rediss://localhost:1 --tls-cert \(one.certificate) --tls-key \(other.key) r -- true",
            exits: 64,
            saying: one.certificate, other.key)
    }

    @Test("redlock run accepts TLS settings from options, URLs or the environment", arguments: Place.allCases)
    func run(_ place: Place) async throws {
        let scene = try await TLSScene.start(nodes: 3, for: "DNS:redis.example.com") { $0.clients = .certified }
        let authority = scene.certificates.authority
        let client = try await onOwnThread { try scene.certificates.make("client") }
        let nodes = scene.cluster.nodes.map { "rediss://127.0.0.1:\($0.tlsPort!)" }
        let pair = "cert=\(client.certificate)&key=\(client.key)"
        let full = nodes.map { "\($0)?ca=\(authority)&\(pair)&name=redis.example.com" }
        let options = ["--tls-cert", client.certificate, "--tls-key", client.key]
        func given(_ urls: [String]) -> [String] { urls.flatMap { ["--node", $0] } }
        let (environment, arguments): ([String], [String]) =
            switch place {
            case .options:
                ([], given(nodes.map { $0 + "?name=redis.example.com" }) + options + ["--tls-ca", authority])
            case .urls: ([], given(full))
            case .environment: (["REDLOCK_NODES=\(full.joined(separator: ","))"], [])
            case .systemAuthorities:
                (["SSL_CERT_FILE=\(authority)"], given(nodes.map { $0 + "?name=redis.example.com" }) + options)
            case .anyCertificate: ([], given(nodes.map { "\($0)?accept-any-certificate=unsafe&\(pair)" }))
            }
        let outcome = try await Programs.run(
            ["env"] + environment + CLI.words(["run"]) + arguments + ["resource", "--", "echo", "locked"])
        #expect(outcome.lines == ["locked"])
        #expect(outcome.status == .exited(0))
    }

    @Test("redlock-bench --tls measures TLS beside plain")
    func bench() async throws {
        let words = [Programs.bench, "--tls", "--quick", "--time", "30ms", "--case", "healthy"]
        let json = try await Programs.run(words + ["--json"])
        #expect(json.status == .exited(0), "\(json.lines)")
        #expect(json.lines.first?.contains("\"tls_to_plain\":{\"p50\":") == true)
        let table = try await Programs.run(words)
        #expect(table.lines.contains { $0.hasPrefix("lock by TLS ") })
        let wrong = try await Programs.run([Programs.bench, "--tls", "--case", "hung"])
        #expect(wrong.status == .exited(64) && wrong.lines.joined().contains("in the case healthy"))
    }

    // MARK: The doctor

    @Test("the doctor shows protocol, cipher, names and chain, a certificate that expires soon, and a plain port")
    func doctorReport() async throws {
        let scene = try await TLSScene.start(days: 10)
        let url = scene.cluster.secureURLs[0]
        let report = try await DoctorTests().report([url])
        #expect(report.codes == ["tlsExpires"])
        #expect(report.findings.contains { $0.code == "plainPort" && $0.severity == "note" })
        let tls = try #require(report.nodes[0].tls)
        #expect(tls.protocol == "TLSv1.3" && tls.cipher.hasPrefix("TLS_"))
        #expect(tls.names == "localhost, 127.0.0.1")
        #expect(tls.chain.map(\.subject) == ["server", "Redlock test authority"])
        #expect((9 * 86_400...10 * 86_400).contains(tls.chain[0].seconds_left))
        #expect(tls.plain_port == scene.cluster.nodes[0].port)
        let text = try await CLI.run(["doctor", "--node", url])
        #expect(text.lines.contains { $0.contains("TLSv1.3") && $0.contains("server < Redlock test authority") })
    }

    @Test("the doctor says why a TLS connection fails")
    func doctorFailures() async throws {
        let scene = try await TLSScene.start(days: -1)
        let port = scene.port
        let options = ["--tls-ca", scene.certificates.authority]
        func report(_ url: String) async throws -> DoctorTests.Report { try await DoctorTests().report([url]) }
        let expired = try await DoctorTests().report(["redis://127.0.0.1:\(port)"], options)
        #expect(expired.codes == ["tlsExpired", "noQuorum"])
        let accepted = try await report("rediss://127.0.0.1:\(port)?accept-any-certificate=unsafe")
        #expect(accepted.codes == ["tlsExpired"])
        #expect(try await report("redis://127.0.0.1:\(port)").codes == ["tlsNeeded", "noQuorum"])
        let plain = try await DoctorTests().report(
            ["rediss://127.0.0.1:\(scene.cluster.nodes[0].port)"], options + ["--time-limit", "3s"])
        #expect(plain.codes == ["tlsPlain", "noQuorum"])
        let stranger = try await DoctorTests().report(
            [
                scene.cluster.secureURLs[0] + (scene.cluster.secureURLs[0].contains("?") ? "&" : "?")
                    + "name=redis.example.com"
            ])
        #expect(stranger.codes == ["tlsName", "noQuorum"] || stranger.codes == ["tlsExpired", "noQuorum"])
    }

    @Test("the doctor names a missing client certificate", arguments: ["TLSv1.2", "TLSv1.3"])
    func doctorClientCertificate(_ version: String) async throws {
        let scene = try await TLSScene.start {
            $0.clients = .certified
            $0.protocols = version
        }
        #expect(try await DoctorTests().report(scene.cluster.secureURLs).codes == ["tlsClient", "noQuorum"])
    }
}
#else
@Suite("TLS and the command", .throttled(.servers))
struct TLSCommandTests {
    @Test("redlock-bench --tls needs a build with TLS")
    func bench() async throws {
        let outcome = try await Programs.run([Programs.bench, "--tls"])
        #expect(outcome.status == .exited(64) && outcome.lines.joined().contains("no TLS"))
    }
}
#endif
