import JSONText
import TestSupport
import Testing

@testable import RedlockSimulation

@Suite("The search for a violation")
struct SearchTests {
    private static func run(_ schedule: Schedule) -> Search.Kept? {
        var world = World(schedule, measuringSlack: true)
        return Distance(world.run()).map { Search.Kept(schedule, $0) }
    }

    /// Slow in a debug build: a world for each seed and profile.
    @Test("variants can be written as JSON and stay within their profile", arguments: Profile.allCases)
    func variants(profile: Profile) throws {
        var random = Randomness(seed: 1, .test)
        for seed in seeds(0..<20, quick: 1) {
            var schedule = Schedule(random: seed, profile)
            for _ in 0..<50 { schedule = schedule.varied(profile, &random) }
            #expect(try Schedule(json: JSON(parsing: schedule.json.text)) == schedule, "seed \(seed)")
            var world = World(schedule)
            #expect(world.run().verdict != .violated, "seed \(seed)")
            guard profile == .tolerated else { continue }
            // Neither of these is about a lock: a late write, and fencing numbers that a node forgot after its locks
            // had expired.
            let others = world.outcome.breaches.filter { $0.assumption != .promptWrites && $0.assumption != .numbers }
            #expect(others.isEmpty, "seed \(seed)")
        }
    }

    @Test("a variant leaves every client time for a round trip, and every operator time to wait")
    func variantsFit() {
        var random = Randomness(seed: 1, .test)
        for seed: UInt64 in 0..<50 {
            var schedule = Schedule(random: seed, .tolerated)
            for _ in 0..<50 {
                schedule = schedule.varied(.tolerated, &random)
                let options = schedule.options
                #expect(
                    options.clientSettings.allSatisfy { $0.nodeTimeout ?? options.nodeTimeout >= 8 * options.delay })
                #expect(schedule.faults.allSatisfy { $0.kind != .nodeBadNumber || $0.duration >= options.ttl })
            }
        }
    }

    @Test("the search gets closer to a violation, and is deterministic", .slow("it runs 24 worlds"))
    func descent() throws {
        func search() -> (Search, before: Distance?) {
            var search = Search(seed: 5, .tolerated)
            search.begin(with: (0..<4).compactMap { Self.run(Schedule(random: $0, .tolerated)) })
            let before = search.nearest
            for _ in 0..<2 {
                let current = search
                search.advance(
                    with: (0..<4).compactMap { number in Self.run(current.variant(number)).map { (number, $0) } })
            }
            return (search, before)
        }
        let (one, before) = search()
        let (other, _) = search()
        #expect(one.kept.map(\.schedule) == other.kept.map(\.schedule))
        #expect(try #require(one.nearest) <= #require(before))
    }

    /// Slow in a debug build: two worlds for each seed.
    @Test("measuring the slack does not change the run")
    func slackIsSilent() {
        for seed in seeds(0..<8, quick: 2) {
            var plain = World(Schedule(random: seed, .tolerated))
            var measuring = World(Schedule(random: seed, .tolerated), measuringSlack: true)
            #expect(plain.run().hash == measuring.run().hash)
        }
    }
}
