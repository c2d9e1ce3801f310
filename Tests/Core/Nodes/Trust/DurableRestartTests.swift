import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("The restart of a server that is declared durable", .throttled(.computation))
struct DurableRestartTests {
    /// The script's node clock at its start, in milliseconds.
    private static let start = 1_700_000_001_000

    private static func server(marker: String?, _ durability: ServerInfo.Durability? = .confirmed) -> Script.Server {
        Script.Server(name: "b", marker: marker, durability: durability)
    }

    /// Restarts the only node, with the marker that it has.
    private func restart(_ script: Script) {
        var server = script[server: 0]
        server.name? += "+"
        script.replace(0, by: server)
    }

    private func play(_ durability: ServerInfo.Durability = .confirmed, script: (Script) -> Void) {
        QuarantineTests.play {
            $0[server: 0].durability = durability
            #expect($0.isGranted())
            script($0)
        }
    }

    @Test(
        "A new process pauses for 3 s only if the server passes the checks and has kept the marker of a healthy run",
        arguments: [
            (server(marker: "a 1 empty 0"), 3), (server(marker: "a 1 lost-data \(start - 36_000)"), 3),
            (server(marker: "a 1 durable-restart \(start)"), 3), (server(marker: "b 1 durable-restart \(start)"), 3),
            (server(marker: nil), 36), (server(marker: "restored"), 36),
            (server(marker: DataLossMarker.deposed.description), 36),
            (server(marker: "a 1 lost-data \(start - 35_000)"), 36), (server(marker: "a 1 first-use \(start)"), 36),
            (server(marker: "b 1 lost-data \(start + 60_000)"), 36),
            (Script.Server(name: "b", marker: "a 1 empty 0", evictions: 1, durability: .confirmed), 36),
            (server(marker: "a 1 empty 0", .refuted("")), 36), (server(marker: "a 1 empty 0", nil), 36),
            (server(marker: "b 1 durable-restart \(start)", nil), 36),
            // The writer had a shorter quarantine, which had ended.
            (server(marker: "b 1 durable-restart \(start) \(start - 35_000)"), 36),
            (server(marker: "a 1 durable-restart \(start) \(start - 35_000)"), 36),
            (server(marker: "b 1 durable-restart \(start) \(start - 36_000)"), 3),
        ] as [(Script.Server, Int64)])
    func lengths(server: Script.Server, seconds: Int64) {
        QuarantineTests.play { script in
            script[server: 0] = server
            script.run()
            #expect(script.quarantineLeft == .seconds(seconds))
        }
    }

    @Test("A request without a wait is granted after the pause, and a holder keeps its lock")
    func request() {
        play { script in
            let held = script.acquire("held", autoRenew: true)
            script.run()
            restart(script)
            let lock = script.acquire()
            script.run(for: .milliseconds(2_999))
            #expect(!script.wasGranted(lock))
            script.run(for: .milliseconds(1))
            #expect(script.wasGranted(lock) && script.wasGranted(held) && script.hasKey(0, "held"))
        }
    }

    @Test(
        "The marker of a restart keeps the start of the last full quarantine",
        arguments: ["lost-data", "durable-restart 9"])
    func earlierLoss(words: String) {
        QuarantineTests.play { script in
            script[server: 0] = Self.server(marker: "a 1 \(words) 7")
            script.run()
            #expect(script[server: 0].marker?.hasSuffix(" durable-restart \(Self.start) 7") == true)
        }
    }

    @Test("A flush before the marker of the restart could be stored gets the full quarantine")
    func flushBeforeMarker() {
        var tracker = DataLossTracker()
        let context = Context(now: Instant(nanoseconds: 0), policy: Policy(.standard, nodes: 1))
        for (marker, cause) in [("a 1 empty 0", DataLossMarker.Cause.durableRestart), (nil, .lostData)] {
            var info = ServerInfo(incarnation: "b", clock: .seconds(1_000), marker: marker)
            info.durability = .confirmed
            tracker.observe(
                info, isHandshake: marker != nil, askedAt: context.now, lastContact: context.now, at: context)
            #expect(tracker.proposeMarker(policy: context.policy) { 1 }?.cause == cause)
        }
    }

    @Test("A server that failed the checks before its restart gets the full quarantine, and a warning says why")
    func refutedBefore() {
        play(.refuted("it evicts")) { script in
            #expect(script.reports.contains { "\($0)".contains("it evicts") })
            script[server: 0].durability = .confirmed
            restart(script)
            #expect(script.quarantineLeft == QuarantineTests.length)
        }
    }

    @Test("A regular dial notices that the persistence was relaxed")
    func relaxed() {
        play { script in
            script.acquire(autoRenew: true)
            script[server: 0].durability = .refuted("")
            script.run(for: .seconds(17))
            script[server: 0].durability = .confirmed
            restart(script)
            #expect(script.quarantineLeft == QuarantineTests.length)
        }
    }

    @Test("A client's own full quarantine survives a restart that brings back an older marker")
    func runningQuarantine() {
        play { script in
            script.replace(0, by: Self.server(marker: nil))
            script[server: 0].marker = "a 1 empty 0"
            restart(script)
            #expect(script.quarantineLeft == QuarantineTests.length)
        }
    }

    @Test("A clock that has jumped during the restart causes the full quarantine")
    func clockJump() {
        play { script in
            script.setClock(0, by: .seconds(12))
            restart(script)
            #expect(script.quarantineLeft == QuarantineTests.length)
        }
    }

    @Test("A holder without the option does not restore its key once the others' pause has ended")
    func lateHolder() {
        QuarantineTests.play { script in
            script.acquire(ttl: .seconds(30), autoRenew: true)
            script.run()
            script.pause(for: .seconds(4))
            script.replace(0, by: Self.server(marker: "b 2 durable-restart \(Self.start + 500)", nil))
            #expect(!script.hasKey(0) && !script.losses.isEmpty)
        }
    }
}
