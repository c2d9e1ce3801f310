import RedlockHost
import RedlockJSON
import RedlockServers
import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulationTests

@Suite("redlock-sim check", .timeLimit(.minutes(15)), .throttled(.servers))
struct ConformanceTests {
    private static let lock = "python3 \(repositoryRoot)/Tests/Simulation/Live/textbook-lock.py"
    private static let required = Rule.required.map(\.name)

    /// Repeats an inconclusive check, because other tests may stall the machine.
    private func check(_ arguments: String, in simulator: Simulator) async throws -> ChildProcess.Outcome {
        var outcome = try await simulator("check \(arguments)")
        for _ in 0..<2 where outcome.status == .exited(2) { outcome = try await simulator("check \(arguments)") }
        return outcome
    }

    @Test(
        "A lock with a planted bug fails that rule", .slowInCI("it needs Python, and 10 s for each rule"),
        arguments: required.map { ($0, " lock:") } + Rule.pitfalls.map { ($0.name, "") })
    func plantedBug(rule: String, prefix: String) async throws {
        let arguments = "--client '\(Self.lock) \(rule)\(prefix)' --nodes 3 \(rule)"
        let outcome = try await check(arguments, in: Simulator())
        #expect(outcome.status == .exited(1), "\(outcome.text)")
        #expect(outcome.text.contains("To repeat: redlock-sim check \(arguments)"))
    }

    @Test(
        "A failure says what the library did", .slowInCI("it needs Python, and 10 s for each bug"),
        arguments: [
            ("release-script", "after-restart", "a release no longer freed the lock"),
            ("never-grants", "exclusion", "No lock was granted"),
            ("late-grant", "validity", "a grant that takes longer than the TTL must fail"),
            ("late-renewal", "cut-off", "a renewal that takes longer than the TTL must fail"),
            ("cleanup-skips-lost-reply", "cleanup", "whose reply was lost"),
            ("renewal-takes-again", "lost-key", "Client 3 still relied on its lock"),
            ("renewal-deletes", "dead-minority", "Two clients held the lock"),
            ("renewal-needs-all", "silent-minority", "although a majority was healthy"),
            ("renewal-typo", "after-crash", "a renewal must succeed on healthy nodes"),
            ("silent-renewal-typo", "after-crash", "a renewal must succeed on healthy nodes"),
        ])
    func reason(bug: String, rule: String, reason: String) async throws {
        let outcome = try await check("--client '\(Self.lock) \(bug)' \(rule)", in: Simulator())
        #expect(outcome.status == .exited(1) && outcome.text.contains(reason), "\(outcome.text)")
    }

    @Test("A library without renewal is not accused of a failed renewal", .slowInCI("it needs Python"))
    func withoutRenewal() async throws {
        let outcome = try await check("--client '\(Self.lock) no-renewal' dead-minority", in: Simulator())
        #expect(outcome.status == .exited(0), "\(outcome.text)")
    }

    @Test(
        "A correct lock and this library pass all required rules", .slowInCI("it needs Python, and a minute"),
        arguments: ["--client '\(lock) none lock:'", ""])
    func correctLock(client: String) async throws {
        let outcome = try await check("\(client) \(Self.required.joined(separator: " "))", in: Simulator())
        #expect(outcome.text.contains("\(Self.required.count) passed, 0 failed"), "\(outcome.text)")
    }

    @Test("A limit of Redlock is reported on the page, and is no failure", .slowInCI("it needs Python"))
    func limit() async throws {
        let simulator = try Simulator()
        let outcome = try await simulator("check --client '\(Self.lock)' --nodes 1 --out out empty-restart")
        #expect(outcome.status == .exited(0))
        #expect(outcome.text.contains("not survived") || outcome.text.contains("inconclusive"), "\(outcome.text)")
        #expect(simulator.folder.text(of: "out/empty-restart.html")?.contains("holds lock") == true)
    }

    @Test("A rule about several nodes does not apply to a lock on one server")
    func oneNode() async throws {
        let simulator = try Simulator()
        #expect(try await simulator("check --nodes 1 --out out majority cleanup").status == .exited(0))
        for file in ["index.html", "results.json"] {
            #expect(simulator.folder.text(of: "out/\(file)")?.contains("not applicable") == true)
        }
    }

    @Test("An unknown rule and an adapter that does not start are usage errors", arguments: ["luck", "--client false"])
    func usage(arguments: String) async throws {
        #expect(try await Simulator()("check \(arguments)").status == .exited(64))
    }

    @Test("Each script is valid for every number of nodes", arguments: 1...9)
    func scripts(nodes: Int) throws {
        for rule in Rule.all where nodes >= rule.fewestNodes {
            #expect(try RunDescription(text: rule.script(NodeCount(count: nodes))).plan().obstacle == nil)
        }
    }

    @Test(
        "A stall of the machine makes a failure inconclusive",
        arguments: [(Int64(200), Finding.Result.failed), (201, .inconclusive)])
    func stall(milliseconds: Int64, result: Finding.Result) throws {
        let run = LiveResult(
            verdict: LiveVerdict(), schedule: FaultSchedule(seed: 1), notes: [], leaks: [],
            lateness: milliseconds * Format.millisecond,
            isInterrupted: false, records: [], start: 0)
        let rule = Rule(name: "", summary: "", script: { _ in "" }, judge: { _ in Mistake("a mistake", at: 0) })
        #expect(try ConformanceCheck.judge(run, by: rule).result == result)
    }

    @Test("A rule that cannot see the keys is inconclusive", .slowInCI("it needs Python"))
    func hiddenKeys() async throws {
        let outcome = try await Simulator()("check --client '\(Self.lock) hashed-keys lock:' --nodes 1 atomic-expiry")
        #expect(outcome.status == .exited(2), "\(outcome.text)")
    }

    @Test(
        "A timeout that the adapter reports as busy is blamed on neither a key nor a fault",
        .slowInCI("it needs Python"),
        arguments: ["--nodes 1 release", "--nodes 1 after-restart"])
    func busyWithoutKey(arguments: String) async throws {
        let outcome = try await Simulator()("check --client '\(Self.lock) waiter-times-out' \(arguments)")
        #expect(outcome.status == .exited(2), "\(outcome.text)")
    }

    @Test("The help lists the rules")
    func help() async throws {
        let text = try await Simulator()("help check").text
        #expect(Rule.all.allSatisfy { text.contains($0.name) })
    }
}
