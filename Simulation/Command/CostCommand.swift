import RedlockCommandSupport
import RedlockSimulation

/// `cost`: checks that the protections (the quarantine and the clock watch) do not turn everyday faults into outages.
enum CostCommand {
    static let subcommand = Subcommand(
        "cost", summary: "compares everyday faults with and without the protections",
        options: [
            .init("stories", value: .text("N"), help: "number of random fault stories (200)"),
            .init("seed", value: .text("N"), help: "seed of the first story (1)"), .jobs,
        ],
        notes: """
            A story is worse with the protections if requests pause for over 5 s longer, a
            safe leader is stopped, or two clients hold the lock. At most 1 % may be worse.
            If the faults touch every quorum, the pause may last until one quarantine after
            the last fault.

            Another N/4 stories slow the nodes down, and are compared with a textbook
            client that waits 5 s. At most 2 % may stop a leader, have two holders, or miss
            a tenth of the requests that arrive during the fault.

            In a few fixed stories, healthy servers accept no new connections. None of
            these may be worse, or fail a request.
            """,
        run: { try await run($0).rawValue })

    private static func run(_ arguments: Arguments) async throws -> ExitCode {
        let first = try arguments.number("seed", 0...1_000_000_000, otherwise: 1)
        let count = try arguments.number("stories", 1...10_000, otherwise: 200)
        let jobs = try RedlockSim.jobs(arguments)
        let bearsFaults = try await compareFaults(seeds: first..<first + count, jobs: jobs)
        let bearsSlowness = try await compareSlowness(seeds: first..<first + (count + 3) / 4, jobs: jobs)
        let bearsQuotas = try compareRefusedConnections()
        return bearsFaults && bearsSlowness && bearsQuotas ? .asExpected : .liveness
    }

    private static func compareRefusedConnections() throws -> Bool {
        let runs = try FaultStory.refusedConnections.flatMap { try $0.compare() }
        let worse = runs.filter { $0.cost != nil || $0.protected.failedRequests > 0 }
        Console.say(worse.map { "\($0.cost ?? "failed requests"): \($0.command)" })
        Console.say("\(worse.count) of \(runs.count) runs without new connections are worse with the protections.")
        return worse.isEmpty
    }

    private static func compareSlowness(seeds: Range<Int>, jobs: Int) async throws -> Bool {
        let stories = try await Parallel.run(
            count: seeds.count, of: "slow stories", jobs: jobs, start: [[String]](),
            work: { number, stories in
                stories.append(try SlowStory(seed: UInt64(seeds.lowerBound + number)).costs())
                return true
            },
            add: { $0 += $1 })
        let worse = stories.count { !$0.isEmpty }
        Console.say(stories.joined().sorted())
        Console.say("\(worse) of \(stories.count) slow stories are worse than with a patient client.")
        return worse * 50 <= stories.count
    }

    private static func compareFaults(seeds: Range<Int>, jobs: Int) async throws -> Bool {
        let stories = try await Parallel.run(
            count: seeds.count, of: "stories", jobs: jobs, start: [[FaultStory.Comparison]](),
            work: { number, stories in
                stories.append(try FaultStory(seed: UInt64(seeds.lowerBound + number)).compare())
                return true
            },
            add: { $0 += $1 })
        func count(_ condition: (FaultStory.Comparison) -> Bool) -> Int {
            stories.count { $0.contains(where: condition) }
        }
        let worse = count { $0.cost != nil }
        Console.say(stories.joined().compactMap { run in run.cost.map { "\($0): \(run.command)" } }.sorted())
        Console.say(
            "\(worse) of \(stories.count) stories are worse with the protections. Stories with two holders: "
                + "\(count { !$0.protected.overlaps.isEmpty }) with the protections, \(count { !$0.unprotected.overlaps.isEmpty }) without."
        )
        return worse * 100 <= stories.count
    }
}
