import Redlock
import RedlockTestSupport
import Testing

@Suite("The settings that the library shares with the command", .throttled(.computation))
struct SharedSettingsTests {
    private func settings(_ variables: [String: String]) throws(RedlockError)
        -> (nodes: Redlock.NodeList, configuration: Redlock.Configuration)
    {
        let file = ["REDLOCK_CONFIG": "\(repositoryRoot)/Tests/Support/empty.conf"]
        return try Redlock.settings { (variables[$0] ?? file[$0]).map { Array($0.utf8) } }
    }

    @Test("Each variable sets its property")
    func all() throws {
        let (nodes, configuration) = try settings([
            "REDLOCK_NODES": "redis://a | redis://b", "REDLOCK_KEY_PREFIX": "app:", "REDLOCK_PARTITIONS": "3",
            "REDLOCK_TTL": "1m", "REDLOCK_QUARANTINE": "66", "REDLOCK_NODE_TIMEOUT": "700ms",
            "REDLOCK_CONNECT_TIMEOUT": "1s", "REDLOCK_TLS_CA": "ca", "REDLOCK_TLS_CERT": "cert",
            "REDLOCK_TLS_KEY": "key",
        ])
        #expect(nodes == Redlock.NodeList(["redis://b"], replacing: ["redis://a"]))
        #expect(configuration.keyPrefix == "app:" && configuration.partitions == 3)
        #expect(configuration.ttl == .seconds(60) && configuration.quarantine == .fixed(.seconds(66)))
        #expect(configuration.nodeTimeout == .milliseconds(700) && configuration.connectTimeout == .seconds(1))
        #expect(configuration.tls == .init(authorities: "ca", certificate: "cert", key: "key"))
    }

    @Test(
        "A missing or wrong value is an error that names its variable",
        arguments: [
            ("REDLOCK_NODES", ""), ("REDLOCK_NODES", "redis://a,"), ("REDLOCK_TTL", "soon"), ("REDLOCK_TTL", "1ms"),
            ("REDLOCK_QUARANTINE", "no"), ("REDLOCK_PARTITIONS", "0"), ("REDLOCK_TLS_KEY", "key"),
        ])
    func wrong(variable: String, value: String) {
        let error = #expect(throws: RedlockError.self) {
            try settings(["REDLOCK_NODES": "redis://a"].merging([variable: value]) { $1 })
        }
        #expect(error?.code == .invalidArgument && error?.message.contains(variable) == true)
    }
}
