import Redlock
import RedlockTesting

// The code of README.md, of docs/ and of the API's documentation, so that it compiles. It is not run.
enum Snippets {
    struct TooLate: Error {}

    static func charge() async throws -> String { "paid" }
    static func write() async throws {}
    static func report() async throws {}
    static func read() async throws {}
    static func transfer() async throws {}
    static func simulate(licence: Int?) async throws {}
    static func plan(_ token: Int64) async throws {}
    static func store(_ page: Int) async throws {}

    static func overview() async throws {
        let redlock = try Redlock(nodes: ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"])

        // Waits up to 30 s for the lock. Without `waitingUpTo` it does not wait.
        let receipt = try await redlock.withLock("invoice:42", ttl: .seconds(10), waitingUpTo: .seconds(30)) { lease in
            // The lock is extended while this runs. If it is lost, this task is cancelled before the lock expires.
            try await charge()
        }

        await redlock.shutdown()
        print(receipt)
    }

    static func scope() async throws {
        try await Redlock.withClient(nodes: ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"]) { redlock in
            // Waits up to 30 s for the lock. Without `waitingUpTo` it does not wait.
            try await redlock.withLock("invoice:42", waitingUpTo: .seconds(30)) { lease in
                // The lock is extended while this runs. If it is lost, this task is cancelled before the lock expires.
                print(try await charge())
            }
        }
        try await Redlock.withClient(nodes: ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"]) { redlock in
            try await redlock.withLock("invoice:42") { _ in try await write() }
        }
    }

    final class Connection {
        func charge(_ invoice: String) throws {}
    }

    actor Billing {
        let redlock: Redlock
        let connection = Connection()  // It need not be Sendable: the body runs on this actor.

        init(redlock: Redlock) { self.redlock = redlock }

        func charge(_ invoice: String) async throws {
            do {
                try await redlock.withLock(invoice) { _ in try connection.charge(invoice) }
            } catch let error as RedlockError where error.code == .heldByAnother {
                print(error)  // One line: what happened to which lock, and what each node answered.
            }
        }
    }

    final class Ledger {
        var entries: [String] = []

        nonisolated(nonsending) func add(_ entry: String) async throws { entries.append(entry) }
    }

    actor Bookkeeper {
        let ledger = Ledger()

        func book(_ entry: String, with redlock: Redlock) async throws {
            try await redlock.withLock("ledger") { _ in try await ledger.add(entry) }
        }
    }

    struct InvoiceID: ResourceConvertible {
        let number: Int
        var lockResource: Resource { "invoice:\(number)" }
    }

    static func withdrawal(_ redlock: Redlock) async throws {
        let candidacy = Candidacy()
        async let leading: Void = redlock.lead("scheduler", candidacy: candidacy) { term in
            while !candidacy.isWithdrawn, !Task.isCancelled { try await plan(term.fencingToken) }
        }
        // At the shutdown:
        candidacy.withdraw()
        try await leading
    }

    static func look(_ redlock: Redlock) async throws {
        print(try await redlock.status(of: "invoice:42"))
        // 'invoice:42' is held by web-3 pid=4711 … (token 9f86d081884c) for another 7.2 s, on 5 of 5 nodes
    }

    static func first() async {
        let nodes = ["redis://127.0.0.1:7101", "redis://127.0.0.1:7102", "redis://127.0.0.1:7103"]
        do {
            try await Redlock.withClient(nodes: nodes) { redlock in
                try await redlock.withLock("first", ttl: .seconds(5), waitingUpTo: .seconds(90)) { lease in
                    for second in 1...60 {
                        print(second, lease.remaining)
                        try await Task.sleep(for: .seconds(1))
                    }
                }
            }
        } catch {
            print(error)  // An invalid URL, held for too long, lost, or no quorum; with what each node answered.
        }
    }

    static func oneServer() async throws {
        var configuration = Redlock.Configuration()
        configuration.keyPrefix = "lock:"  // Keeps the locks apart from the other keys of the server.
        let redlock = try Redlock(nodes: ["redis://:password@10.0.0.1"], configuration: configuration)
        try await redlock.withLock("invoice:42", waitingUpTo: .seconds(30)) { _ in try await write() }
    }

    static func byHand(_ redlock: Redlock) async throws {
        let lease = try await redlock.acquire("report", ttl: .seconds(15), waitingUpTo: .seconds(5))
        print(lease.remaining, lease.isValid)
        try await lease.extend()
        await lease.release()
    }

    static func errors(_ redlock: Redlock) async throws {
        do {
            try await redlock.withLock("invoice:42", ttl: .seconds(10)) { _ in try await write() }
        } catch let error as RedlockError where error.code == .heldByAnother {
            print("somebody else is working on it")
        } catch let error as RedlockError {
            print(error)  // One line: the code, the resource, what happened, and what each node answered.
            for vote in error.votes { print(vote.node, vote.kind.rawValue, vote.detail) }
        }
    }

    static func nodeList(_ environment: [String: String]) async throws {
        let nodes = try Redlock.nodes(inList: environment["REDLOCK_NODES"] ?? "", named: "REDLOCK_NODES")
        let redlock = try Redlock(nodes: nodes)
        await redlock.shutdown()
    }

    static func fencingTokens() async throws {
        var fencing = Redlock.Configuration()
        fencing.fencing = true
        let fenced = try Redlock(nodes: ["redis://10.0.0.1"], configuration: fencing)
        try await fenced.withLock("invoice:42", ttl: .seconds(10)) { lease in
            // UPDATE … SET fence = 1700000000000000 WHERE id = 42 AND fence < 1700000000000000
            print(lease.fencingToken!)
        }
    }

    static func events() throws -> Redlock {
        var configuration = Redlock.Configuration()
        let (events, queue) = AsyncStream.makeStream(of: Redlock.Event.self, bufferingPolicy: .bufferingNewest(1_000))
        configuration.observe { event in
            if event.kind == .lost || event.kind == .nodeDisconnected { queue.yield(event) }
        }
        Task { for await event in events { print(event) } }
        let observed = try Redlock(nodes: ["redis://10.0.0.1"], configuration: configuration)
        return observed
    }

    static func onceForASlot(_ redlock: Redlock) async throws {
        // Twenty machines start this at three o'clock.
        let slot = try Slot.due(every: .seconds(86_400), offset: .seconds(3 * 3_600))
        try await redlock.once("nightly", slot: slot, ttl: .seconds(15), waitingUpTo: .seconds(3_600)) { lease in
            try await report()
        }
    }

    static func nodeChange(_ redlock: Redlock, old: [String], new: [String]) async throws -> Redlock {
        let both = try await redlock.replacingNodes(with: new, keeping: old)
        // … when every process has done that:
        let next = try await both.replacingNodes(with: new)
        return next
    }

    static func together(_ redlock: Redlock, payer: Int, payee: Int) async throws {
        try await redlock.withLock(["account:\(payer)", "account:\(payee)"], ttl: .seconds(10)) { _ in
            try await transfer()
        }
    }

    static func sharing(_ redlock: Redlock) async throws {
        try await redlock.withLock("catalogue", .shared, ttl: .seconds(10), waitingUpTo: .seconds(30)) { _ in
            try await read()
        }
        try await redlock.withPermit("licences", of: 10, ttl: .seconds(10), waitingUpTo: .seconds(60)) { lease in
            try await simulate(licence: lease.permit)
        }
    }

    static func kinds(_ redlock: Redlock) async throws {
        let reader = try await redlock.acquire("catalogue", .shared, ttl: .seconds(10))
        let licence = try await redlock.tryLock("licences", .permit(of: 10), ttl: .seconds(10))
        await reader.release()
        await licence?.release()
    }

    static func atLeast(_ redlock: Redlock) async throws {
        try await redlock.withLock("report", .exclusive(holdingAtLeast: .seconds(840)), ttl: .seconds(10)) { _ in
            try await report()
        }
    }

    static func onItsThread(_ redlock: Redlock) async throws {
        try await withTaskExecutorPreference(redlock.taskExecutor) {
            let lease = try await redlock.acquire("invoice:42", ttl: .seconds(10), waitingUpTo: .seconds(30))
            await lease.release()
        }
    }

    static func asking(_ lease: Lease) async throws {
        guard lease.remaining > .seconds(2) else { throw TooLate() }
        try await write()
    }

    static func heedingCancellation(_ pages: [Int]) async throws {
        for page in pages {
            try Task.checkCancellation()
            try await store(page)
        }
    }

    static func times(_ nodes: [String]) async throws {
        var configuration = Redlock.Configuration()
        configuration.nodeTimeout = .milliseconds(750)  // nodes on three continents, 150 ms apart
        configuration.lossMargin = .seconds(3)
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        try await redlock.withLock("report", ttl: .seconds(15), waitingUpTo: .seconds(60)) { _ in
            try await write()
        }
    }

    static func inMemory() async throws {
        let nodes = InMemoryNodes(5)
        let redlock = try Redlock(nodes: nodes)
        try await redlock.withLock("invoice:42", ttl: .seconds(10)) { lease in
            print(nodes.isHeld("invoice:42"))  // true
        }
        await redlock.shutdown()
    }

    static func byManualClock() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(5, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire("invoice:42", ttl: .seconds(10))
        await clock.advance(by: .seconds(9))
        print(lease.isValid)  // false: the loss was reported a tenth of the ttl ahead
    }
}
