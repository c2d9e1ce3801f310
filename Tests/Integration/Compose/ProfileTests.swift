import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("The compose profiles", .serialized, .enabled(if: ComposeCluster.isThere), .throttled(.servers))
struct ProfileComposeTests {
    @Test(
        "A holder keeps its lock, and another client is refused, when the primary is killed",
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
                info("replication", at: port).contains("role:master")
                    && (try? BlockingClient(port: port))?.command("EXISTS", key) == .integer(1)
            }
        }
        let (holder, rival) = (try Redlock(nodes: [url]), try Redlock(nodes: [url]))
        try await holder.withLock("job", ttl: .seconds(30), waitingUpTo: .seconds(120)) { lease in
            let old = try #require(primary())
            // Servers that have just started cannot fail over: the initial sync starts after 5 s, and a Sentinel looks
            // for replicas every 10 s.
            try await eventually("a replica can take over", within: .seconds(60)) {
                info("replication", at: old).contains("state=online")
                    && (7_311...7_313).allSatisfy { info("sentinel", at: $0).contains("slaves=1,sentinels=3") }
            }
            try await ComposeCluster().kill("\(service)\(old - ports.lowerBound + 1)")
            try await eventually("another primary has the key", within: .seconds(60)) { primary() != nil }
            try await eventually("the holder renews") { (try? await lease.extend()) != nil }
            await #expect(throws: RedlockError.self) {
                try await rival.acquire("job", ttl: .seconds(5), waitingUpTo: .zero)
            }
        }
        for redlock in [holder, rival] { await redlock.shutdown() }
    }

    /// Empty if the server does not answer.
    private func info(_ section: String, at port: UInt16) -> String {
        guard case .string(let text)? = (try? BlockingClient(port: port))?.command("INFO", section) else { return "" }
        return text
    }
}
