import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The cost of the protections", .throttled(.computation))
struct FaultStoryTests {
    private func run(overlaps: Bool = false, losesLock: Bool = false) -> Measurements {
        var run = Measurements()
        if overlaps { run.overlaps = [0...1] }
        if losesLock { run.lostGrants = [1] }
        return run
    }

    private func cost(of protected: Measurements, beside unprotected: Measurements) -> String? {
        FaultStory.Comparison(
            command: "", protected: protected, unprotected: unprotected, isLeader: true, allowedPause: 0
        ).cost
    }

    @Test("An overlap counts as a cost of the protections only if the unprotected run has none")
    func overlap() {
        #expect(cost(of: run(overlaps: true), beside: run()) == "two holders")
        #expect(cost(of: run(overlaps: true), beside: run(overlaps: true)) == nil)
    }

    @Test("A stopped leader counts as a cost only if the unprotected run has no loss and no overlap")
    func leader() {
        #expect(cost(of: run(losesLock: true), beside: run()) == "leader stopped")
        #expect(cost(of: run(losesLock: true), beside: run(losesLock: true)) == nil)
        #expect(cost(of: run(losesLock: true), beside: run(overlaps: true)) == nil)
    }

    @Test("A pause counts as a cost only if it is over 5 s longer than in the unprotected run", arguments: [4, 6])
    func pause(quarantine: Int) throws {
        let story = FaultStory([
            ("nodes", "1"), ("duration", "12s"), ("quarantine", "\(quarantine)s"), ("at", "2s restart node 1 for 1s"),
        ])
        #expect((try story.compare()[0].cost?.hasPrefix("pause") == true) == (quarantine > 5))
    }
}
