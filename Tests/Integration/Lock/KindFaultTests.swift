import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// All kinds of locks, in several processes, while nodes fail.
@Suite(
    "Locks of all kinds while nodes fail", .timeLimit(.minutes(10)),
    .slowInCI("each fault lasts while eight processes lock"), .throttled(.servers))
struct KindFaultTests {
    @Test("Eight processes with all lock kinds and a textbook Redlock client never conflict under faults")
    func chaos() async throws {
        let cluster = try await startCluster()
        let folder = "\(cluster.folder)/files"
        _ = unsafe mkdir(folder, 0o700)
        func worker(_ work: String) throws -> Conversation {
            try Conversation([Programs.worker, work, cluster.urls.joined(separator: ","), folder])
        }
        let workers = try (0..<8).map { _ in try worker("kinds") }
        let foreigner = try worker("foreign")
        /// Returns when each process has had a few more locks.
        func goOn() async {
            for worker in workers { worker.write("5") }
            for worker in workers { await worker.expect("done") }
        }
        for fault in 0..<Faults.count {
            // Three of five nodes are always well.
            let victims = cluster.nodes.shuffled().prefix(Int.random(in: 1...2))
            for victim in victims { fault % 2 == 0 ? victim.kill() : victim.pause() }
            await goOn()
            for victim in victims {
                if fault % 2 == 0 { try await RedisNode(server: victim).start() } else { victim.resume() }
            }
            await goOn()
        }
        var kinds: Set<Substring> = []
        for worker in workers {
            let (lines, status) = await worker.finish()
            #expect(status == .exited(0))
            #expect(!lines.contains { $0.hasPrefix("violation") }, "\(lines)")
            kinds.formUnion(lines.filter { !$0.hasSuffix(" 0") }.compactMap { $0.split(separator: " ").first })
        }
        #expect(kinds == ["reader", "writer", "permit", "several", "kept", "once"], "each kind was held")
        // At the latest, it gets the lock when nobody else wants it.
        await foreigner.expect("done", to: "1")
        let (lines, _) = await foreigner.finish()
        #expect(!lines.contains { $0.hasPrefix("violation") }, "\(lines)")
    }
}
