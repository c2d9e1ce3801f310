import Redlock
import RedlockAdmin
import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

/// The clock begins at 22:30, and the job is due every five minutes from 22:31 on.
@Suite("A job on a schedule", .timeLimit(.minutes(5)), .throttled(.tasks))
struct ScheduledJobTests {
    private struct Broken: Error {}

    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let events = Locked<[Redlock.Event]>([])

    init() { nodes = InMemoryNodes(3, clock: clock) }

    private func start(_ policy: JobPolicy = JobPolicy(), _ body: @escaping JobInstance.Body = { _ in }) throws
        -> JobInstance
    {
        try JobInstance(
            on: nodes, schedule: .cron("1/5 * * * *", timeZone: "UTC"), policy: policy, events: events, body: body)
    }

    /// Lets time pass, and returns what has ended since the last call: `Failed 31` is a failure of the run of 22:31.
    @discardableResult
    private func after(seconds: Int) async -> [String] {
        await clock.advance(by: .seconds(seconds))
        return events.withLock { exchange(&$0, with: []) }.filter { ![.runStarted, .runDelayed].contains($0.kind) }.map
        {
            "\($0.kind.rawValue.dropFirst(3)) \($0.run?.suffix(3).dropLast() ?? "")"
        }
    }

    @Test("a scheduled job runs once per due time, and not for due times before its first deploy")
    func eachRun() async throws {
        let instances = try (0..<3).map { _ in try start() }
        #expect(await after(seconds: 59) == [])
        #expect(await after(seconds: 601) == ["Succeeded 31", "Succeeded 36", "Succeeded 41"])
        for instance in instances {
            await instance.stop()
            #expect(await #expect(throws: RedlockError.self) { try await instance.task.value }?.code == .shutDown)
        }
    }

    @Test(
        "a process that is over an hour from the clocks of a quorum runs no job, until they agree",
        arguments: [(-7_200, "2 h 0 min ahead of"), (3_900, "1 h 5 min behind")])
    func wrongClock(seconds: Int, words: String) async throws {
        nodes[0].setClock(ahead: .seconds(seconds))
        let instance = try start()
        #expect(await after(seconds: 61) == ["Succeeded 31"])
        nodes[1].setClock(ahead: .seconds(seconds))
        await clock.advance(by: .seconds(400))
        #expect(events.withLock { !$0.isEmpty && $0.allSatisfy { $0.reason?.contains(words) == true } })
        await after(seconds: 0)
        nodes[1].setClock(ahead: .seconds(-seconds))
        #expect(await after(seconds: 100).last == "Succeeded 36")
        await instance.stop()
    }

    @Test("a failing run gets three attempts across all instances, with backoff, and the schedule continues")
    func failures() async throws {
        let delays = Locked<[Duration]>([])
        let instances = try (0..<3).map { _ in
            try start(JobPolicy(attempts: 3, retryDelay: .seconds(5))) { run in
                delays.withLock {
                    $0.append(
                        .microseconds(clock.time.wallMicroseconds)
                            - .milliseconds(run.dueTime?.millisecondsSince1970 ?? 0))
                }
                if run.name.hasSuffix("31Z") { throw Broken() }
            }
        }
        #expect(await after(seconds: 360) == ["Failed 31", "Failed 31", "Failed 31", "Succeeded 36"])
        #expect(delays.withLock { $0 } == [0, 5, 15, 0].map(Duration.seconds))
        #expect(try await instances[0].redlock.jobStatus(of: "job")?.lastFailure?.failure?.hasSuffix(".Broken") == true)
    }

    @Test("a job is cancelled at its time limit, and the client's other leases stay valid")
    func timeLimit() async throws {
        let instance = try start(JobPolicy(attempts: 1, timeLimit: .seconds(20))) {
            try await $0.work(for: .seconds(100))
        }
        let other = try await instance.redlock.acquire("other", waitingUpTo: .zero)
        #expect(await after(seconds: 79) == [])
        #expect(await after(seconds: 1) == ["Failed 31"])
        #expect(await after(seconds: 60) == [] && other.isValid)
        #expect(try await instance.redlock.jobStatus(of: "job")?.lastFailure?.failure?.hasPrefix("time limit") == true)
    }

    @Test("a job keeps its lock beyond the time limit until its body has stopped")
    func slowStop() async throws {
        let redlock = try Redlock(nodes: nodes)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.once(
                "job", run: "1", waitingUpTo: .zero, policy: JobPolicy(timeLimit: .seconds(5))
            ) { _ in
                await clock.advance(by: .seconds(100))
                #expect(Task.isCancelled && nodes.isHeld("job"))
            }
        }
        #expect(error?.code == .timeLimitExceeded)
    }

    @Test("after a schedule change, a job catches up on the new schedule and reports no run of the old")
    func newSchedule() async throws {
        let first = try JobInstance(on: nodes, schedule: .cron("@daily", timeZone: "UTC"), events: events) { _ in }
        await after(seconds: 1)
        await first.stop()
        let second = try start()
        #expect(await after(seconds: 1) == [])
        await second.stop()
        await after(seconds: 100)
        let third = try start()
        #expect(await after(seconds: 1) == ["Succeeded 31"])
        #expect(try Schedule.every(.seconds(60)).dueRun(on: third.redlock).name == "2023-11-14T22:31Z")
    }

    @Test("a job does only the latest of the runs that became due during a slow run")
    func slowRun() async throws {
        let instances = try (0..<2).map { _ in
            try start { if $0.name.hasSuffix("31Z") { try await $0.work(for: .seconds(610)) } }
        }
        #expect(await after(seconds: 700) == ["Succeeded 31", "Skipped 36", "Succeeded 41"])
        withExtendedLifetime(instances) {}
    }

    @Test("a new instance takes over a run that a deploy interrupted, without using up an attempt")
    func deploys() async throws {
        var instance = try start { try await $0.work(for: .seconds(30)) }
        await after(seconds: 61)
        for _ in 0..<4 {
            await instance.stop()
            instance = try start { try await $0.work(for: .seconds(30)) }
            #expect(await after(seconds: 1) == ["Interrupted 31"])
        }
        #expect(await after(seconds: 29) == ["Succeeded 31"])
        await instance.stop()
    }

    @Test("a run is taken over within the TTL after a crash, which counts as a failed attempt", arguments: [1, 2])
    func crash(attempts: Int) async throws {
        let first = try start { try await $0.work(for: .seconds(100)) }
        await after(seconds: 61)
        first.kill()
        let next = try (0..<2).map { _ in try start(JobPolicy(attempts: attempts)) }
        #expect(await after(seconds: 31) == Array(["Failed 31", "Succeeded 31"].prefix(attempts)))
        withExtendedLifetime(next) {}
    }

    @Test("a job catches up on the latest missed run only within the starting deadline", arguments: [99, 100])
    func catchUp(deadline: Int) async throws {
        let first = try start()
        await after(seconds: 1)
        await first.stop()
        await after(seconds: 459)
        let next = try (0..<2).map { _ in try start(JobPolicy(startingDeadline: .seconds(deadline))) }
        #expect(await after(seconds: 1) == ["Skipped 31"] + (deadline == 100 ? ["Succeeded 36"] : []))
        #expect(await after(seconds: 200) == ["Succeeded 41"])
        withExtendedLifetime(next) {}
    }

    @Test("an interrupted run that no instance takes over in time is reported as skipped")
    func neverTakenOver() async throws {
        let first = try start { try await $0.work(for: .seconds(30)) }
        await after(seconds: 61)
        await first.stop()
        await after(seconds: 300)
        let next = try start()
        #expect(await after(seconds: 1) == ["Skipped 31", "Succeeded 36"])
        await next.stop()
    }

    @Test("a hung node delays a scheduled job by at most a second")
    func hungNode() async throws {
        let instance = try start()
        await after(seconds: 59)
        nodes[0].hang()
        #expect(await after(seconds: 2) == ["Succeeded 31"])
        withExtendedLifetime(instance) {}
    }

    @Test("a job retries storing its success for at least one TTL, and reports if that fails", arguments: [29, 31])
    func notRecorded(outage: Int) async throws {
        let instance = try start { _ in for node in nodes.prefix(2) { node.refuse(with: "BUSY") } }
        await clock.advance(by: .seconds(60 + outage))
        for node in nodes { node.accept() }
        await clock.advance(by: .seconds(1))
        let event = events.withLock { $0.last }
        #expect(event?.kind == .runSucceeded)
        #expect(event?.code == (outage < 30 ? nil : .notRecorded))
        await instance.stop()
    }

    @Test(
        "a job policy with a value out of range is refused",
        arguments: [
            JobPolicy(attempts: 0), JobPolicy(retryDelay: .zero), JobPolicy(timeLimit: .zero),
            JobPolicy(startingDeadline: .seconds(Int.max)),
        ])
    func invalid(policy: JobPolicy) async throws {
        #expect(
            await #expect(throws: RedlockError.self) { try await start(policy).task.value }?.code == .invalidArgument)
    }

    @Test("the scheduled runs of a job get fencing tokens that rise")
    func fencedRuns() async throws {
        let nodes = InMemoryNodes(1, clock: ManualClock())
        try await Redlock.withClient(nodes: nodes) { redlock in
            var tokens: [Int64] = []
            for name in ["1", "2", "2", "3"] {
                try await redlock.once("job", .fenced, run: name, waitingUpTo: .zero) {
                    tokens.append($0.fencingToken)
                }
            }
            #expect(tokens.count == 3 && tokens[0] < tokens[1] && tokens[1] < tokens[2])
        }
    }

    @Test("an instance that gets the lock late does the latest run, and reports the one that it missed")
    func superseded() async throws {
        let instance = try start()
        #expect(await after(seconds: 61) == ["Succeeded 31"])
        nodes.holdAsAnotherClient("job", for: .seconds(630))
        await clock.advance(by: .seconds(640))
        let skipped = events.withLock { $0.first { $0.kind == .runSkipped } }
        #expect(skipped?.resource == "job" && skipped?.reason != nil)
        #expect(await after(seconds: 0) == ["Skipped 36", "Succeeded 41"])
        await instance.stop()
    }
}
