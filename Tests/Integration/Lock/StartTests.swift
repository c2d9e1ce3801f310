import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Processes that are stopped after the grant, before they start the work that needs the lock.
@Suite("Start under the lock", .throttled(.servers))
struct StartTests {

    /// Waits until the process is stopped and its keys have expired.
    private func awaitLapse(_ process: ChildProcess, _ cluster: LocalCluster) async throws {
        try await eventually("it stands still") { state(of: process) == "T" }
        try await eventually("the keys are gone") { !cluster.hasKey("resource") }
    }

    private func state(of process: ChildProcess) -> String? {
        Files.text(of: "/proc/\(process.id)/stat")?.split(separator: ")").last?.split(separator: " ").first.map(
            String.init)
    }

    /// Waits until the process was refused and waits for a release.
    private func awaitWait(_ cluster: LocalCluster) async throws {
        try await eventually("it waits for the lock") {
            cluster.nodes[0].subscribers(to: "resource") == 1
        }
    }

    @Test("A body does not start after a pause that outlasts the lease; its task waits for the lock again")
    func body() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.joined(separator: ",")
        let worker = try Conversation([Programs.worker, "stop", nodes, "resource", "3000", "60000"])
        try await awaitLapse(worker.process, cluster)
        let redlock = try Redlock.forTest(cluster.urls)
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        worker.process.signal(SIGCONT)
        try await awaitWait(cluster)
        await lease.release()
        await worker.expect("held")
        worker.write("end")
        // The task got a new lease, which is valid.
        await worker.expect("returned")
        _ = await worker.finish()
        await redlock.shutdown()
    }

    @Test("If no time is left after such a pause, the error is expired and names the pause")
    func noTimeLeft() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.joined(separator: ",")
        let worker = try Conversation([Programs.worker, "stop", nodes, "resource", "3000", "0"])
        try await awaitLapse(worker.process, cluster)
        worker.process.signal(SIGCONT)
        let end = try #require(await worker.readLine())
        #expect(end.contains("before the work could start"), "\(end)")
        #expect(end.contains("this process did not run for at least"), "\(end)")
        try await eventually("no key is left") { !cluster.hasKey("resource") }
        _ = await worker.finish()
    }

    @Test("A command does not start after a pause that outlasts the lock", .enabled(if: !Sanitizer.isActive))
    func command() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        // A separate thread writes the line. If the command was faster, that is another case, so try again.
        let shim = try await Programs.shim("stop")
        for _ in 1...100 {
            let program = try Conversation(
                preloading(shim) + ["REDLOCK_STOP_BEFORE=\"acquired\""] + CLI.words(["run"])
                    + ["--json", "--ttl", "2s", "--wait", "60s"] + nodes + [
                        "resource", "--", "sh", "-c", "echo body; exec cat",
                    ])
            try await eventually("it stands still") { state(of: program.process) == "T" }
            let id = program.process.id
            func hasCommand() -> Bool { Files.text(of: "/proc/\(id)/task/\(id)/children")?.isEmpty == false }
            if hasCommand() {
                program.process.signal(SIGCONT)
                _ = await program.finish()
                continue
            }
            try await awaitLapse(program.process, cluster)
            let redlock = try Redlock.forTest(cluster.urls)
            let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
            program.process.signal(SIGCONT)
            try await eventually("it waits, or was stopped between its check and the start") {
                hasCommand() || hasEnded(id) || RedisNode(server: cluster.nodes[0]).subscribers(to: "resource") == 1
            }
            let wasPastItsCheck = hasCommand() || hasEnded(id)
            await lease.release()
            await redlock.shutdown()
            let outcome = await program.finish()
            if wasPastItsCheck { continue }
            #expect(outcome.status == .exited(0))
            #expect(outcome.lines.count { $0 == "body" } == 1, "\(outcome.lines)")
            #expect(outcome.lines.count { $0.contains("\"event\":\"acquired\"") } == 2, "\(outcome.lines)")
            return
        }
        Issue.record("the command started in every try, before the pause or after it")
    }

    @Test("A job whose lease expires while its start is being recorded does not run, and has used no attempt")
    func job() async throws {
        let cluster = try await startCluster(nodes: 1)
        let proxy = try LinkProxy(links: [LinkSettings(port: cluster.nodes[0].port)])
        let process = Locked<ChildProcess?>(nil)
        // The record is written before its reply arrives, so this pause comes after the last check of the lease in
        // the library.
        let pauseAtRecord: @Sendable ([UInt8], Int64) -> Int? = { bytes, _ in
            if String(decoding: bytes, as: UTF8.self).contains("\"started\"") {
                process.withLock { $0.take() }?.signal(SIGSTOP)
            }
            return nil
        }
        try proxy.start(tap: LinkProxy.Tap(inspector: { _ in pauseAtRecord }, late: { _, _, _ in }))
        defer { proxy.stop() }
        let job = ["run", "--ttl", "5s", "--once", "v1", "--attempts", "1", "r", "--", "echo", "body"]
        let waiting = ["sh", "-c", "read go; exec \"$@\"", "-"]
        let program = try Conversation(waiting + CLI.words(job, on: ["redis://127.0.0.1:\(proxy.ports[0])"]))
        process.withLock { $0 = program.process }
        program.write("go")
        try await eventually("it stands still") { state(of: program.process) == "T" }
        try await eventually("the lock expires") { !cluster.hasKey("r") }
        program.process.signal(SIGCONT)
        #expect(await !program.expect(exit: 69, ["before the command could start"]).contains("body"))
        #expect(try await CLI.run(job, on: cluster.urls).lines == ["body"])
    }
}
