import Testing

@testable import RedlockSimulation

@Suite("States of small worlds")
struct StateTests {
    private func world(_ name: String, mutant: String? = nil) throws -> TickWorld {
        var world = try #require(TickWorld.all.first { $0.name == name })
        world.mutant = mutant.flatMap(Mutant.named)
        return world
    }

    @Test("the search visits all states of the smallest world, and finds no violation")
    func complete() throws {
        var world = try world("plain-2")
        world.horizon = 1
        let search = StateSearch(world, deviations: 0)
        #expect(search.failure == nil && !search.isCut)
        #expect(search.states > 50 && search.steps > search.states, "several ways lead to one state")
    }

    @Test("two runs that differ only in which client is which reach one state")
    func symmetry() throws {
        var space = StateSpace(try world("plain-2"), merging: true)
        let start = space.start()
        func hash(after choices: StateSpace.Choice...) -> Int {
            var state = start
            for choice in choices { #expect(space.take(choice, &state) == nil) }
            return state.canonicalHash
        }
        let first = hash(after: .ask(0, isAhead: false), .execute(0, node: 0, isLate: false))
        #expect(first == hash(after: .ask(1, isAhead: false), .execute(1, node: 0, isLate: false)))
        #expect(first != hash(after: .ask(0, isAhead: false), .execute(0, node: 0, isLate: true)))
    }

    @Test("a counterexample is a shortest one")
    func counterexample() throws {
        let failure = try #require(StateSearch(try world("plain-2", mutant: "quorum-half"), deviations: 0).failure)
        #expect(failure.steps.count == 4, "\(failure)")
        #expect(failure.promise == "two clients hold the lock")
    }

    @Test("a trace is a function of its seed, and has grants and steps of nodes")
    func trace() throws {
        let world = try world("extension-3")
        let text = ModelTrace(world, seed: 1).text
        #expect(text == ModelTrace(world, seed: 1).text && text != ModelTrace(world, seed: 2).text)
        for event in ["SET", "GRANTED", "OBEYS", "TICK"] { #expect(text.contains("events!\(event),")) }
    }
}
