import Redlock
import RedlockCommandSupport
import RedlockPlatform
import RedlockTesting

/// A use of the library with default settings, of a given size. It runs in a process of its own: see ``Feature``.
enum Workload: String, CaseIterable, Sendable {
    // So many locks, jobs or terms, of 64 callers.
    case exclusive, fenced, readers, permits, once, leaders
    case announcingLeaders = "announcing-leaders"
    case acquireAndRelease = "acquire-and-release"
    case severalNames = "several-names"
    case minimumHold = "minimum-hold"
    /// Exclusive locks, while a task reads the events as a log at the level `info` does.
    case events
    case inMemory = "in-memory"
    // So many leases, each of which is renewed three times.
    case held
    case heldReaders = "held-readers"
    case heldSeveralNames = "held-several-names"
    // So many names, for up to 5 s. The process leads or stands by for each, or follows its schedule.
    case candidates, schedules
    // So many clients, for up to 5 s. They follow, or stand by for, a leader whose term changes every second.
    case followers, standbys
    /// So many followers in one client, of the same leader.
    case followingTasks = "following-tasks"
    // So many requests for one name.
    case oneAfterAnother = "one-after-another"
    case waitingTasks = "waiting-tasks"
    case waitingForSeveralNames = "waiting-for-several-names"
    // So many minutes of a manual clock.
    case clockAlone = "clock-alone"
    case clockUnderLock = "clock-under-lock"
    case clockUnderSchedule = "clock-under-schedule"

    static let subcommand = Subcommand(
        "workload", operands: "NAME SIZE", summary: "uses the library on REDLOCK_NODES, for `features`",
        run: { arguments in
            let words = try arguments.words(atMost: 2)
            guard words.count == 2, let workload = Workload(rawValue: words[0]), let size = Int(words[1]), size > 0
            else { throw UsageError("give a size after one of: \(allCases.map(\.rawValue).joined(separator: ", "))") }
            guard
                case .failure(let error) = await Task.detached(operation: { try await workload.run(size: size) }).result
            else { return 0 }
            Console.complain("redlock-bench: \(error)")
            return 69
        })

    private static let callers = 64
    private static let wait = Duration.seconds(60)
    private static let seed = 1
    private static let url = "http://10.0.0.7:8080"

    func run(size: Int) async throws {
        srand48(Self.seed)
        let names = (0..<size).map { "order:\(String(lrand48(), radix: 36)):\($0)" }
        let clock = ManualClock()
        let redlock =
            switch self {
            case .inMemory: try Redlock(nodes: InMemoryNodes(1))
            case .clockAlone, .clockUnderLock, .clockUnderSchedule: try Redlock(nodes: InMemoryNodes(5, clock: clock))
            default: try Redlock.fromEnvironment()
            }
        if self == .events {
            Task { for await event in redlock.events() where event.severity >= .info { _ = event.description } }
        }
        try await withRedlock(redlock) { redlock in
            switch self {
            case .clockAlone, .clockUnderLock, .clockUnderSchedule:
                try await advance(clock, by: .seconds(60 * size), beside: redlock)
            case .followers, .standbys, .followingTasks: try await watch(leaderOn: redlock, size: size)
            case .oneAfterAnother: try await use(names, of: redlock, callers: 1)
            case .candidates, .schedules:
                let time = min(.milliseconds(100 * size), Duration.seconds(5))
                try await redlock.withWaitsEnding(
                    when: { try await Task.sleep(for: time) }, { try await use(names, of: redlock, callers: size) })
            case .held, .heldReaders, .heldSeveralNames, .waitingTasks, .waitingForSeveralNames:
                try await use(names, of: redlock, callers: size)
            default: try await use(names, of: redlock, callers: Self.callers)
            }
        }
    }

    private func use(_ names: [String], of redlock: Redlock, callers: Int) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for first in 0..<callers {
                group.addTask {
                    for index in stride(from: first, to: names.count, by: callers) {
                        try await use(names[index], of: redlock)
                    }
                }
            }
        }
    }

    private func use(_ name: String, of redlock: Redlock) async throws {
        let wait = Self.wait
        let ttl = Duration.seconds(3)
        let work: (Lease) async throws -> Void = { _ in try await Task.sleep(for: ttl + .milliseconds(500)) }
        switch self {
        case .acquireAndRelease: try await redlock.acquire(name, waitingUpTo: wait).release()
        case .fenced: try await redlock.withLock(name, .fenced, waitingUpTo: wait) { _ in }
        case .readers: try await redlock.withLock("catalog", .shared, waitingUpTo: wait) { _ in }
        case .permits: try await redlock.withLock("pool", .permit(of: Self.callers), waitingUpTo: wait) { _ in }
        case .severalNames: try await redlock.withLock([name, "stock:" + name], waitingUpTo: wait) { _ in }
        case .minimumHold:
            try await redlock.withLock(name, .exclusive(holdingAtLeast: .seconds(600)), waitingUpTo: wait) { _ in }
        case .once: _ = try await redlock.once(name, run: "first", waitingUpTo: wait) { _ in }
        case .leaders, .announcingLeaders:
            let value = self == .leaders ? nil : Self.url
            do {
                try await redlock.lead(name, announcing: value) { _ in throw CancellationError() }
            } catch is CancellationError {}
        case .candidates: try await redlock.lead(name) { _ in try await Task.sleep(for: wait) }
        case .schedules: try await redlock.runOnSchedule(name, .every(.seconds(3_600))) { _ in }
        case .held: try await redlock.withLock(name, ttl: ttl, waitingUpTo: wait) { try await work($0) }
        case .heldReaders: try await redlock.withLock(name, .shared, ttl: ttl, waitingUpTo: wait) { try await work($0) }
        case .heldSeveralNames:
            try await redlock.withLock([name, "stock:" + name], ttl: ttl, waitingUpTo: wait) { try await work($0) }
        case .oneAfterAnother, .waitingTasks: try await redlock.withLock("shop", waitingUpTo: wait) { _ in }
        case .waitingForSeveralNames: try await redlock.withLock(["shop", name], waitingUpTo: wait) { _ in }
        default: try await redlock.withLock(name, waitingUpTo: wait) { _ in }
        }
    }

    private func watch(leaderOn leader: Redlock, size: Int) async throws {
        let clients = try (0..<size).map { _ in self == .followingTasks ? leader : try Redlock.fromEnvironment() }
        let lead: @Sendable (Redlock) async throws -> Void = { client in
            try await client.lead("scheduler", announcing: Self.url, pause: .zero) { _ in
                try await Task.sleep(for: .seconds(1))
            }
        }
        try await leader.withWaitsEnding(when: { try await Task.sleep(for: .milliseconds(min(50 * size, 5_000))) }) {
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await lead(leader) }
                for client in clients {
                    group.addTask {
                        guard self != .standbys else { return try await lead(client) }
                        for await _ in try client.leaders(of: "scheduler") {}
                    }
                }
            }
        }
        await withDiscardingTaskGroup { group in
            for client in clients { group.addTask { await client.shutdown() } }
        }
    }

    private func advance(_ clock: ManualClock, by time: Duration, beside redlock: Redlock) async throws {
        switch self {
        case .clockUnderLock:
            try await redlock.withLock("job", waitingUpTo: .zero) { _ in await clock.advance(by: time) }
        case .clockUnderSchedule:
            let (runs, started) = AsyncStream<Void>.makeStream()
            let job = Task { try await redlock.runOnSchedule("job", .every(.seconds(600))) { _ in started.yield() } }
            for await _ in runs { break }
            await clock.advance(by: time)
            job.cancel()
        default: await clock.advance(by: time)
        }
    }
}
