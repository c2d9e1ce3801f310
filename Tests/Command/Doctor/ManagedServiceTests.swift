import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockAdmin
@testable import RedlockCLI

@Suite("The doctor on managed services", .throttled(.computation))
struct ManagedServiceTests {
    private func verdict(_ change: (inout Answers) -> Void) -> Diagnosis.Verdict {
        let report = NodeReport(node: "a:1", host: "a", outcome: .success(healthy(change).report()))
        return Diagnosis([report], Expectations()).verdict
    }

    @Test("hidden memory settings prevent the verdict fine, unless the policy is noeviction")
    func eviction() {
        #expect(verdict { $0.memory = ["maxmemory_policy": "volatile-lru"] } == .warnings)
        #expect(verdict { $0.memory = [:] } == .unknown)
        #expect(verdict { $0.memory = ["maxmemory_policy": "noeviction"] } == .fine)
    }

    @Test("a missing command matters only if the lock needs it")
    func commands() {
        #expect(verdict { $0.refusals["+client|setname"] = "ERR unknown command" } == .fine)
        #expect(verdict { $0.refusals["+eval"] = "ERR Command is not available: 'EVAL'" } == .noQuorum)
    }

    @Test(
        "the doctor suggests a TTL and a quarantine that outlast the default failover of Sentinel and Cluster",
        arguments: [(nil, 30, 48), (3, 15, 37)] as [(Int?, Int64, Int64)])
    func failover(shards: Int?, detection: Int64, ttl: Int64) {
        var topology = TopologyReport()
        topology.shards = shards
        topology.detectionTime = .seconds(detection)
        var expected = Expectations()
        let finding = NodeFindings.failover(of: topology, expected: expected)
        #expect(finding.severity == .warning && finding.change.contains("--ttl \(ttl)s"))
        expected.ttl = .seconds(ttl)
        #expect(NodeFindings.failover(of: topology, expected: expected).severity == .warning, "the TTL alone")
        var settings = Settings.standard
        settings.quarantineLength = .covering(expected.ttl)
        expected.policy = Policy(settings, stores: [.redis])
        #expect(NodeFindings.failover(of: topology, expected: expected).severity == .note)
        #expect(NodeFindings.failover(of: topology, replicas: 0, expected: expected).code == .noReplica)
        topology.detectionTime = .seconds(10)
        #expect(NodeFindings.failover(of: topology, expected: Expectations()).severity == .note)
    }
}
