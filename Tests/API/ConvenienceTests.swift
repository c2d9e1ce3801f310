import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockTesting
import Testing

@Suite("What a caller need not write", .timeLimit(.minutes(1)))
struct ConvenienceTests {
    private let nodes = InMemoryNodes(1, clock: ManualClock())

    @Test("withClient shuts down if its body throws")
    func scope() async throws {
        struct Broken: Error {}
        var kept: Redlock?
        await #expect(throws: Broken.self) {
            try await Redlock.withClient(nodes: nodes) { redlock in
                kept = redlock
                throw Broken()
            }
        }
        let redlock = try #require(kept)
        let error = await #expect(throws: RedlockError.self) { try await redlock.withLock("r") { _ in } }
        #expect(error?.code == .shutDown)
    }

    @Test("a String, an array of them and a type of the caller name a lock")
    func names() async throws {
        struct Invoice: ResourceConvertible {
            var lockResource: Resource { "invoice:42" }
        }
        let (name, names) = ("a", ["c", "b"])
        try await Redlock.withClient(nodes: nodes) { redlock in
            let state = try await redlock.withLock(name) { _ in try await redlock.status(of: name).state }
            #expect(state == .held)
            let several = try await redlock.withLock(names) { $0.resource.all }
            #expect(several == ["b", "c"])
            let own = try await redlock.withLock(Invoice()) { $0.resource }
            #expect(own == "invoice:42")
        }
    }

    @Test("the TTL of every lock is 30 s")
    func defaultTTL() async throws {
        try await Redlock.withClient(nodes: nodes) { redlock in
            var times: [Duration?] = []
            func note(_ lease: Lease) { times.append(nodes.keys(of: lease.resource)[0]?.remaining) }
            try await redlock.withLock("a") { note($0) }
            try await redlock.withLockIfAvailable("b") { note($0) }
            try await redlock.withLock("c", .permit(of: 2)) { note($0) }
            try await redlock.once("d", run: ScheduledRun("1")) { note($0.lease) }
            await #expect(throws: CancellationError.self) {
                try await redlock.lead("e") { term in
                    note(term.lease)
                    throw CancellationError()
                }
            }
            for lease in [try await redlock.acquire("f"), try #require(await redlock.tryLock("g"))] {
                note(lease)
                await lease.release()
            }
            #expect(times == Array(repeating: .seconds(30), count: 7))
        }
    }

    @Test("an event about an error has its code")
    func codes() async throws {
        let events = Locked<[String]>([])
        var configuration = Redlock.Configuration()
        configuration.observe { event in
            if let code = event.code { events.withLock { $0.append("\(event.kind.rawValue) \(code.rawValue)") } }
        }
        try await Redlock.withClient(nodes: nodes, configuration: configuration) { redlock in
            nodes.occupy("taken", for: .seconds(60))
            _ = try await redlock.tryLock("taken", ttl: .seconds(10), autoRenew: false)
            let lease = try await redlock.acquire("r", ttl: .seconds(10), autoRenew: false)
            nodes[0].refuse(with: "MISCONF")
            _ = try? await lease.extend()
            _ = try? await redlock.tryLock("other", ttl: .seconds(10), autoRenew: false)
            nodes[0].accept()
            nodes.takeAway("r")
            _ = try? await lease.extend()
            await lease.release()
        }
        let expected = ["refused heldByAnother", "renewalFailed notExtended", "refused unavailable", "lost lost"]
        #expect(Set(events.withLock { $0 }).isSuperset(of: expected))
    }

    @Test("codes, kinds and states print as their names")
    func printing() {
        let values: [Any] = [
            RedlockError.Code.lost, Redlock.Event.Kind.lost, NodeVote.Kind.granted, LockStatus.State.held,
            LockStatus.Kind(rawValue: "shared"),
        ]
        #expect(values.map { "\($0)" } == ["lost", "lost", "granted", "held", "shared"])
    }

    @Test("an error can be caught by its code, and a negative wait is no wait")
    func catching() async throws {
        nodes.occupy("taken", for: .seconds(60))
        try await Redlock.withClient(nodes: nodes) { redlock in
            do {
                try await redlock.withLock("taken", waitingUpTo: .seconds(-5)) { _ in }
                Issue.record("the body ran")
            } catch RedlockError.unavailable {
                Issue.record("another code matched")
            } catch RedlockError.heldByAnother {}
        }
    }

    @Test("withLockIfAvailable passes on a refusal that its body got")
    func refusalInBody() async throws {
        nodes.occupy("taken", for: .seconds(60))
        try await Redlock.withClient(nodes: nodes) { redlock in
            let skipped = try await redlock.withLockIfAvailable("taken") { _ in 1 }
            #expect(skipped == nil)
            await #expect(throws: RedlockError.self) {
                try await redlock.withLockIfAvailable("free") { _ in try await redlock.withLock("taken") { _ in } }
            }
        }
    }

    @Test("the scheduled runs of a job get fencing tokens that rise")
    func fencedRuns() async throws {
        try await Redlock.withClient(nodes: nodes) { redlock in
            var tokens: [Int64] = []
            for name in ["1", "2", "2", "3"] {
                try await redlock.once("job", .fenced, run: ScheduledRun(name)) { tokens.append($0.lease.fencingToken) }
            }
            #expect(tokens.count == 3 && tokens[0] < tokens[1] && tokens[1] < tokens[2])
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.once("job", .shared, run: ScheduledRun("4")) { _ in }
            }
            #expect(error?.code == .invalidArgument)
        }
    }

    @Test("a variable of type String names a key of the nodes, and a lock whose status is asked for")
    func stringVariables() async throws {
        let nodes = InMemoryNodes(3, clock: ManualClock())
        let redlock = try Redlock(nodes: nodes)
        let name: String = "a"
        nodes[0].occupy(name, for: .seconds(60))
        #expect(nodes.hasKey(name) && !nodes.isHeld(name))
        nodes[0].takeAway(name)
        let token = nodes.occupy(name, for: .seconds(60))
        #expect(nodes.holder(of: name) == token && nodes.waiters(for: name) == 0)
        #expect(try await redlock.status(of: name).state == .held)
        nodes.takeAway(name)
        #expect(nodes.keys(of: name) == [nil, nil, nil])
    }
}
