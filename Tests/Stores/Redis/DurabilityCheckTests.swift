import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockRedis

/// States that a test cannot keep a real server in. DurableServerTests has the settings, on real servers.
@Suite("The checks of a Redis that is declared durable", .throttled(.computation))
struct DurabilityCheckTests {
    private static let healthy = """
        connected_slaves:0\nmaster_replid2:000\nmaxmemory:0\nmaxmemory_policy:noeviction\naof_enabled:1
        aof_rewrite_in_progress:0\naof_last_rewrite_time_sec:-1\naof_last_write_status:ok\naof_last_bgrewrite_status:ok
        """

    @Test(
        "An unhealthy log, a promotion and a cluster each refute the declaration",
        arguments: [
            ("", true), ("aof_rewrite_in_progress:1\naof_last_rewrite_time_sec:0", true),
            ("aof_rewrite_in_progress:1", false), ("aof_last_write_status:err", false),
            ("aof_last_bgrewrite_status:err", false), ("master_replid2:a1", false),
            ("# Server\nredis_mode:cluster", false),
        ])
    func state(fields: String, isConfirmed: Bool) {
        let probe: [Reply] = [.text(fields), .text(Self.healthy), .null, .null, .null, .null]
        let settings: [Reply] = ["appendfsync", "always", "no-appendfsync-on-rewrite", "no"].map { .text($0) }
        #expect((ServerInfo.Durability(probe + [.list(settings)]) == .confirmed) == isConfirmed)
    }
}
