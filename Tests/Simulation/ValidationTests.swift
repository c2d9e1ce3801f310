import Redlock
import RedlockCore
import RedlockJSON
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulation

/// Compares the simulator's answers with something that is not the simulator.
@Suite("The simulator's answers are true", .throttled(.servers))
struct ValidationTests {
    @Test("a job survives the outage of 20 s that the guarantee states, and none as long as its TTL")
    func outage() async throws {
        let columns = try await Simulator().experiment(
            "--nodes 1 --at '5s..10s kill node 1' --vary fault=kill,failover --vary for=20s,30s --duration 45s --seeds 10"
        )
        #expect(columns["runs_with_lost_lock"] == ["0", "10", "0", "10"])
        #expect(columns["runs_with_overlap"] == ["0", "0", "0", "0"])
    }

    @Test(
        "the simulated time without a grant is within 1 s of that on real servers",
        arguments: ["'2s restart node 1' --duration 10s", "'2s failover node 1 for 15s' --duration 24s"])
    func realServers(fault: String) async throws {
        let simulator = try Simulator()
        let description = "--nodes 1 --ttl 2s --quarantine 3s --rate 10/s --at \(fault)"
        let simulated = try await simulator.result("run \(description)").seconds("longest_without_grant")
        #expect(simulated > 3)
        // A busy machine can lengthen a real pause by any time.
        var real: [Double] = []
        while real.count < 4, !real.contains(where: { abs($0 - simulated) < 1 }) {
            real.append(try await simulator.result("live \(description)").seconds("longest_without_grant"))
        }
        #expect(real.contains { abs($0 - simulated) < 1 }, "simulated \(simulated), real \(real)")
    }

    @Test("unnamed settings are the library's defaults")
    func defaults() throws {
        let schedule = try RunDescription([("workload", "requests")]).schedule()
        let options = schedule.options
        let simulated = Redlock.Configuration(schedule, client: 0)
        #expect(String(reflecting: simulated) == String(reflecting: Redlock.Configuration()))
        #expect(.nanoseconds(options.ttl) == Redlock.Configuration().ttl)
        #expect(options.hasDefaultSettings, "profiles have the same defaults")
    }

    /// The times follow from docs/guarantees.md.
    @Test(
        "the time without a grant is the outage plus the quarantine, or the rest of a dead holder's TTL",
        arguments: [
            ("--rate 10/s --at '2s failover node 1 for 5s' --duration 50s", 41.0),
            ("--rate 10/s --at '2s failover node 1 for 5s' --duration 15s --quarantine off", 5),
            ("--rate 10/s --at '2s restart node 1' --duration 15s --quarantine 7s", 8),
            ("--work 2s --at '2s restart node 1' --duration 45s", 37),
            ("--work 2s --at '2s restart node 1' --duration 45s --quarantine 7s", 8),
            ("--workload leader --at '2s kill client 1' --duration 45s", 28),
            ("--workload leader --at '2s pause client 1' --duration 45s", 28),
            ("--workload leader --at '2s pause client 1 for 5s' --at '9s pause client 1 for 3s' --duration 15s", 5),
            ("--rate 10/s --at '2s kill client all for 6s' --duration 12s", 6),
            ("--rate 10/s --at '2s pause client all for 6s' --duration 12s", 6),
            ("--rate 10/s --at '2s kill node 1' --at '6s restart node 1' --duration 15s --quarantine 3s", 8),
            ("--workload job --rate 1/30s --work 1s --wait 0s --lock textbook --at '25s kill node 1 for 10s'", 0),
        ])
    func pause(description: String, seconds: Double) async throws {
        let measured = try await Simulator().result("run --nodes 1 \(description)").seconds("longest_without_grant")
        #expect(abs(measured - seconds) < 1)
    }

    @Test("an overlap lasts from the second grant until the first holder tries to renew")
    func overlap() async throws {
        let result = try await Simulator().result(
            "run --nodes 1 --workload job --rate 1/3s --wait 0s --clients 2 --at '1s delete node 1 lock 1' --duration 9s"
        )
        #expect(result.count("overlaps") == 1 && result.count("lost_locks") == 1)
        #expect(abs(try result.seconds("overlap") - 2) < 0.1)
    }

    @Test("a restart ends the outage of its own node only")
    func restart() async throws {
        let result = try await Simulator().result(
            "run --nodes 3 --lock textbook --rate 10/s --at '2s kill node 1,2' --at '4s restart node 3' --duration 12s")
        #expect(try result.seconds("longest_without_grant") > 9)
    }

    @Test("time with two holders counts once as held")
    func heldTime() { #expect(Measurements(leases: [0...4, 2...6, 3...5, 8...9]).heldTime == 7) }

    @Test("the runs of a cell have consecutive seeds")
    func seeds() throws {
        let experiment = try Experiment(RunDescription([("seed", "7")]), axes: [.init("nodes=1,3")], seeds: 2)
        #expect(try (0..<4).map { try experiment.description(ofRun: $0).seed() } == [7, 8, 7, 8])
    }

    @Test("a request counts from its arrival: it fails if all clients are dead, and waits for a paused one")
    func stoppedClients() async throws {
        let run = "run --nodes 1 --rate 20/s --duration 12s --at"
        let killed = try await Simulator().result("\(run) '1s kill client all for 10s'")
        #expect((160...240).contains(try #require(killed.count("failed_requests"))))
        let waiting = try await Simulator().result(
            "run --nodes 1 --clients 1 --rate 20/s --duration 12s --at '1s pause client 1 for 6s' --at '6s kill client 1 for 2s'"
        )
        #expect(try waiting.seconds("latency_p99") < 1, "a new process does not serve the requests of a dead one")
        let paused = try await Simulator().result("\(run) '1s pause client all for 10s'")
        #expect(abs(try paused.seconds("latency_p99") - 10) < 0.5)
        #expect(paused.count("failed_requests") == 0 && paused.count("requests") == killed.count("requests"))
    }

    @Test("requests arrive at their rate during an outage too, and take one round trip otherwise")
    func openLoop() async throws {
        let result = try await Simulator().result(
            "run --nodes 1 --rate 40/s --latency 20ms --at '5s power-off node 1' --duration 25s")
        #expect((720...880).contains(try #require(result.count("failed_requests"))))
        #expect(abs(try result.seconds("latency_p50") - 0.020) < 0.005)
    }
}
