import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

/// Code of a package that depends on this one. Two targets compile this file: with NonisolatedNonsendingByDefault, and
/// without it.
@Suite("Bodies in a consumer's package", .timeLimit(.minutes(2)), .throttled(.tasks))
struct BodyTests {
    @Test("A body that is written in an actor runs on that actor", arguments: Call.allCases)
    func inActor(_ call: Call) async throws {
        let books = Books()
        try await run(call, until: { await books.hasEntry }, { try await books.book(by: call, with: $0) })
    }

    @Test("A body that is written in a class runs on the actor that owns the object", arguments: Call.allCases)
    func inOwnedClass(_ call: Call) async throws {
        let books = Books()
        try await run(call, until: { await books.hasEntry }, { try await books.letLedgerBook(by: call, with: $0) })
    }

    @Test("A body runs on the main actor if its caller does", arguments: Call.allCases)
    @MainActor func onMainActor(_ call: Call) async throws {
        let ledger = Ledger(owner: MainActor.shared)
        try await run(
            call, until: { @MainActor in ledger.hasEntry }, { @MainActor in try await ledger.book(by: call, with: $0) })
    }

    @Test("The guide's two cures let a body call an async method of a local object that is not Sendable")
    func localObject() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: ManualClock()))
        let invoice = Invoice()
        #if hasFeature(NonisolatedNonsendingByDefault)
        try await redlock.withLock("a", waitingUpTo: .zero) { _ in await invoice.save() }
        #else
        try await redlock.withLock("a", waitingUpTo: .zero) { @concurrent _ in await invoice.save() }
        #endif
        #expect(invoice.isSaved)
        await redlock.shutdown()
    }

    /// Waits until the body has run, and then cancels the call: schedules and leaders never return by themselves.
    private func run(
        _ call: Call, until hasRun: @Sendable () async -> Bool,
        _ perform: @escaping @Sendable (Redlock) async throws -> Void
    ) async throws {
        let clock = ManualClock()
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock))
        let task = Task { try await perform(redlock) }
        try await eventually("the body has run") {
            // Any other call could time out if the clock moved.
            if [.schedule, .fencedSchedule].contains(call) { await clock.advance(by: .seconds(5)) }
            return await hasRun()
        }
        task.cancel()
        _ = await task.result
        await redlock.shutdown()
    }
}

/// Every public function that takes a body.
enum Call: CaseIterable {
    case withLock, withFencedLock, reentrant, ifAvailable, sharedIfAvailable
    case once, fencedOnce, schedule, fencedSchedule, lead
    case withWaitsEnding, lockInWaitScope, withClient, withClientInMemory, runUntil
}

private final class Invoice {
    private(set) var isSaved = false

    func save() async { isSaved = true }
}

/// State that is not `Sendable`, and traps if it is changed off its owner's executor.
private final class Ledger {
    private unowned let owner: any Actor
    private(set) var hasEntry = false

    init(owner: any Actor) { self.owner = owner }

    nonisolated(nonsending) func add() async {
        owner.preconditionIsolated()
        await Task.yield()
        owner.preconditionIsolated()
        hasEntry = true
    }

    nonisolated(nonsending) func book(by call: Call, with redlock: Redlock) async throws {
        switch call {
        case .withLock: try await redlock.withLock("a", waitingUpTo: .zero) { _ in await add() }
        case .withFencedLock: try await redlock.withLock("a", .fenced, waitingUpTo: .zero) { _ in await add() }
        case .reentrant:
            try await redlock.withLock("a", waitingUpTo: .zero) { _ in
                try await redlock.withLock("a", waitingUpTo: .zero, reentrant: true) { _ in await add() }
            }
        case .ifAvailable: try await redlock.withLockIfAvailable("a") { _ in await add() }
        case .sharedIfAvailable: try await redlock.withLockIfAvailable("a", .shared) { _ in await add() }
        case .once: try await redlock.once("a", run: "v42", waitingUpTo: .zero) { _ in await add() }
        case .fencedOnce: try await redlock.once("a", .fenced, run: "v42", waitingUpTo: .zero) { _ in await add() }
        case .schedule: try await redlock.runOnSchedule("a", .cron("* * * * *")) { _ in await add() }
        case .fencedSchedule: try await redlock.runOnSchedule("a", .cron("* * * * *"), .fenced) { _ in await add() }
        case .lead: try await redlock.lead("a") { _ in await add() }
        case .withWaitsEnding: try await redlock.withWaitsEnding(when: {}, { await add() })
        case .lockInWaitScope:
            try await redlock.withWaitsEnding(after: .seconds(60)) {
                try await redlock.withLock("a", waitingUpTo: .zero) { _ in await add() }
            }
        case .withClient: try await Redlock.withClient(nodes: ["redis://127.0.0.1:1"]) { _ in await add() }
        case .withClientInMemory: try await Redlock.withClient(nodes: InMemoryNodes(1)) { _ in await add() }
        case .runUntil: await redlock.run { await add() }
        }
    }
}

private actor Books {
    private lazy var ledger = Ledger(owner: self)

    var hasEntry: Bool { ledger.hasEntry }

    func letLedgerBook(by call: Call, with redlock: Redlock) async throws {
        try await ledger.book(by: call, with: redlock)
    }

    func book(by call: Call, with redlock: Redlock) async throws {
        switch call {
        case .withLock: try await redlock.withLock("a", waitingUpTo: .zero) { _ in await ledger.add() }
        case .withFencedLock: try await redlock.withLock("a", .fenced, waitingUpTo: .zero) { _ in await ledger.add() }
        case .reentrant:
            try await redlock.withLock("a", waitingUpTo: .zero) { _ in
                try await redlock.withLock("a", waitingUpTo: .zero, reentrant: true) { _ in await ledger.add() }
            }
        case .ifAvailable: try await redlock.withLockIfAvailable("a") { _ in await ledger.add() }
        case .sharedIfAvailable: try await redlock.withLockIfAvailable("a", .shared) { _ in await ledger.add() }
        case .once: try await redlock.once("a", run: "v42", waitingUpTo: .zero) { _ in await ledger.add() }
        case .fencedOnce:
            try await redlock.once("a", .fenced, run: "v42", waitingUpTo: .zero) { _ in await ledger.add() }
        case .schedule: try await redlock.runOnSchedule("a", .cron("* * * * *")) { _ in await ledger.add() }
        case .fencedSchedule:
            try await redlock.runOnSchedule("a", .cron("* * * * *"), .fenced) { _ in await ledger.add() }
        case .lead: try await redlock.lead("a") { _ in await ledger.add() }
        case .withWaitsEnding: try await redlock.withWaitsEnding(when: {}, { await ledger.add() })
        case .lockInWaitScope:
            try await redlock.withWaitsEnding(after: .seconds(60)) {
                try await redlock.withLock("a", waitingUpTo: .zero) { _ in await ledger.add() }
            }
        case .withClient: try await Redlock.withClient(nodes: ["redis://127.0.0.1:1"]) { _ in await ledger.add() }
        case .withClientInMemory: try await Redlock.withClient(nodes: InMemoryNodes(1)) { _ in await ledger.add() }
        case .runUntil: await redlock.run { await ledger.add() }
        }
    }
}
