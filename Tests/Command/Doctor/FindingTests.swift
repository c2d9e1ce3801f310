import RedlockCore
import RedlockRedis
import RedlockTestSupport
import Testing

@testable import RedlockAdmin
@testable import RedlockCLI

@Suite("Findings about one node", .throttled(.servers))
struct FindingTests {
    struct Case: Sendable, CustomTestStringConvertible {
        let code: Finding.Code
        let severity: Finding.Severity
        let costsVote: Bool
        /// Words that the finding must contain.
        let words: String
        let answers: Answers

        var testDescription: String { "\(code), \(words)" }

        init(
            _ code: Finding.Code, _ severity: Finding.Severity, costsVote: Bool = false, _ words: String,
            _ change: (inout Answers) -> Void
        ) {
            self.code = code
            self.severity = severity
            self.costsVote = costsVote
            self.words = words
            answers = healthy(change)
        }
    }

    private static let noPermission = "NOPERM this user has no permissions to run the command"

    static let cases: [Case] = [
        Case(.replica, .problem, costsVote: true, "a replica") { $0.replication["role"] = "slave" },
        Case(.sentinel, .problem, costsVote: true, "Sentinel") { $0.server["redis_mode"] = "sentinel" },
        // Valkey's name for the same field.
        Case(.sentinel, .problem, costsVote: true, "Sentinel") {
            $0.server["redis_mode"] = nil; $0.server["server_mode"] = "sentinel"
        },
        Case(.hasReplicas, .note, "2 replicas") { $0.replication["connected_slaves"] = "2" },
        Case(.hiddenReplicas, .note, "cannot see") { $0.replication["master_replid"] = nil },
        Case(.oldVersion, .warning, "Redis 5.0.14") { $0.server["redis_version"] = "5.0.14" },
        Case(.loading, .problem, costsVote: true, "loading") { $0.persistence["loading"] = "1" },
        Case(.sentinel, .problem, costsVote: true, "Sentinel") {
            $0.server["redis_mode"] = nil; $0.server["server_mode"] = "sentinel"
        },
        Case(.scriptRuns, .problem, costsVote: true, "a script is blocking the server (INFO: BUSY") {
            $0.refusals["+info"] = "BUSY Redis is busy running a script."
        },
        Case(.loading, .problem, costsVote: true, "not ready (INFO: LOADING") {
            $0.refusals["+info"] = "LOADING Redis is loading the dataset in memory"
        },
        Case(.notServing, .problem, costsVote: true, "is currently unavailable (INFO: no upstream host)") {
            $0.refusals["+info"] = "no upstream host"
        },
        Case(.unidentified, .problem, costsVote: true, "run_id") {
            ($0.server["run_id"], $0.replication["master_replid"]) = (nil, "")
        },
        Case(.evicts, .warning, "allkeys-lru, at 100 MB") {
            $0.memory["maxmemory_policy"] = "allkeys-lru"; $0.memory["maxmemory"] = "104857600"
        },
        Case(.wouldEvict, .note, "volatile-ttl") { $0.memory["maxmemory_policy"] = "volatile-ttl" },
        Case(.evicted, .warning, "7 keys") { $0.stats["evicted_keys"] = "7" },
        Case(.memoryNearlyFull, .warning, "95 % of its 1024 kB") { $0.memory["maxmemory"] = "1048576" },
        Case(.memoryNearlyFull, .warning, "more than 1000000 %") {
            $0.memory["maxmemory"] = "1"; $0.memory["used_memory"] = "9223372036854775807"
        },
        Case(.refusesWrites, .problem, costsVote: true, "OOM") {
            $0.memory["maxmemory"] = "1000000"
            $0.refusals["+set"] = "OOM command not allowed when used memory > 'maxmemory'."
        },
        Case(.refusesWrites, .problem, costsVote: true, "MISCONF") { $0.refusals["+set"] = "MISCONF disk" },
        Case(.slowForTimeout, .problem, costsVote: true, "an attempt is limited to 2.9 s") {
            $0.roundTrips = [1_600_000, 90_000, 1_650_000]
        },
        Case(.slow, .warning, "650 ms at worst") { $0.roundTrips = [300, 650_000, 200] },
        Case(.slow, .warning, "takes 125 ms") { $0.roundTrips = [125_000] },
        Case(.slow, .warning, "takes 600 ms") { $0.roundTrips = [600_000, 90_000, 650_000] },
        Case(.busy, .warning, "90 % of the time, now") {
            $0.stats["instantaneous_eventloop_cycles_per_sec"] = "900"
            $0.stats["instantaneous_eventloop_duration_usec"] = "1000"
        },
        Case(.busy, .warning, "80 % of the time, on average") {
            $0.stats = [:]
            $0.cpu = ["used_cpu_user_main_thread": "60000.5", "used_cpu_sys_main_thread": "9120"]
        },
        Case(.clockOff, .warning, "5 s ahead of this machine's") { $0.clockOffset = 5_000_000 },
        Case(.clockOff, .warning, "60 s behind this machine's") { $0.clockOffset = -60_000_500 },
        Case(.permissionsMissing, .problem, costsVote: true, "acquire (+set)") { $0.refusals["+set"] = noPermission },
        Case(.permissionsMissing, .problem, costsVote: true, "has no PEXPIRE") {
            $0.refusals["+pexpire"] = "ERR unknown command 'PEXPIRE', with args beginning with: "
        },
        Case(.permissionsWanted, .warning, "notify a waiter (+publish) and subscribe to releases (+subscribe)") {
            $0.refusals["+publish"] = noPermission
            $0.refusals["+subscribe"] = noPermission
        },
        Case(.passwordNotNeeded, .warning, "clients without a password") { $0.stranger = .integer(0) },
        Case(.passwordNotNeeded, .warning, "clients without a password") {
            $0.stranger = .error("OOM command not allowed")
        },
        Case(.noPassword, .note, "no password") { $0.hasPassword = false },
        Case(.tlsExpires, .warning, "of 'a' expires in 29 d") { $0.connectByTLS(server: 29) },
        Case(.tlsExpires, .warning, "of 'An authority' expires in 2 d") { $0.connectByTLS(server: 90, authority: 2) },
        Case(.tlsExpired, .problem, "of 'a' expired 3 d ago") { $0.connectByTLS(server: -3) },
        Case(.plainPort, .note, "on port 6379") {
            $0.connectByTLS(server: 90)
            $0.plainPort = "6379"
        },
        Case(.otherNames, .unknown, "a test name chosen by the doctor") {
            $0.refusals["+set"] = "NOPERM No permissions to access a key"
        },
    ]

    @Test("Text from a server is escaped and shortened")
    func escaped() {
        let report = healthy {
            $0.memory["maxmemory_policy"] = "\u{1b}[31mall\u{202e}keys"
            $0.settings["appendfsync"] = "\u{9b}some\u{2028}times"
            $0.server["run_id"] = "\u{2066}" + String(repeating: "x", count: 100)
        }.report()
        #expect(report.memory.policy == #"\u{1b}[31mall\u{202e}keys"#)
        #expect(report.persistence.fsync == #"\u{9b}some\u{2028}times"#)
        #expect(report.runID == #"\u{2066}"# + String(repeating: "x", count: 39) + "…")
    }

    @Test("A healthy server has no findings")
    func healthyServer() {
        #expect(Answers().codes == [])
        #expect(healthy { $0.connectByTLS(server: 31) }.codes == [])
        #expect(Answers().report().loop == .init(share: 0.000_3, isRecent: true))
    }

    @Test("Each fault gives exactly one finding, with a specific text", arguments: cases)
    func fault(_ fault: Case) throws {
        let findings = fault.answers.findings()
        #expect(findings.map(\.code) == [fault.code], "\(findings)")
        let finding = try #require(findings.first)
        #expect(finding.severity == fault.severity)
        #expect(finding.costsVote == fault.costsVote)
        #expect(finding.seen.contains(fault.words), "\(finding.seen)")
        #expect(finding.nodes == ["a:1"])
        #expect(finding.risk.hasSuffix(".") && !finding.change.isEmpty)
    }

    @Test(
        "The unauthenticated probe gives no finding if its DEL is refused or gets no reply",
        arguments: [
            .error("NOAUTH Authentication required."), .error("NOPERM this user has no permissions to run 'del'"),
            .error("NOPERM No permissions to access a key"), .error("ERR unknown command 'DEL'"),
            .error("ERR max number of clients reached"), .error("DENIED Redis is running in protected mode"), nil,
        ] as [Reply?])
    func strangers(_ reply: Reply?) {
        #expect(healthy { $0.stranger = reply }.codes == [])
    }

    @Test("A missing password is not reported on this machine, or if the user may not delete keys")
    func noPassword() {
        let open = healthy { $0.hasPassword = false }
        #expect(NodeFindings.access(open.report(), host: NodeReport.thisMachine) == [])
        #expect(NodeFindings.access(open.report(), host: "10.0.0.1").map(\.severity) == [.note])
        let harmless = healthy {
            $0.hasPassword = false
            $0.refusals["+del"] = Self.noPermission
        }
        #expect(harmless.codes == [.permissionsMissing])
    }

    @Test("A clock offset within the measuring uncertainty is not reported as off")
    func uncertain() {
        let far = healthy {
            $0.clockOffset = 180_000; $0.roundTrips = [300_000]
        }
        var expected = Expectations()
        var settings = Settings.standard
        settings.nodeTimeout = .seconds(10)
        expected.policy = Policy(settings, stores: [.redis])
        #expect(far.findings(expected).map(\.code) == [.clockUnclear])
        #expect(healthy { $0.clockOffset = 99_000 }.codes == [])
        #expect(healthy { $0.clockOffset = -101_000 }.codes == [.clockOff])
    }

    @Test("The clock offset comes from the fastest round trip, and its uncertainty is half that round trip")
    func clock() {
        var answers = healthy { $0.roundTrips = [9_000, 400, 5_000] }
        answers.clockOffset = 1_500
        let clock = answers.report().clock
        #expect(clock == .init(offset: .microseconds(1_500), uncertainty: .microseconds(200)))
        #expect(healthy { $0.refusals["+time"] = Self.noPermission }.report().clock == nil)
        let trip = answers.report().roundTrip
        #expect(trip == .init(median: .milliseconds(5), longest: .milliseconds(9)))
    }

    @Test("The quarantine of a new server is a note, and costs the vote only once it has begun")
    func quarantine() throws {
        let young = healthy { $0.marker = nil }
        let finding = try #require(young.findings().first)
        #expect(young.codes == [.inQuarantine] && !finding.costsVote)
        #expect(finding.risk.contains("for 36 s after the first client"), "\(finding.risk)")
        #expect(finding.change.contains("redlock init"))
        #expect(healthy { $0.marker = "ID 1 lost-data 1699999990000" }.findings().first?.costsVote == true)
    }

    @Test(
        "With the quarantine off, a server that does not fsync every write is reported as not durable",
        arguments: [
            { $0.persistence["aof_enabled"] = "0" }, { $0.persistence["aof_last_write_status"] = "err" },
            { $0.settings["appendfsync"] = "everysec" }, { $0.settings["no-appendfsync-on-rewrite"] = "yes" },
            { $0.settings = [:] },
        ] as [@Sendable (inout Answers) -> Void])
    func durability(change: @Sendable (inout Answers) -> Void) {
        var expected = Expectations()
        var settings = Settings.standard
        settings.quarantines = false
        expected.policy = Policy(settings, stores: [.redis])
        #expect(healthy().findings(expected) == [] && healthy(change).codes == [.forgetsRuns])
        #expect(healthy(change).findings(expected).map(\.code) == [.notDurable])
    }

    @Test("A promoted server's quarantine starts with its first client, and is timed by the data-loss marker")
    func promoted() {
        var promoted = healthy { $0.replication["master_replid2"] = "a0" }
        #expect(promoted.findings().first?.risk.contains("36 s after the first client") == true)
        promoted.marker = "04c8f3/a0 1 lost-data 1699999969000"
        #expect(promoted.findings().first?.risk.contains("for 5 s") == true)
        promoted.marker = "04c8f3/a0 1 lost-data 1600000000000"
        #expect(promoted.codes == [])
    }

    @Test("With a known prefix a refused key or channel is reported by its name")
    func otherNames() {
        var expected = Expectations()
        expected.keyPrefix = "lock:"
        expected.key = "lock:x"
        let keys = healthy { $0.refusals["+get"] = "NOPERM No permissions to access a key" }.findings(expected)
        #expect(keys.map(\.code) == [.otherNames] && keys[0].costsVote)
        let channels = healthy { $0.refusals["+publish"] = "NOPERM No permissions to access a channel" }
            .findings(expected)
        #expect(channels.map(\.code) == [.otherNames] && !channels[0].costsVote)
        #expect(channels.first?.seen.contains("'redlock:lock:x'") == true)
    }

    @Test("Valkey is called Valkey, and its version is not too old")
    func valkey() {
        let answers = healthy {
            $0.server["server_name"] = "valkey"
            $0.server["valkey_version"] = "8.0.1"
        }
        #expect(answers.codes == [])
        #expect(answers.report().version?.text == "Valkey 8.0.1")
    }

    @Test("No reply crashes the doctor", arguments: [Reply.ok, .null, .text(""), .list([]), .error("ERR")])
    func nonsense(_ reply: Reply) {
        var answers = Answers().made
        answers.infoReplies = answers.infoReplies.map { _ in reply }
        answers.info = []
        answers.permissions = [reply]
        answers.clock = []
        let report = NodeReport(
            node: "a:1", host: nil, outcome: .success(ServerReport(answers, policy: Policy(stores: [.redis]))))
        #expect(Diagnosis([report], Expectations()).findings.isEmpty == false)
    }

    @Test(
        "Each cause of an unreachable node has its own finding, which costs the vote",
        arguments: [
            (ProbeFailure.connection(.name("a: no")), Finding.Code.nameUnknown), (.lookUpTimedOut, .nameUnknown),
            (.connection(.refused), .refused), (.connection(.unreachable("no route")), .unreachable),
            (.connection(.connectTimedOut), .timedOut), (.connection(.answerTimedOut), .hung),
            (.connection(.ended("closed")), .connectionLost), (.connection(.notRedis("HTTP")), .notRedis),
            (.turnedAway("DENIED"), .turnedAway), (.signIn("WRONGPASS"), .signIn), (.database("ERR"), .database),
            (.speaksTLS, .tlsNeeded),
        ])
    func unreachable(_ failure: ProbeFailure, _ code: Finding.Code) {
        let finding = NodeFindings.unreachable(failure, timeout: Expectations().timeout)
        #expect(finding.code == code)
        #expect(finding.costsVote && finding.severity == .problem)
    }
}
