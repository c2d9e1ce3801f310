import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite(.timeLimit(.minutes(2)), .throttled(.tasks))
struct ShutdownRaceTests {
    @Test("A call is answered in whichever iteration of a shutdown it arrives")
    func everyIteration() async throws {
        let client = Locked<Redlock?>(nil)
        let unanswered = Locked(0)
        // The driver flushes after it has taken its messages, so each of these calls waits for the next iteration.
        func call() {
            guard let redlock = client.withLock({ $0 }) else { return }
            unanswered.withLock { $0 += 1 }
            _ = immediateTask {
                _ = try? await redlock.withLock("r", waitingUpTo: .zero) { _ in }
                unanswered.withLock { $0 -= 1 }
            }
        }
        let nodes = InMemoryNodes(1)
        let redlock = try Redlock(nodes: ["a"], databases: ["a"], configuration: .init()) { loop, _ in
            InterceptedTransport(to: nodes, loop: loop, onFlush: call) { _ in true }
        }
        client.withLock { $0 = redlock }
        // Any other message after the last iteration would also handle the calls that were left behind.
        await Suspension.wait(on: redlock.driver.time) { redlock.driver.post(.shutdown($0)) }
        try await eventually("all calls are answered", within: .seconds(20)) { unanswered.withLock { $0 == 0 } }
        client.withLock { $0 = nil }
    }
}
