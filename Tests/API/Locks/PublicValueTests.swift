import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

/// Values that users of the library make for their own tests. No `@testable`, because users do not have it either.
@Suite("Values that a user's test can make", .throttled(.tasks))
struct PublicValueTests {
    @Test("the description of an error has its resource and its votes")
    func error() {
        let error = RedlockError(
            .heldByAnother, "another client holds it", resource: "invoice:42",
            votes: [
                NodeVote(node: "10.0.0.1:6379", kind: .heldByAnother),
                NodeVote(node: "10.0.0.2:6379", kind: .unreachable, detail: "refused"),
            ])
        #expect(
            error.code == .heldByAnother && error.resource == "invoice:42" && error.votes.count == 2)
    }

    @Test("events with the same content are equal, and the description of an event is one line")
    func event() {
        var event = Redlock.Event(kind: .lost)
        event.resource = "invoice:42"
        event.expiresIn = .milliseconds(980)
        event.reason = "the lease was not extended"
        var same = Redlock.Event(kind: .lost)
        same.resource = "invoice:42"
        same.expiresIn = .milliseconds(980)
        #expect(event != same)
        same.reason = event.reason
        #expect(event == same)
        #expect("\(event)" == "lost 'invoice:42', expires in 980 ms: the lease was not extended")
    }

    @Test("every observer gets every event, in the order of registration")
    func observers() async throws {
        let (calls, queue) = AsyncStream.makeStream(of: (observer: Int, event: Redlock.Event).self)
        var configuration = Redlock.Configuration()
        configuration.observe { queue.yield((1, $0)) }
        configuration.observe { queue.yield((2, $0)) }
        let redlock = try Redlock(nodes: ["redis://127.0.0.1:1"], configuration: configuration)
        _ = try? await redlock.acquire("resource", ttl: .seconds(1), waitingUpTo: .zero, autoRenew: false)
        await redlock.shutdown()
        queue.finish()
        var received: [[Redlock.Event]] = [[], []]
        var order: [Int] = []
        for await call in calls {
            received[call.observer - 1].append(call.event)
            order.append(call.observer)
        }
        #expect(!received[0].isEmpty)
        #expect(received[0] == received[1])
        #expect(order == received[0].flatMap { _ in [1, 2] })
    }

    @Test("codes, kinds and states print as their names")
    func printing() {
        let values: [Any] = [
            RedlockError.Code.lost, Redlock.Event.Kind.lost, NodeVote.Kind.granted, LockStatus.State.held,
            LockStatus.Kind(rawValue: "shared"),
        ]
        #expect(values.map { "\($0)" } == ["lost", "lost", "granted", "held", "shared"])
    }

    @Test("a test can call the body of a job or a leader directly")
    func bodies() async throws {
        let clock = ManualClock()
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock), configuration: .init(ttl: .seconds(60)))
        let lease = try await redlock.acquire("job", .fenced, waitingUpTo: .zero)
        #expect(lease.remaining > .seconds(30))
        let run = Redlock.JobRun(name: "v1", dueTime: clock.now, lease: lease)
        #expect(run.attempt == 1 && run.fencingToken == Redlock.Term(lease: lease).fencingToken)
        await clock.advance(by: .seconds(60))
        #expect(run.dueTime == Redlock.Timestamp(millisecondsSince1970: 1_700_001_000_000))
        #expect(clock.now.description == "2023-11-14T22:31Z")
        await lease.release()
    }

    @Test("a run of a schedule can be fenced, and is done once")
    func dueRun() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: ManualClock()))
        let run = try Redlock.Schedule.every(.seconds(60)).dueRun(on: redlock)
        #expect(try await redlock.once("job", .fenced, run: run, waitingUpTo: .zero) { $0.fencingToken > 0 } == true)
        #expect(try await redlock.once("job", run: run.name, waitingUpTo: .zero) { _ in true } == nil)
    }
}
