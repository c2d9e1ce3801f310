import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite("What a service logs at the level info", .timeLimit(.minutes(2)), .throttled(.tasks))
struct LogTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let stream: Redlock.Events

    init() throws {
        nodes = InMemoryNodes(1, clock: clock, keepsKeys: false)
        redlock = try Redlock(nodes: nodes)
        stream = redlock.events(bufferingNewest: 100_000)
    }

    /// Shuts the client down, and returns all events after that of the first connection.
    private func events() async -> [Redlock.Event] {
        await redlock.shutdown()
        return await stream.dropFirst().reduce(into: []) { $0.append($1) }
    }

    private func log() async -> [Redlock.Event] { await events().filter { $0.severity >= .info } }

    private func request(failing: Bool) async {
        if failing { nodes[0].refuse(with: "MISCONF") } else { nodes[0].accept() }
        let result: Void? = try? await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        #expect((result == nil) == failing)
    }

    @Test("An outage under many leases and requests gives its beginning and its end, and metrics see every failure")
    func outage() async throws {
        var leases: [Lease] = []
        for number in 1...10 { leases.append(try await redlock.acquire("lease \(number)", waitingUpTo: .zero)) }
        for _ in 1...12 {
            await request(failing: true)
            await clock.advance(by: .seconds(1))
        }
        nodes[0].accept()
        await clock.advance(by: .seconds(15))
        await request(failing: false)
        for lease in leases { #expect(await lease.release()) }
        let events = await events()
        let log = events.filter { $0.severity >= .info }
        #expect(log.map(\.kind) == [.refused, .renewalFailed, .recovered, .recovered])
        #expect(log.map(\.severity) == [.error, .warning, .info, .info])
        let renewals = events.count { $0.kind == .renewalFailed }
        #expect(events.count { $0.kind == .refused } == 12 && renewals >= 10)
        #expect(
            log.suffix(2).map(\.reason) == [
                "renewals succeed again; \(renewals) had failed", "requests succeed again; 12 had failed",
            ])
    }

    @Test("Requests that fail now and then are one incident, and a later failure begins another")
    func flapping() async throws {
        for _ in 1...10 {
            await request(failing: true)
            await clock.advance(by: .milliseconds(4_999))
            await request(failing: false)
        }
        await clock.advance(by: .milliseconds(1))
        for failing in [false, false, true] { await request(failing: failing) }
        #expect(await log().map(\.kind) == [.refused, .recovered, .refused])
    }

    @Test("A successful renewal does not end an incident of requests")
    func onlyRenewals() async throws {
        let lease = try await redlock.acquire("held", waitingUpTo: .zero)
        nodes[0].refuse(with: "OOM")
        for _ in 1...3 {
            await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("r") }
            await clock.advance(by: .seconds(12))
        }
        #expect(await lease.release())
        #expect(await log().map(\.kind) == [.refused])
    }

    @Test("An outage is reported although an earlier incident ended while the client was idle")
    func afterIdleTime() async throws {
        for failing in [true, false] { await request(failing: failing) }
        await clock.advance(by: .seconds(15))
        for _ in 1...2 { await request(failing: true) }
        #expect(await log().map(\.kind) == [.refused, .refused])
    }

    @Test("Each new kind of error is reported, up to a limit")
    func causes() async throws {
        for number in 0..<40 {
            nodes[0].refuse(with: "ERROR\(number / 2) \(number)")
            await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("r") }
        }
        #expect(await log().map(\.votes.first?.detail) == (0..<16).map { "ERROR\($0) \($0 * 2)" })
    }

    @Test("A job that a shutdown interrupts says so")
    func interrupted() async throws {
        try? await redlock.once("job", run: "1", waitingUpTo: .zero) { _ in
            await redlock.shutdown()
            try await Task.sleep(for: .seconds(60))
        }
        #expect(await log().map(\.kind) == [.runStarted, .runInterrupted])
    }

    @Test("A failure that lasts is reported again every five minutes", arguments: [(299, 1), (300, 2)])
    func reminder(seconds: Int, lines: Int) async throws {
        await request(failing: true)
        await clock.advance(by: .seconds(seconds))
        await request(failing: true)
        #expect(await log().map(\.kind) == Array(repeating: .refused, count: lines))
    }

    @Test("A refusal by another client's lock ends an incident, and begins none")
    func contention() async throws {
        nodes.holdAsAnotherClient("taken", for: .seconds(60))
        await request(failing: true)
        nodes[0].accept()
        await clock.advance(by: .seconds(5))
        for _ in 1...2 { #expect(try await redlock.tryAcquire("taken") == nil) }
        #expect(await log().map(\.kind) == [.refused, .recovered])
    }

    @Test("A leader says when it starts, and why it stops")
    func leader() async throws {
        try? await redlock.lead("scheduler") { _ in
            await redlock.shutdown()
            try await Task.sleep(for: .seconds(60))
        }
        let log = await log()
        #expect(log.map(\.kind) == [.startedLeading, .stoppedLeading] && log.allSatisfy { $0.severity == .info })
        #expect(log.map(\.resource) == ["scheduler", "scheduler"])
        #expect(log.map(\.reason) == [nil, "the client was shut down"])
    }

    @Test("One event gives the length of a quarantine, whatever the TTL", arguments: [30, 60])
    func quarantine(ttl: Int) async throws {
        let redlock = try Redlock(nodes: nodes, configuration: .init(ttl: .seconds(ttl)))
        let events = redlock.events()
        nodes[0].restart()
        await clock.advance(by: .seconds(120))
        await redlock.shutdown()
        let lines = await events.filter { "\($0)".contains("quarantine") }.reduce(into: []) { $0.append("\($1)") }
        #expect(lines.count == 1 && lines[0].contains("ends in 36 s"))
    }

    @Test("A stream has no steps of the algorithm, and only general kinds of events about nodes")
    func publicKinds() async throws {
        nodes.holdAsAnotherClient("r", for: .seconds(1))
        let call = immediateTask { try await redlock.acquire("r", waitingUpTo: .seconds(60)) }
        await clock.advance(by: .seconds(3))
        let lease = try await call.value
        await clock.advance(by: .seconds(6))
        await lease.release()
        nodes[0].restart()
        await clock.advance(by: .seconds(6))
        let expected: Set<Redlock.Event.Kind> = [
            .vote, .acquired, .released, .nodeUnavailable, .nodeAvailable, .nodeQuarantined,
        ]
        #expect(await Set(events().map(\.kind)) == expected)
    }
}
