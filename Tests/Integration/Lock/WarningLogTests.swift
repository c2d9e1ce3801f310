import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import Redlock
@testable import RedlockIntegrationSupport

@Suite("Warnings of a program that reads no events", .timeLimit(.minutes(3)), .throttled(.servers))
struct WarningLogTests {
    private func event(_ kind: Redlock.Event.Kind, _ reason: String) -> Redlock.Event {
        var event = Redlock.Event(kind: kind)
        event.reason = reason
        return event
    }

    private func lines(of output: UnreadOutput, through last: String) async -> [String] {
        await onOwnThread { output.readBlocking { $0.hasSuffix(last + "\n") } }.split(separator: "\n").map(String.init)
    }

    @Test("A failed job is written to standard error before the exit, unless the program reads events")
    func failedJob() async throws {
        let cluster = try await startCluster(nodes: 1)
        let worker = "REDLOCK_KEY_PREFIX=app: \(quoted(Programs.worker)) fail"
        try await cluster.expect(
            "\(worker) quietly >/dev/null", saying: "redlock: error: run failed 'quietly'", "Jammed")
        #expect(cluster.hasKey("app:quietly:redlock-job"))
        #expect(try await cluster.expect("\(worker) observed").isEmpty)
        try await cluster.expect("\(worker) unread", saying: "redlock: error: run failed 'unread'")
        try await cluster.expect("\(worker) dozen 12", saying: "the last of 2 left out")
        try await cluster.expect("\(worker) closed 2>&-")
    }

    @Test("A leader warns of another program's key")
    func foreignKey() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("SET", "scheduler", "data")
        let (redlock, events) = try Redlock.observed(cluster.urls)
        let candidate = Task { try await redlock.lead("scheduler") { _ in } }
        try await eventually("it warns") {
            events.events.contains { $0.kind == .stillWaiting && $0.description.contains("set a key prefix") }
        }
        candidate.cancel()
        await redlock.shutdown()
    }

    @Test("In a minute, a line is not repeated, and each kind has ten lines at most")
    func flood() async throws {
        let output = try UnreadOutput()
        let log = WarningLog(to: output.end)
        log.write(event(.nodeConnected, "no warning"))
        for number in 0..<100 { for _ in 0..<2 { log.write(event(.refused, "\(number)")) } }
        log.write(event(.nodeStalled, "two\nlines"))
        log.endPeriod()
        log.write(event(.refused, "0"))
        log.write(event(.lost, "end"))
        let lines = await lines(of: output, through: "end")
        #expect(lines.prefix(10) == (0..<10).map { "redlock: error: refused: \($0)" }[...])
        #expect(
            lines.dropFirst(10).dropLast() == [
                #"redlock: warning: node unavailable: two\nlines"#,
                "redlock: error: refused: 99 (delayed; the last of 190 left out within a minute)",
                "redlock: error: refused: 0",
            ])
    }

    @Test("A period ends by itself")
    func period() async throws {
        let output = try UnreadOutput()
        let log = WarningLog(to: output.end, periodSeconds: 1)
        for _ in 0..<100 { log.write(event(.lost, "again")) }
        _ = await lines(of: output, through: "left out within a minute)")
    }

    @Test("An output that nobody reads blocks no writer")
    func blocked() async throws {
        let output = try UnreadOutput()
        output.fill()
        let log = WarningLog(to: output.end)
        log.write(event(.lost, "first"))
        log.write(event(.lost, "end"))
        #expect(await lines(of: output, through: "end").count == 2)
    }
}
