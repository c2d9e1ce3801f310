import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import Redlock
@testable import RedlockCore

@Suite(.throttled(.tasks))
struct LeaseStateTests {
    private let state = LeaseState(
        SessionID(generation: 0, index: 0), ownerID: OwnerID(number: 1),
        grant: Grant(validUntil: .distantFuture, attempts: 1, tally: Tally(nodes: 1)))
    private let loss = RedlockError(.lost, "lost")

    @Test(
        "The caller of a release is resumed only once, even if the lease is lost meanwhile", arguments: [false, true])
    func caller(isLost: Bool) async {
        await Suspension.wait(on: MachineTime()) { caller in
            #expect(state.beginRelease(of: caller) == .begun)
            if isLost { state.recordLoss(loss) }
            let returned = [state.recordRelease(), state.recordRelease()].map(\.count)
            #expect(returned == [1, 0])
            #expect(state.withLock { $0.loss } == (isLost ? loss : nil))
            caller.resumeHere()
        }
    }

    @Test("Handlers learn of a loss once and in their order, unless they were removed")
    func handlers() {
        let called = Locked<[Int]>([])
        let ids = (0..<100).map { number in state.onLoss { _ in called.withLock { $0.append(number) } } }
        for id in ids.suffix(50) { state.removeLossHandler(id) }
        state.recordLoss(loss)
        _ = state.recordRelease()
        #expect(called.withLock { $0 } == Array(0..<50))
    }

    @Test("A shutdown does not end the check of a lease that may have expired")
    func stepDownDuringCheck() {
        state.recordClockGain(until: .distantFuture, at: .distantFuture)
        state.stepDown(RedlockError(.shutDown, "shut down"))
        #expect(state.withLock { $0.needsCheck })
    }
}
