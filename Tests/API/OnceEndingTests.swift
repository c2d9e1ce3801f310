import Redlock
import RedlockTesting
import Testing

@Suite("What the caller of `once` is told", .timeLimit(.minutes(1)))
struct OnceEndingTests {
    private struct Broken: Error {}

    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let run = ScheduledRun("1")

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    @Test("The error of the body, whatever has become of the lock and the record", arguments: [false, true])
    func failure(losesKey: Bool) async {
        await #expect(throws: Broken.self) {
            try await redlock.once("job", run: run) { _ in
                if losesKey { nodes.takeAway("job") } else { nodes[0].refuse(with: "OOM") }
                throw Broken()
            }
        }
    }

    @Test("That a job takes neither a shared lock nor a name of more than 512 bytes", arguments: [false, true])
    func invalid(isShared: Bool) async {
        let name = String(repeating: "a", count: isShared ? 512 : 513)
        let kind: LockKind<Lease> = isShared ? .shared : .exclusive
        let error = await #expect(throws: RedlockError.self) { try await redlock.once(name, kind, run: run) { _ in } }
        #expect(error?.code == .invalidArgument)
    }

    @Test("Nothing of a time limit that passes after the end")
    func timeLimitAfterEnd() async throws {
        let lease = try await redlock.once("job", run: run, policy: JobPolicy(timeLimit: .seconds(5))) { $0.lease }
        await clock.advance(by: .seconds(6))
        #expect(try #require(lease).loss == nil)
    }
}
