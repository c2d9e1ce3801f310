import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite("A call without a deadline says why it waits", .throttled(.tasks))
struct StillWaitingTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let warnings = Locked<[String]>([])

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        var configuration = Redlock.Configuration()
        configuration.observe { [warnings] event in
            if event.kind == .stillWaiting, event.severity == .warning { warnings.withLock { $0.append("\(event)") } }
        }
        redlock = try Redlock(nodes: nodes, configuration: configuration)
    }

    private func warnings(whileRefusingWith error: String?) async -> [String] {
        if let error { nodes[0].refuse(with: error) } else { nodes[0].accept() }
        await clock.advance(by: .seconds(5))
        return warnings.withLock { exchange(&$0, with: []) }
    }

    @Test("A candidate warns once for each reason, and not of a holder")
    func reasons() async throws {
        nodes.holdAsAnotherClient("leader", for: .seconds(3_600))
        let candidate = immediateTask { try await redlock.lead("leader") { _ in } }
        #expect(await warnings(whileRefusingWith: nil).isEmpty)
        let first = await warnings(whileRefusingWith: "ERR disk full")
        #expect(first.count == 1 && first[0].contains("'leader'") && first[0].contains("disk full"), "\(first)")
        #expect(await warnings(whileRefusingWith: "ERR busy").count == 1)
        #expect(await warnings(whileRefusingWith: "ERR disk full").isEmpty)
        #expect(await warnings(whileRefusingWith: nil).isEmpty)
        #expect(await warnings(whileRefusingWith: "ERR disk full").count == 1)
        candidate.cancel()
    }

    @Test("A candidate still warns after it has waited for a reconnect")
    func afterReconnect() async throws {
        nodes[0].stop()
        await clock.advance(by: .zero)
        let candidate = immediateTask { try await redlock.lead("leader") { _ in } }
        await clock.advance(by: .seconds(1))
        nodes[0].refuse(with: "ERR busy")
        nodes[0].start()
        #expect(await warnings(whileRefusingWith: "ERR busy").contains { $0.contains("busy") })
        candidate.cancel()
    }

    @Test("A server whose errors all differ causes a limited number of warnings")
    func limit() async throws {
        nodes[0].refuse(with: "ERR 0")
        let candidate = immediateTask { try await redlock.lead("leader") { _ in } }
        var count = 0
        for number in 0..<30 { count += await warnings(whileRefusingWith: "ERR \(number)").count }
        #expect((10...Callers.reasonsPerRequest).contains(count))
        candidate.cancel()
    }

    @Test("A call with a deadline does not warn, because it will throw")
    func deadline() async throws {
        nodes[0].refuse(with: "ERR busy")
        let call = immediateTask { try await redlock.withLock("r", waitingUpTo: .seconds(60)) { _ in } }
        #expect(await warnings(whileRefusingWith: "ERR busy").isEmpty)
        call.cancel()
    }
}
