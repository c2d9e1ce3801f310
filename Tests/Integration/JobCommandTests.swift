import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("The owner of a job, at the command line")
struct JobCommandTests {
    private let cluster: LocalCluster

    init() async throws { cluster = try await startCluster(nodes: 1) }

    @Test("A run excludes other runs and a start by hand, and --once-ok is content only with its own run")
    func oneAtATime() async throws {
        let job = try cluster.start("exec $RUN --once v1 r -- sh -c 'echo begins; read x'")
        await job.skip(to: "begins")
        for (options, code) in [("", 75), ("--every 1d --once-ok", 75), ("--once v1", 75), ("--once v1 --once-ok", 0)] {
            try await cluster.expect("$RUN -n \(options) r -- false", exits: Int32(code))
        }
        job.write("end")
        await job.expect(exit: 0)
    }

    @Test("A start that has waited beyond its period does the run that is due then")
    func superseded() async throws {
        cluster.onAll("SET", "r", "another client", "PX", "3000")
        try await cluster.expect("$RUN --every 1s r -- echo runs", saying: "runs")
    }

    @Test("A named run has no limit of attempts unless one is set, and --rerun goes beyond that")
    func attempts() async throws {
        let job = "--once v1 --retry-delay 1ms r -- sh -c 'echo attempt $REDLOCK_ATTEMPT; exit 9'"
        for attempt in 1...8 { try await cluster.expect("$RUN \(job)", exits: 9, saying: "attempt \(attempt)") }
        try await cluster.expect("$RUN --attempts 8 --once-ok \(job)", exits: 70, saying: "exit code 9", "--rerun")
        try await cluster.expect("$RUN --attempts 8 --rerun --once v1 r -- true")
        try await cluster.expect("$RUN \(job)", exits: 77)
    }

    @Test("One machine retries a scheduled run for as long as its wait lasts")
    func retries() async throws {
        let job = "</dev/null $RUN --every 366d --retry-delay 1ms"
        try await cluster.expect(
            "echo work | $RUN --every 366d d -- sh -c '! read x'", exits: 1, saying: "standard input")
        try await cluster.expect("\(job) --wait 1h a -- sh -c '[ $REDLOCK_ATTEMPT = 3 ]'")
        try await cluster.expect("\(job) --wait 1h b -- false", exits: 1, saying: "attempt 7", "no attempt is left")
        try await cluster.expect("\(job) -n c -- sh -c '[ $REDLOCK_ATTEMPT = 2 ]'", exits: 1)
    }

    @Test("A start by hand says that the run is done and how to repeat it; a normal night is silent")
    func byHand() async throws {
        let late = "TZ=UTC $RUN --once-ok --schedule '0 0 29 2 *'"
        try await cluster.expect("\(late) a -- true")
        try await cluster.expect("\(late) a -- false", saying: "is done already; --rerun")
        #expect(try await cluster.expect("\(late) --rerun a -- echo again") == ["again"])
        let night = "$RUN --every 366d --once-ok b -- true"
        #expect(try await cluster.expect("\(night) && \(night) && $R status $LOOK --max-age 26h b").isEmpty)
    }

    @Test("A run that is given up behind another holder is reported, even if a conflict is no failure")
    func givenUp() async throws {
        cluster.onAll("SET", "r", "another client", "EX", "3600")
        try await cluster.expect("$RUN -n -E 0 --once v1 r -- true", saying: "giving up run 'v1'")
    }

    @Test("The exit code 0 after SIGTERM completes a run only with --trust-exit-code")
    func trustedExitCode() async throws {
        let job = #"--once v1 r -- sh -c 'trap "exit 0" TERM; kill $PPID; while :; do sleep 0.1; done'"#
        try await cluster.expect("$RUN \(job)", exits: 143, saying: "--trust-exit-code")
        try await cluster.expect("$RUN --trust-exit-code \(job)")
        try await cluster.expect("$RUN \(job)", exits: 77)
    }

    @Test(
        "Day fields that crontab and Kubernetes read differently are refused",
        arguments: ["*/40,2-7 * 5", "1 * */2", "1,* * 5"])
    func ambiguousDays(fields: String) async throws {
        try await cluster.expect("$RUN --schedule '0 6 \(fields)' r -- true", exits: 64, saying: "ambiguous")
    }

    @Test("status tells the last success, the last failure and the run under way, and --max-age alerts")
    func status() async throws {
        let status = "$R status $LOOK"
        try await cluster.expect(
            "\(status) --max-age 26h r", exits: 1, saying: "never ran", "has not succeeded in the last 26h")
        try await cluster.expect("\(status) --json r", exits: 1, saying: #""job":{"state":"no_record"}"#)
        try await cluster.expect("$RUN --once v1 --holder first r -- sh -c 'exit 3'", exits: 3)
        try await cluster.expect(
            "$RUN --once v2 r -- \(status) r", saying: "running now:  run v2", "last success: never", "first, took",
            "exit code 3")
        try await cluster.expect(
            "\(status) --max-age 26h --json r", saying: #""state":"idle","last_success":{"run":"v2""#, #""exit_code":3"#
        )
        try await cluster.expect("\(status) --max-age 1ms r", exits: 1)
        cluster.nodes[0].kill()
        try await cluster.expect("\(status) --max-age 26h r", exits: 69)
    }

    @Test("A run whose process was killed has failed, and the next start takes it over")
    func killed() async throws {
        try await cluster.expect("$RUN --once v1 r -- sh -c 'kill -9 $PPID'; redis-cli -u $REDLOCK_NODES DEL r")
        try await cluster.expect("$R status $LOOK r", exits: 1, saying: "running now:  no", "its process died")
        try await cluster.expect("$RUN r -- $RUN -n --once v1 --once-ok r -- true", exits: 75)
        cluster.onAll("DEL", "r@v1:redlock-run")
        #expect(try await cluster.expect("$RUN --once v1 r -- printenv REDLOCK_ATTEMPT").contains("2"))
        // The last success outlasts the key of its run.
        cluster.onAll("DEL", "r@v1:redlock-run")
        try await cluster.expect("$RUN --once v1 r -- true", exits: 77)
    }

    @Test("A start that is far from any due time says so, unless it has the scheduler's --time-zone")
    func otherZone() async throws {
        let job = #"TZ=UTC $RUN --schedule "$(TZ=Asia/Tokyo date '+%M %H') * * *""#
        try await cluster.expect("\(job) a -- true", saying: "started 15 h", "--time-zone")
        #expect(try await cluster.expect("\(job) --time-zone Asia/Tokyo b -- true").isEmpty)
        try await cluster.expect("\(job) --starting-deadline 1h c -- false", exits: 77, saying: "is skipped")
        try await cluster.expect("$R status $LOOK c", exits: 1, saying: "last skipped")
        try await cluster.expect("\(job) --time-zone UTC+9 d -- true", exits: 64)
    }

    @Test("A ticket lasts for a deploy whatever the TTL of jobs is, and its release says if it was lost")
    func ticket() async throws {
        let ticket = try await cluster.expect("REDLOCK_TTL=48s $ACQUIRE deploy")[0]
        #expect(TestNodes(cluster)[0].lifetime(of: "deploy") > .seconds(1_800))
        cluster.onAll("SET", "deploy", "another client", "EX", "3600")
        try await cluster.expect("$R release --node-timeout 10s \(ticket)", exits: 76)
    }

    @Test("status counts a waiter until it holds the lock")
    func waiterCount() async throws {
        func waiting() async throws -> Substring? {
            let lines = try await cluster.expect("$R status $LOOK r other", exits: 1)
            let column = try #require(lines[0].firstRange(of: "waiting")).lowerBound
            return lines[1][column...].prefix { $0 != " " }
        }
        let holder = try cluster.start("exec $RUN r -- sh -c 'echo begins; read x'")
        await holder.skip(to: "begins")
        let waiter = try cluster.start("exec $RUN --wait 1h r -- sh -c 'echo begins; read x'")
        try await eventually("the waiter is counted") { try await waiting() == "1" }
        holder.write("end")
        await waiter.skip(to: "begins")
        #expect(try await waiting() == "-")
        waiter.write("end")
        for job in [holder, waiter] { await job.expect(exit: 0) }
    }

    @Test("A waiter for two names does not keep the free one from --nonblock for ever")
    func freeName() async throws {
        cluster.onAll("SET", "a", "another client", "EX", "3600")
        let waiter = try cluster.start("exec $RUN -v --wait 1h a b -- true")
        await waiter.skip(to: "queued")
        try await cluster.expect("timeout 60 sh -c 'until $RUN -n b -- true; do sleep 0.5; done'")
        cluster.onAll("DEL", "a")
        await waiter.expect(exit: 0)
    }
}
