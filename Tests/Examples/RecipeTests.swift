import Redlock
import RedlockTesting
import Testing

// .ci/pages/examples compiles this folder together with the examples of the documentation, and runs the tests.

/// An example that does some work under a lock.
struct Recipe: Sendable, CustomTestStringConvertible {
    let testDescription: String
    /// The strings in the example, among which are the names of its locks.
    let names: [String]
    /// Whether the work begins only when the clock reaches a due time.
    var isScheduled = false
    var hasMinimumHold = false
    let run: @Sendable (Redlock) async throws -> Void

    /// The examples that only declare something. .ci/pages/examples lists the others in `printedRecipes`.
    static let declared = [
        Recipe(testDescription: "setTotal", names: ["invoice:42"]) { redlock in
            try await setTotal(1, redlock: redlock) { _, _ in
                try await write()
                return 1
            }
        }
    ]
}

struct RecipeTests {
    @Test(
        "An example reports a fault, and leaves no lock", arguments: printedRecipes + Recipe.declared,
        Trial.Fault.allCases)
    func recipe(_ recipe: Recipe, fault: Trial.Fault) async throws {
        let trial = Trial(fault)
        let redlock = try Redlock(nodes: trial.nodes)
        var events = redlock.events().makeAsyncIterator()
        let example = Task { try await Trial.$current.withValue(trial) { try await recipe.run(redlock) } }
        if recipe.isScheduled {
            while !trial.stepBegan.isSent { await trial.clock.advance(by: .seconds(1_800)) }
        }
        try await trial.stepBegan.wait()
        if fault != .failure { #expect(recipe.names.contains(where: trial.nodes.isHeld)) }

        switch fault {
        case .failure where recipe.isScheduled:
            // A schedule reports the failure as an event, and goes on.
            while let event = await events.next(), event.kind != .runFailed {}
            example.cancel()
            _ = await example.result
        case .failure:
            await #expect(throws: Trial.StepFailed.self) { try await example.value }
        case .cancellation:
            example.cancel()
            await #expect(throws: CancellationError.self) { try await example.value }
        case .shutdown:
            trial.shutdownSignal.send()
            await redlock.shutdown()
            do { try await example.value } catch RedlockError.shutDown {}
        }
        #expect(recipe.names.contains(where: trial.nodes.isHeld) == recipe.hasMinimumHold)
        await redlock.shutdown()
    }

    @Test("The service that logs events does not return before its own shutdown")
    func eventLog() async throws {
        let trial = Trial(.shutdown)
        let redlock = try Redlock(nodes: trial.nodes)
        let service = Task { try await Trial.$current.withValue(trial) { try await LockLog(redlock: redlock).run() } }
        await redlock.shutdown()
        // Only a service that waits for its shutdown can be interrupted.
        service.cancel()
        await #expect(throws: CancellationError.self) { try await service.value }
    }
}

@main
enum Main {
    static func main() async { await Testing.__swiftPMEntryPoint() as Never }
}
