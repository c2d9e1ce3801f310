import RedlockCore
import RedlockJSON
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Schedules")
struct ScheduleTests {
    @Test("are unchanged by a round trip through JSON, and run the same", arguments: Profile.allCases)
    func roundTrip(profile: Profile) throws {
        for seed in seeds(0..<25, quick: 5) {
            let schedule = FaultSchedule(random: seed, profile: profile)
            let text = schedule.json.pretty
            let back = try FaultSchedule(json: JSON(parsing: text))
            #expect(back == schedule, "seed \(seed)")
            #expect(back.json.pretty == text)
        }
    }

    @Test("of scenarios are unchanged by a round trip through JSON")
    func scenariosRoundTrip() throws {
        for scenario in Scenario.all {
            #expect(try FaultSchedule(json: JSON(parsing: scenario.schedule.json.text)) == scenario.schedule)
        }
    }

    private static let good = """
        {"schema": "redlock-sim/schedule", "version": 1, "seed": 1, "options": {"nodes": 3, "clients": 2},
         "heal_us": 1000, "end_us": 2000, "faults": [FAULT]}
        """

    private static func text(_ fault: String = "") -> String {
        var parts = good.split(separator: "FAULT", maxSplits: 1).map { String($0) }
        parts.insert(fault, at: 1)
        return parts.joined()
    }

    @Test("a minimal schedule is enough")
    func minimal() throws {
        let schedule = try FaultSchedule(json: JSON(parsing: Self.text()))
        #expect(schedule.options.nodes == 3)
    }

    @Test(
        "an invalid schedule is refused with an error that says what is wrong",
        arguments: [
            (
                text(#"{"at_us": 1, "kind": "node-explode", "nodes": [0]}"#),
                "unknown fault \"node-explode\"; there are: node-kill, node-power-loss, "
            ),
            (text(#"{"at_us": 1, "kind": "node-kill", "nodes": [3], "for_us": 5}"#), "there is no node 3"),
            (text(#"{"at_us": 1, "kind": "client-pause", "clients": [2], "for_us": 5}"#), "there is no client 2"),
            (text(#"{"at_us": -1, "kind": "node-kill", "nodes": [0], "for_us": 5}"#), "at_us"),
            (text(#"{"at_us": 1, "kind": "node-kill", "nodes": [0], "for_us": -5}"#), "for_us"),
            (text(#"{"at_us": 1, "kind": "node-kill", "nodes": [0], "for_us": 999999999999999}"#), "for_us"),
            (text(#"{"at_us": 1, "kind": "node-kill", "nodes": [], "for_us": 5}"#), "empty"),
            (text(#"{"at_us": 1, "kind": "node-kill", "nodes": [0, 0], "for_us": 5}"#), "twice"),
            (
                text(#"{"at_us": 1, "kind": "node-kill", "nodes": [0], "for_us": 5, "colour": 1}"#),
                "unknown key of a fault \"colour\"; there are: at_us, kind, "
            ),
            (
                text(
                    #"{"at_us": 1, "kind": "link-loss", "nodes": [0], "clients": [0], "for_us": 5, "per_mille": 2000}"#),
                "per_mille"
            ),
            (
                text(
                    #"{"at_us": 1, "kind": "node-memory", "nodes": [0], "for_us": 5, "per_mille": 1, "text": "lru"}"#),
                "unknown eviction policy \"lru\"; there are: "
            ),
            (
                text(
                    #"{"at_us": 1, "kind": "node-memory", "nodes": [0], "for_us": 5, "per_mille": 1001, "text": "noeviction"}"#
                ),
                "per_mille"
            ),
            (
                text(
                    #"{"at_us": 1, "kind": "node-handshake", "nodes": [0], "for_us": 5, "text": "rude"}"#
                ),
                "unknown defect of a handshake \"rude\"; there are: "
            ),
            (text(#"{"at_us": 1, "kind": "node-restore", "nodes": [0], "amount_us": -1}"#), "amount_us"),
            (text(#"{"at_us": 1, "kind": "client-stop", "clients": [0], "for_us": 5}"#), "amount_us"),
            (
                text().replacing("\"clients\": 2", with: "\"clients\": 2, \"bodies_per_mille\": 1001"),
                "bodies_per_mille"
            ),
            (
                text().replacing(
                    "\"clients\": 2", with: "\"clients\": 2, \"client_settings\": [{\"ttl_us\": 999999999}]"),
                "\"ttl_us\" of a client is 999999999"
            ),
            (
                text().replacing(
                    "\"clients\": 2", with: "\"clients\": 2, \"client_settings\": [{\"quarantine_us\": 1000}]"),
                "quarantine_us"
            ),
            (
                text().replacing("\"clients\": 2", with: "\"clients\": 2, \"client_settings\": [{\"colour\": 1}]"),
                "colour"
            ),
            (
                text().replacing("\"clients\": 2", with: "\"clients\": 2, \"client_settings\": [{}, {}, {}]"),
                "at most 2"
            ),
            (text().replacing("\"version\": 1", with: "\"version\": 2"), "version is 2"),
            (text().replacing("redlock-sim/schedule", with: "other"), "schema"),
            (text().replacing("\"nodes\": 3", with: "\"nodes\": 3000000"), "nodes"),
            (text().replacing("\"clients\": 2", with: "\"clients\": 0"), "clients"),
            (text().replacing("\"seed\": 1", with: "\"seed\": 1.5"), "whole"),
            (text().replacing("\"seed\": 1", with: "\"seed\": 99999999999999999999"), "64 bits"),
            (text().replacing("\"heal_us\": 1000, ", with: ""), "heal_us"),
            ("{", "ends too soon"), ("", "ends too soon"), ("[1, 2", "ends too soon"), ("nonsense", "unknown word"),
            (text() + "x", "follows"), (String(repeating: "[", count: 64), "nested"),
        ])
    func badInput(text: String, expected: String) {
        do {
            _ = try FaultSchedule(json: JSON(parsing: text))
            Issue.record("it was taken: \(text.prefix(200))")
        } catch let error as JSON.ParseError {
            #expect(error.description.contains(expected), "\(error)")
        } catch let error as ScheduleError {
            #expect(error.description.contains(expected), "\(error)")
        } catch {
            Issue.record("another error: \(error)")
        }
    }

    @Test("JSON preserves strings with any characters")
    func strings() throws {
        let nasty = "quote \" backslash \\ newline \n tab \t bell \u{7} ü 漢 🔒 </script>"
        #expect(try JSON(parsing: JSON.string(nasty).text) == .string(nasty))
    }

    @Test("shrinking keeps the failure, and removes most of the rest")
    func shrinking() throws {
        let search = MutantSearch(try #require(Mutant.named("maximum-attempts-ignored")))
        let schedule = search.schedule(try #require(search.run(budget: 20).kill).seed, isBroken: true)
        var shrinker = try #require(Shrinker(schedule, budget: 400))
        shrinker.shrink()
        let small = shrinker.schedule
        #expect(small.faults.count <= 1)
        #expect(small.options.clients <= 2)
        var simulation = Simulation(small)
        #expect(simulation.run().worst?.oracle == shrinker.oracle)
        #expect(try FaultSchedule(json: JSON(parsing: small.json.text)) == small)
    }

    @Test("a schedule can be read again after all of it is shrunk away", arguments: Profile.allCases)
    func shrunkIsReadable(profile: Profile) throws {
        for seed in 0..<4 as Range<UInt64> {
            var schedule = FaultSchedule(random: seed, profile: profile)
            schedule.mutant = "canary"
            (schedule.faults, schedule.healAt, schedule.endAt) = ([], 1_000, 1_000)
            var shrinker = try #require(Shrinker(schedule))
            shrinker.shrink()
            #expect(try FaultSchedule(json: JSON(parsing: shrinker.schedule.json.text)) == shrinker.schedule)
        }
    }

    @Test("a schedule that holds cannot be shrunk")
    func nothingToShrink() throws {
        #expect(Shrinker(try #require(Scenario.named("happy-path")).schedule) == nil)
    }

    @Test("a report is one file without external resources")
    func report() throws {
        let scenario = try #require(Scenario.named("restart-without-persistence"))
        var simulation = Simulation(scenario.schedule, tracing: true)
        let outcome = simulation.run()
        let page = RunReport(scenario.schedule, outcome: outcome, trace: simulation.trace, command: "").html
        #expect(page.contains("<h1>Two clients held the lock") && page.contains("node 1 lost the key of client 1"))
        for forbidden in ["http:", "https:", "src=", "@import", "url(http"] {
            #expect(!page.contains(forbidden), "\(forbidden)")
        }
    }

    @Test(
        "a report names the client pause that caused an outcome, and none if a node is slow",
        arguments: [
            ("gc-pause-during-acquire", true), ("extension-late", true), ("gc-pause-before-check", true),
            ("bare-majority-then-loss", false), ("split-vote", false),
        ])
    func pauses(name: String, isNamed: Bool) throws {
        let schedule = try #require(Scenario.named(name)).schedule
        var simulation = Simulation(schedule, tracing: true)
        let outcome = simulation.run()
        let page = RunReport(schedule, outcome: outcome, trace: simulation.trace, command: "").html
        #expect(page.contains("the client was paused for at least") == isNamed)
    }

    @Test("counts use the singular for one")
    func one() {
        #expect(Format.count(1, "loss", "losses") == "1 loss")
        #expect(Format.count(0, "loss", "losses") == "0 losses")
        #expect(Format.count(1_234, "grant") == "1,234 grants")
    }

    @Test("an operator corrects a bad number only if it has been the same for a TTL")
    func correction() {
        let (options, bad) = (SimulationOptions(), FaultSchedule.badCounters[0])
        var fault = Fault(.nodeBadCounter, at: 0, nodes: [0]).with(amount: bad)
        func correction(of number: Int64, also others: [Fault] = []) -> Int64? {
            fault.correction(on: 0, of: [number, 7, 7, 8, 0], among: [fault] + others, options: options)
        }
        fault.duration = options.ttl - 1
        #expect(correction(of: bad) == nil)
        fault.duration = options.ttl
        #expect(correction(of: bad) == 8 && correction(of: bad - 1) == 8)
        #expect(correction(of: Limits.fencingProposal + 2) == nil, "a client may be raising it")
        #expect(correction(of: bad, also: [Fault(.nodeBadCounter, at: 1, nodes: [0])]) == nil)
    }
}
