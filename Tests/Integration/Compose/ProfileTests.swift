import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("The compose profiles", .serialized, .enabled(if: ComposeCluster.isThere))
struct ProfileComposeTests {
    @Test(
        "A holder keeps its lock, and a rival stays out, when the primary is killed",
        arguments: [
            (
                "redis+sentinel://127.0.0.1:7311,127.0.0.1:7312,127.0.0.1:7313/main", "server", UInt16(7_301)...7_302,
                "job"
            ),
            ("redis://127.0.0.1:7201", "member", 7_201...7_206, "{redlock}job"),
        ])
    func failover(url: String, service: String, ports: ClosedRange<UInt16>, key: String) async throws {
        @Sendable func primary() -> UInt16? {
            ports.first { port in
                guard let client = try? BlockingClient(port: port),
                    case .string(let info)? = client.command("INFO", "replication")
                else { return false }
                return info.contains("role:master") && client.command("EXISTS", key) == .integer(1)
            }
        }
        let (holder, rival) = (try Redlock(nodes: [url]), try Redlock(nodes: [url]))
        try await holder.withLock("job", ttl: .seconds(30), waitingUpTo: .seconds(120)) { lease in
            let old = try #require(primary())
            try await ComposeCluster().kill("\(service)\(old - ports.lowerBound + 1)")
            try await eventually("another primary has the key", within: .seconds(60)) { primary() != nil }
            try await eventually("the holder renews") { (try? await lease.extend()) != nil }
            await #expect(throws: RedlockError.self) { try await rival.acquire("job", ttl: .seconds(5)) }
        }
        for redlock in [holder, rival] { await redlock.shutdown() }
    }
}
