import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Several processes", .throttled(.servers))
struct ProcessTests {
    @Test(
        "100 tasks in three processes each add 1 under the lock, and no increment is lost", .timeLimit(.minutes(5)))
    func counter() async throws {
        let cluster = try await startCluster()
        let file = "\(cluster.folder)/count"
        let workers = try [34, 33, 33].map { tasks in
            try Conversation([
                Programs.worker, "count", cluster.urls.joined(separator: ","), "counter", file, "\(tasks)",
            ])
        }
        for worker in workers {
            let (lines, status) = await worker.finish()
            #expect(status == .exited(0), "\(lines)")
        }
        let total = try Conversation(["sh", "-c", "cat \(file); echo"])
        #expect(await total.finish().lines == ["100"])
        try await eventually("no key is left") { !cluster.hasKey("counter") }
    }

    @Test(
        "A process that was stopped past the TTL notices it at once, and does not touch the next holder's key")
    func lapse() async throws {
        let cluster = try await startCluster(nodes: 3)
        let worker = try Conversation([
            Programs.worker, "hold", cluster.urls.joined(separator: ","), "resource", "4000",
        ])
        await worker.expect("held")
        worker.process.signal(SIGSTOP)

        let redlock = try Redlock.forTest(cluster.urls)
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        // On one node the worker's key may have outlived our attempt, so look for a value that two nodes have.
        let values = cluster.values(of: "resource").compactMap(\.self)
        let ours = try #require(values.first { value in values.count { $0 == value } >= 2 })
        worker.process.signal(SIGCONT)

        await worker.expect("false", to: "valid")
        // `lost` if the machine was so slow that the worker got the loss ahead of the end, before it was stopped.
        #expect(["expired", "lost"].contains(await worker.ask("extend")))
        await worker.expect("released", to: "release")
        #expect(cluster.values(of: "resource").count { $0 == ours } >= 2)
        #expect(lease.isValid)
        _ = await worker.finish()
        await lease.release()
        await redlock.shutdown()
    }

    @Test("A body whose lease expired while it ran throws instead of returning")
    func bodyLapses() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.joined(separator: ",")
        let worker = try Conversation([Programs.worker, "body", nodes, "resource", "3000"])
        await worker.expect("held")
        worker.process.signal(SIGSTOP)
        try await eventually("the keys are gone") { !cluster.hasKey("resource") }
        // The line is there when it wakes: the body ends at once, perhaps before anybody could tell it of the loss.
        worker.write("end")
        worker.process.signal(SIGCONT)
        let end = try #require(await worker.readLine())
        #expect(end.hasPrefix("lost lock 'resource': "), "\(end)")
        #expect(end.contains("this process did not run for at least"), "\(end)")
        #expect(!end.contains("granted"), "\(end)")
        _ = await worker.finish()
    }

    @Test("A loss after a stop names the pause and the votes that are missing since")
    func pausedHolder() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.joined(separator: ",")
        let worker = try Conversation([Programs.worker, "watch", nodes, "watched", "3000"])
        await worker.expect("connected")
        await worker.expect("held", to: "go")
        worker.process.signal(SIGSTOP)
        try await eventually("the keys are gone") { !cluster.hasKey("watched") }
        worker.process.signal(SIGCONT)
        let (lines, _) = await worker.finish()
        let words = "this process did not run for at least"
        // The event and the error say the same.
        for start in ["lost 'watched'", "error lost lock 'watched'"] {
            let line = try #require(lines.first { $0.hasPrefix(start) }, "\(lines)")
            #expect(line.contains(words), "\(line)")
            #expect(!line.contains("granted"), "\(line)")
        }
        // The pause lasts to the end of the keys at 3 s. It counts from the extension at 1 s, or from the node timeout
        // at 2 s if the process was stopped in the turn of its grant.
        let pause = lines.compactMap { $0.split(separator: "pause of ").first?.split(separator: " ").first }
            .compactMap { Double($0) }.last
        #expect(pause ?? 0 > 500, "\(lines)")
    }

    @Test("A slow node is not reported as a pause of the process", .slow("the TTL of 10 s passes in another process"))
    func slowNodes() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.joined(separator: ",")
        let worker = try Conversation([Programs.worker, "watch", nodes, "watched", "10000"])
        await worker.expect("connected")
        await worker.expect("held", to: "go")
        for node in cluster.nodes { node.pause() }
        var lines: [String] = []
        while let line = await worker.readLine(), !line.hasPrefix("error") { lines.append(line) }
        for node in cluster.nodes { node.resume() }
        #expect(lines.contains { $0.hasPrefix("lost") && $0.contains("could not renew it in time") }, "\(lines)")
        #expect(!lines.contains { $0.contains("did not run") || $0.contains("pause") }, "\(lines)")
        #expect(lines.contains { $0.contains("timed out") }, "\(lines)")
        _ = await worker.finish()
    }

    @Test("Answers that arrive while the client is stopped are not timeouts")
    func pause() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.joined(separator: ",")
        let worker = try Conversation([Programs.worker, "once", nodes, "resource", "3000"])
        await worker.expect("connected")
        // All on one thread, because tasks of other tests could delay this one for longer than the node timeout.
        let answer = await onOwnThread {
            for node in cluster.nodes { node.pause() }
            worker.write("acquire")
            let answer = worker.readLineBlocking()
            // Far more time than it takes to send three commands, and far less than the node timeout.
            usleep(500_000)
            // The commands are at stopped nodes. Now stop the worker, and let the nodes answer.
            worker.process.signal(SIGSTOP)
            for node in cluster.nodes { node.resume() }
            usleep(3_000_000)
            worker.process.signal(SIGCONT)
            return answer
        }
        #expect(answer == "asked")
        await worker.expect("acquired")
        _ = await worker.finish()
    }

    @Test(
        "A node that restarts 200 times under load leaks no descriptor and no memory",
        .slow("a server starts and identifies 275 times"),
        .timeLimit(.minutes(5)))
    func churn() async throws {
        let cluster = try await startCluster(nodes: 3)
        let worker = try Conversation([
            Programs.worker, "load", cluster.urls.joined(separator: ","), "resource", "20",
        ])
        await worker.expect("started")
        let node = cluster.nodes[0]
        let elsewhere = try FreePorts.next()
        func restart(_ times: Int) async throws {
            try await onOwnThread {
                Result {
                    for turn in 0..<times {
                        node.kill()
                        // Every tenth time the node first starts on another port, so that its own port refuses for a
                        // while.
                        if turn % 10 == 0 {
                            try node.start(port: elsewhere)
                            node.kill()
                        }
                        try node.start()
                    }
                }
            }.get()
        }
        func report() async -> (descriptors: Int, kibibytes: Int)? {
            let numbers = await worker.ask("report")?.split(separator: " ").compactMap { Int($0) } ?? []
            return numbers.count == 2 ? (numbers[0], numbers[1]) : nil
        }
        func connectedReport() async throws -> (descriptors: Int, kibibytes: Int) {
            // When its three connections are there, the number of descriptors says whether there are others.
            try await eventually("connected again") {
                guard case .string(let clients) = node.command("CLIENT", "LIST") else { return false }
                return clients.split(separator: "\n").count >= 2
            }
            return try #require(await report())
        }

        // By now one-time allocations are usually done; a leak grows in every round.
        try await restart(50)
        var reports = [try await connectedReport()]
        for _ in 1...4 {
            try await restart(50)
            reports.append(try await connectedReport())
        }
        #expect(reports[4].descriptors < reports[0].descriptors + 10)
        let growth = zip(reports, reports.dropFirst()).map { $1.kibibytes - $0.kibibytes }
        #expect(
            growth.contains { $0 < 256 } || Sanitizer.isActive,
            "resident memory grew by \(growth) KiB, 50 restarts each")
        _ = await worker.finish()
    }
}
