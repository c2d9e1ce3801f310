import RedlockJSON
import RedlockSimulation
import RedlockTestSupport
import Testing

@Suite("Exploration of small runs", .throttled(.computation))
struct ExplorationTests {
    private func root(_ name: String, mutant: String? = nil) throws -> Branch {
        Branch(try #require(SmallSimulation.all.first { $0.name == name }), mutant: mutant)
    }

    @Test(
        "each small simulation passes in its default order, and exercises the feature in its name",
        arguments: SmallSimulation.all.map(\.name))
    func natural(name: String) throws {
        let outcome = try root(name).run()
        #expect(outcome.verdict == .held)
        #expect(outcome.grantsPerClient.allSatisfy { $0 > 0 })
        #expect(outcome.marks.contains(.fencingTokenRaised) == name.hasPrefix("fencing"))
        #expect((outcome.extensions > 0) == name.hasPrefix("extension"))
    }

    @Test("an exploration runs each branch once, and skips histories that it has already seen")
    func walk() throws {
        let branch = try #require(try root("plain-2").visit().branches.last)
        var exploration = Exploration()
        exploration.explore(branch, depth: 1)
        let runs = 1 + branch.visit().branches.count
        #expect(exploration.runs == runs && exploration.merged == 0 && exploration.failure == nil)
        exploration.explore(branch, depth: 1)
        #expect(exploration.runs == runs + 1 && exploration.merged == 1)
    }

    @Test("an exploration that is stopped early is marked as incomplete")
    func stopped() throws {
        var exploration = Exploration()
        exploration.explore(try root("plain-2"), depth: 2) { true }
        #expect(exploration.isCut && exploration.runs == 1)
    }

}
