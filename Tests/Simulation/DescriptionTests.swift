import RedlockHost
import RedlockJSON
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The description of a run", .throttled(.servers))
struct DescriptionTests {
    @Test(
        "the result says what happened, and whether that is within the guarantee",
        arguments: [
            (
                "--ttl 10s --at '3s kill node 2 for 5s' --at '4s skew node 3 by +20s'", "No second holder",
                "Within the", 0
            ),
            (
                "--nodes 1 --at '10s failover node 1 for 30s'", "A job lost the lock; no lock was granted for 4",
                "Within the", 0
            ),
            ("--nodes 1 --fencing off --at '10s restart node 1'", "the job survived", "Within the", 0),
            ("--nodes 1 --at '10s kill client 1'", "A job lost the lock", "Within the", 0),
            ("--nodes 1 --at '10s pause client 1 for 40s'", "1 stale write", "The holder was paused", 2),
            ("--nodes 1 --at '10s pause client 1 for 40s' --fencing on", "fencing refused 1", "Within the", 0),
            ("--nodes 1 --lock textbook --at '1s kill node 1 for 1s'", "Two clients held", "Not safe", 2),
            ("--nodes 1 --lock textbook --at '1s restart node 1'", "No second holder", "Safe in", 0),
            ("--nodes 1 --lock textbook --at '1s failover node 1 for 1s'", "No second holder", "Safe in", 0),
            ("--nodes 1 --lock textbook --at '1s failover node 1 for 1s lag 2s'", "Two clients held", "Not safe", 2),
            (
                "--nodes 1 --lock textbook --persistence aof-always --at '1s restart node 1 without data'",
                "Two clients held", "Not safe", 2
            ),
            ("--nodes 1 --workload leader --ttl 2m --at '1s kill client 1'", "granted for 119 s.", "Within the", 0),
            ("--nodes 1 --at '1s kill client 1' --duration 9s", "for 8 s, until the run ended", "Within the", 0),
            ("--nodes 1 --latency 300ms --at '9s kill client 1' --seed 2", "A job lost the lock", "Within the", 0),
            (
                "--nodes 1 --workload job --rate 1/6s --work 1s --at '2s kill client 2' --duration 1m", "10 granted",
                "Within the", 0
            ),
            (
                "--nodes 1 --clients 1 --workload job --rate 1/6s --work 7s..9s --wait 1ms --duration 1m",
                "5 requests timed out", "Within the", 0
            ),
            (
                "--nodes 1 --clients 1 --at '1s kill client 1' --at '2s kill client 1 for 1s'", "1 granted",
                "Within the", 0
            ),
            (
                "--nodes 1 --lock textbook --renew off --at '0s drift node 1 by 50%' --at '1s drift node 1 by 50% for 1s'",
                "Two clients held", "Not safe", 2
            ),
            // No lock can work on this network, which is not a bug.
            ("--nodes 1 --latency 3s --duration 3m", "No lock was granted", "Within the", 0),
        ] as [(String, String, String, Int32)])
    func result(description: String, event: String, verdict: String, code: Int32) async throws {
        let outcome = try await Simulator()("run \(description)")
        #expect(outcome.status == .exited(code))
        let position = try #require(outcome.text.firstRange(of: event), "\(outcome.text)")
        #expect(outcome.text[position.upperBound...].contains(verdict), "\(outcome.text)")
    }

    @Test(
        "invalid options and faults are refused with a hint at valid ones",
        arguments: [
            ("run --lock textbook --quarantine auto", "use --lock swift-redlock"),
            ("run --quorum 4", "--quorum cannot be used: it needs --lock textbook"),
            ("run --lock textbook --quorum 6", "only 5 nodes"), ("run --client ./a.py", "--client; use `live`"),
            ("sweep --lock textbook", "--lock textbook needs a workload"),
            ("experiment --vary nodes=3,99", "--vary nodes is '99'"),
            ("experiment --at '1s kill node 1' --vary kill.for=x", "--vary kill.for, in"),
            ("run kleppmann-clock-jump --nodes 1", "with --nodes: kleppmann-clock-jump:"),
            ("run --locks 10001 --rate 1", "to 10000"),
            ("experiment --at '1s kill node 1' --vary for=1s --vary kill.for=2s", "with different names"),
            ("run --profile chaos --latency 150ms --node-timeout 10ms", "needs its own value"),
            ("run --ttl 10", "with a unit"), ("run --at '9s client 1 acquires' --duration 2s", "raise --duration"),
            ("run --lock textbook --at '1s break client 1'", "need --lock swift-redlock"),
            ("run --ttl 1s --ttl 2s", "twice"),
            ("run --lock fast", "swift-redlock or textbook"),
            ("run --at '1s kill zone 4'", "`zone` is '4'"), ("run --nodes 3 --at '1s kill node 1,4'", "`zone 1` works"),
            ("run --every '20h kill node 1 for 2s..1s' --duration 1s", "a range like"),
            ("run --at '1s kill node 0'", "from 1 to 5"),
            ("run --nodes 3 --every '20h kill node 4' --duration 1s", "from 1 to 3"),
            ("run --at '1s skew node 1 by 1s for 5s'", "only `by` or `node`"),
            ("run --at '1s skew node 1'", "`by` is missing"),
            ("run --at '1s flush client 1'", "needs a node"), ("run --at '1s burn node 1'", "use kill, restart"),
            ("run --at 'kill node 1'", "use a form like"),
            ("run --at '9s flush node 1' --duration 5s", "raise --duration"),
            ("run --at '1s loss node 1 by 0.01%'", "multiple of 0.1%"),
            ("run --store etcd --at '1s skew node 1 by 1s'", "not to etcd"),
            ("run --store etcd --persistence none", "Redis nodes only"), ("run --store etcd --ttl 1s", "at least 5s"),
            ("run --workload leader --rate 1/s", "always waits"), ("run --locks 2", "--workload requests"),
            ("run --every '1ms flush node 1'", "more than 2000 faults"),
            ("run --rate 100/s --duration 9h", "more than 1000000 requests"),
            ("run --rate 9000/s", "pending at once"), ("run --profile chaos --work 1s", "generates the workload"),
            ("sweep --profile rollout --nodes 3 --seeds 20", "--nodes"),
            ("live --at '1s switchover node 1'", "cannot be run on real servers"),
            ("live --at '1s failover node 1' --at '30s failover node 1'", "only once"),
            ("live --lock textbook", "pottery"), ("live --client true --fencing on", "the adapter configures"),
            ("experiment --vary luck=1,2", "cannot vary 'luck'"),
            ("experiment --vary nodes=3,1 --at '1s kill node 2'", "from 1 to 1"),
            ("experiment --vary nodes=1,3 --nodes 5", "--vary sets it"),
            ("experiment --vary kill.lag=1s --at '1s kill node 2'", "does not take `lag`"),
            ("experiment --at '1s kill node 1' --at '9s kill node 2' --vary kill.at=3s", "differ in `at`"),
            ("experiment --vary nodes", "1 to 50 values"),
            ("experiment --vary nodes=1 --vary ttl=1s --vary clients=1", "at most twice"),
            ("experiment --seeds 100000 --out /dev/null", "cannot create"),
        ])
    func refused(arguments: String, message: String) async throws {
        let outcome = try await Simulator()(arguments)
        #expect(outcome.status == .exited(64) && outcome.text.contains(message), "\(outcome.text)")
    }

    @Test(
        "each example of the help changes a run, and its printed command repeats it",
        arguments: FaultSyntax.everyday.map(\.example))
    func example(fault: String) async throws {
        let simulator = try Simulator()
        // A small drift costs nothing unless the TTL is short.
        let run = "run --fencing on --duration 8s" + (fault.hasPrefix("drift") ? " --ttl 1s" : "")
        let result = try await simulator.result("\(run) --at '1s..2s \(fault)' --trace with")
        try await simulator("\(run) --trace without")
        let steps = try ["with", "without"].map { name in
            try #require(simulator.folder.text(of: name)).split(separator: "\n").filter {
                !$0.contains(#""kind":"fault"#)
            }
        }
        #expect(steps[0] != steps[1])
        guard case .string(let command)? = result["command"] else { throw Unexpected("no command") }
        #expect(try await simulator.result(Simulator.printedRun(in: command)) == result)
    }

    @Test("a run file is equivalent to options, options override it, and a saved run replays identically")
    func file() async throws {
        let simulator = try Simulator()
        try simulator.folder.write(
            "# mine\nnodes 3 # few\n\nfencing\nttl 9s\n--every '2s kill node any for 1s'\n", to: "mine")
        let rest = "--ttl 5s --rate 5/s --duration 9s --every '3s pause client any for 1s'"
        let result = try await simulator.result("run mine \(rest) --save saved --html page")
        #expect(
            try await simulator.result("run --nodes 3 --fencing on --every '2s kill node any for 1s' \(rest)") == result
        )
        #expect(try await simulator.result("run saved")["hash"] == result["hash"])
    }

    @Test("a profile draws its faults for the nodes that are asked for", arguments: [3, 7])
    func profile(nodes: Int) throws {
        let schedules = try (0..<20).map {
            try RunDescription([("profile", "restarts"), ("nodes", "\(nodes)"), ("seed", "\($0)")]).schedule()
        }
        #expect(schedules.allSatisfy { $0.options.nodes == nodes })
        #expect(Set(schedules.flatMap(\.faults).flatMap(\.nodes)) == Set(0..<nodes))
    }

    @Test("a sweep counts two holders in its headline, and prints a command that shows them")
    func sweep() async throws {
        let simulator = try Simulator()
        let text = try await simulator("sweep --seeds 8 --profile restarts --nodes 1 --quarantine off").text
        #expect(text.prefixMatch(of: /[1-8] of 8 runs had two holders/) != nil, "\(text)")
        #expect(try await simulator(Simulator.printedRun(in: text)).text.contains("Two clients held"))
    }

    @Test("a script does not wait for the end of a fault that lasts forever")
    func endlessFault() throws {
        let lines = [("at", "0s kill node 5"), ("at", "0s client 1 acquires"), ("duration", "10s")]
        #expect(try RunDescription(lines).schedule().stopAt == 10 * Format.second)
    }

    @Test("a fault hits whoever holds the lock then, or nobody")
    func holder() throws {
        let text =
            "at 1s client 2 acquires\nat 3s client 2 releases\nat 5s client 3 acquires\n"
            + [2, 4, 6].map { "at \($0)s pause holder for 1ms\n" }.joined()
        #expect(try RunDescription(text: text).schedule().faults.map(\.clients) == [[1], [2]])
    }

    @Test(
        "a zone has every third node, and a fault of an empty zone does not happen",
        arguments: [(1, [[0]]), (3, [[0], [1, 2]]), (5, [[0, 3], [1, 4, 2]])])
    func zones(nodes: Int, expected: [[Int]]) throws {
        let description = try RunDescription(
            text: "nodes \(nodes)\nat 1s pause zone 1\nat 2s partition client 1 from zones 2,3")
        #expect(try description.schedule().faults.map(\.nodes) == expected)
        #expect(description.command().hasSuffix("'1s pause zone 1' --at '2s partition client 1 from zone 2,3'"))
    }

    @Test(
        "each fault draws its own length, and three and five nodes meet the same faults of zones",
        arguments: ["any", "each"])
    func randomZones(which: String) throws {
        let faults = try [3, 5].map {
            try RunDescription(text: "nodes \($0)\nduration 1m\nevery 2s kill zone \(which) for 100ms..12s").schedule()
                .faults
        }
        let lengths = faults[0].map { $0.duration / Format.millisecond }
        #expect(Set(lengths).count > 10 && lengths.allSatisfy { $0 >= 100 && $0 <= 12_000 })
        #expect(faults[0].map(\.end) == faults[1].map(\.end))
        #expect(faults[0].map(\.nodes.first) == faults[1].map(\.nodes.first))
        #expect(Set(faults[1].map(\.nodes)) == [[0, 3], [1, 4], [2]])
    }

    @Test("a well-known scenario can be varied by name, and the next experiment in its folder leaves none of its files")
    func wellKnown() async throws {
        let simulator = try Simulator()
        #expect(
            try await simulator.experiment("kleppmann-pause --vary fencing=off,on --seeds 2")["runs_with_stale_write"]
                == ["2", "0"])
        #expect(simulator.folder.text(of: "out/timeline-1.html") != nil)
        try simulator.folder.write("mine", to: "out/notes.svg")
        _ = try await simulator.experiment("--duration 1s --seeds 1")
        #expect(
            simulator.folder.text(of: "out/timeline-1.html") == nil && simulator.folder.text(of: "out/notes.svg") != nil
        )
    }

    @Test("the printed command repeats a run with maintainers' settings")
    func pipedCommand() throws {
        let command = try Scenario(named: "kleppmann-pause").description.command().replacing(
            "redlock-sim", with: "'\(Workplace.program)'")
        #expect(try ChildProcess.run(["sh", "-c", command]).text.contains("accepted 1 stale write"))
    }

    @Test("a power-off at a whole second loses writes with aof-everysec")
    func phase() async throws {
        let columns = try await Simulator().experiment(
            "--nodes 1 --lock textbook --persistence aof-everysec --rate 20/s --locks 10 --work 2s --duration 6s "
                + "--at '3s power-off node 1 for 100ms' --seeds 10")
        #expect(columns["runs_with_overlap"] != ["0"])
    }

    @Test("a client that was killed in the middle of a write works again")
    func killedWriter() async throws {
        let result = try await Simulator().result(
            "run --nodes 1 --clients 1 --ttl 2s --work 1s --at '0.55s kill client 1 for 1s' --duration 12s")
        #expect(try #require(result.count("grants")) >= 4)
    }

    @Test(
        "the `recovery` of an older file is its quarantine, unless the file has one",
        arguments: [("", 8), ("quarantine 2s", 2), ("quarantine off", 0), ("lock textbook", 0)] as [(String, Int64)])
    func olderFile(line: String, seconds: Int64) throws {
        let run = try RunDescription(text: "recovery 8s\n\(line)\nexpect overlap or veto")
        #expect(try run.schedule().options.quarantine == seconds * Format.second)
    }

    @Test("the length of the quarantine does not limit the rate of requests")
    func highRate() throws {
        let options = try RunDescription(text: "nodes 1\nclients 1\nrate 500/s\nduration 60s").schedule().options
        #expect(options.workersPerClient == Load.concurrencyLimit)
    }

    @Test("the timeline has a lease across its renewals, no key on a dead node, and the quarantine of a job")
    func timeline() throws {
        var simulation = Simulation(
            try RunDescription([("nodes", "1"), ("at", "10s failover node 1 for 20s"), ("duration", "62s")]).schedule(),
            tracing: true)
        let outcome = simulation.run()
        let spans = RunReport(simulation.schedule, outcome: outcome, trace: simulation.trace, command: "").traceSpans
        #expect(
            spans.map { "\($0.lane) \($0.kind) \($0.from / Format.second)-\($0.to / Format.second)" } == [
                "node 1 key 0-10", "node 1 key 30-60", "client 1 lease 0-60", "node 1 quarantine 30-66",
                "resource data 0-62",
            ])
    }

    @Test("Ctrl-C keeps the finished rows of an experiment, and does not wait for a long run")
    func interrupted() async throws {
        let simulator = try Simulator()
        try await simulator(
            "experiment --rate 10/s --vary duration=1s,5h --seeds 1 --jobs 2 --out out & "
                + "until [ -d out ]; do sleep 0.1; done; sleep 8; kill -INT $!; wait")
        #expect(simulator.folder.text(of: "out/results.csv")?.split(separator: "\n").count == 2)
    }

    @Test(
        "a mistake in a file has its line number", arguments: ["run", "live", "experiment"],
        ["ttl soon", "at 1s kill node 4"])
    func lineNumber(command: String, mistake: String) async throws {
        let simulator = try Simulator()
        try simulator.folder.write("# A comment\n\nnodes 3\n\(mistake)\nduration 5s\n", to: "a.sim")
        let outcome = try await simulator("\(command) a.sim --seed 3")
        #expect(outcome.text.contains("a.sim:4: ") && !outcome.text.contains("with --seed"), "\(outcome.text)")
    }

    @Test("a step that a client cannot follow is reported")
    func skippedStep() async throws {
        let outcome = try await Simulator()(
            "run --at '1s client 1 releases' --at '1s kill client 2' --at '2s client 2 acquires'")
        #expect(outcome.text.contains("client 1 skipped the step `releases`, because it had no lock"))
        #expect(outcome.text.contains("client 2 skipped the step `acquires`, because its process was down"))
    }

    @Test("a table says that its file has turned a protection off")
    func disabledProtection() async throws {
        let outcome = try await Simulator()("experiment restart-without-persistence --seeds 1")
        #expect(outcome.lines.joined(separator: " ").contains("turned off this library's quarantine"))
    }

    @Test(
        "the times of a grant and of the first loss can be expected",
        arguments: [
            ("grant-at 1s..2s", true), ("grant-at 2s..9s", false), ("first-loss-at 27s..28s", true),
            ("first-loss-at 1s..27s", false),
        ])
    func expectedTime(expectation: String, isMet: Bool) throws {
        let text = "at 1s client 1 acquires\nat 2s partition client 1\nexpect \(expectation)"
        let scenario = try Scenario("", description: RunDescription(text: text))
        #expect(scenario.check(scenario.schedule.simulate()).isEmpty == isMet)
    }
}
