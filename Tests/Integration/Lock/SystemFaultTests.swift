import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The driver, the event loop, connections and the parser, on a system that Tests/Shims/fault.c disturbs.
@Suite(
    "System calls that fail, or do only a part", .timeLimit(.minutes(5)), .disabled(if: Sanitizer.isActive),
    .throttled(.servers))
struct SystemFaultTests {
    /// Lets three processes add 1 under the lock, 20 times each. Returns the faults that were made, and all other
    /// lines.
    private func count(on cluster: LocalCluster, seed: UInt64, settings: [String] = []) async throws
        -> (faults: Set<Substring>, events: [String])
    {
        let file = "\(cluster.folder)/count"
        let shim = try await Programs.shim("fault")
        let workers = try (0..<3 as Range<UInt64>).map { number in
            try Conversation(
                preloading(shim) + ["REDLOCK_FAULT_SEED=\(3 * seed + number)"]
                    + settings
                    + [Programs.worker, "count", cluster.urls.joined(separator: ","), "counter", file, "20"])
        }
        var all: [String] = []
        for worker in workers {
            let (lines, status) = await worker.finish()
            #expect(status == .exited(0), "\(lines)")
            all += lines
        }
        #expect(Files.text(of: file) == "60")
        let faults = all.filter { $0.hasPrefix("fault ") }.map { $0.split(separator: " ")[1] }
        return (Set(faults), all.filter { !$0.hasPrefix("fault ") })
    }

    @Test(
        "Partial transfers, EAGAIN, EINTR, false readiness and late threads cost no connection, and leave no key",
        arguments: seeds(0..<8, quick: 1))
    func harmless(seed: UInt64) async throws {
        let cluster = try await startCluster()
        let (faults, events) = try await count(on: cluster, seed: seed)
        #expect(faults.isSuperset(of: ["partial", "again", "interrupted"]))
        #if !PORTABLE
        #expect(faults.isSuperset(of: ["false-event", "late-event", "late-thread"]))
        #endif
        #expect(events == [])
        #expect(!cluster.hasKey("counter"))
    }

    @Test("The lock excludes while connections are reset and descriptors run out", arguments: seeds(0..<4, quick: 1))
    func harsh(seed: UInt64) async throws {
        let (faults, events) = try await count(on: startCluster(), seed: seed, settings: ["REDLOCK_FAULT_HARSH=yes"])
        #expect(faults.isSuperset(of: ["reset", "no-descriptor"]))
        #expect(!events.contains { $0.contains("protocol error") }, "\(events)")
    }
}
