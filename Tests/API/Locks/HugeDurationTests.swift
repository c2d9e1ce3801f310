import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("The longest duration does not trap", .timeLimit(.minutes(1)), .throttled(.tasks))
struct HugeDurationTests {
    private let huge = Duration.seconds(Int.max)

    @Test("a huge duration is refused as the pause between leader terms")
    func pause() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let error = await #expect(throws: RedlockError.self) { try await redlock.lead("a", pause: huge) { _ in } }
        #expect(error?.code == .invalidArgument)
    }

    @Test("a huge duration is accepted as a wait limit and as a maximum hold time")
    func waitAndHold() async throws {
        var configuration = Redlock.Configuration()
        configuration.maximumHold = huge
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: ManualClock()), configuration: configuration)
        try await redlock.withLock("a", waitingUpTo: huge) { _ = try await $0.extend() }
    }

    @Test("a huge duration does not overflow in-memory nodes or the manual clock")
    func nodes() async {
        let clock = ManualClock()
        let nodes = InMemoryNodes(1, clock: clock)
        for _ in 0..<3 {
            await clock.advance(by: huge)
            nodes[0].setClock(ahead: huge)
        }
        nodes[0].delay(by: huge)
        nodes.holdAsAnotherClient("a", for: huge)
        #expect(nodes.isHeld("a"))
    }
}
