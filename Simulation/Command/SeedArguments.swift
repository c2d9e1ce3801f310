import RedlockCommandSupport
import RedlockSimulation

/// The arguments that `sweep` and `search` share: the seeds, their runs, the number of threads, and the time limit.
struct SeedArguments {
    let count: Int
    let first: UInt64
    let jobs: Int
    let profile: Profile
    /// The time limit, counted from the start; nil for none.
    let timeLimit: Duration?
    let mutant: Mutant?

    /// - Parameters:
    ///   - subcommand: Its name, for the error if there are no seeds.
    ///   - limit: The largest number of seeds.
    init(_ arguments: Arguments, of subcommand: String, atMost limit: Int) throws {
        guard arguments.has("seeds") else { throw UsageError("\(subcommand) needs --seeds N") }
        count = try arguments.number("seeds", 1...limit, otherwise: 0)
        first = try RedlockSim.first(arguments)
        jobs = try RedlockSim.jobs(arguments)
        profile = RedlockSim.profile(arguments)
        timeLimit = try arguments.time("time-limit")
        mutant = try arguments.value("mutant").map(RedlockSim.mutant)
    }

    var words: String { "seeds \(first) to \(first + UInt64(count) - 1)" }

    /// The schedule of the seed with this number, drawn for the profile.
    func schedule(_ number: Int) -> Schedule { Schedule(random: first + UInt64(number), profile) }
}
