import FoundationEssentials
import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock status", .throttled(.servers))
struct StatusTests {
    private func set(_ cluster: LocalCluster, _ key: String, _ values: [String]) {
        for (node, value) in zip(cluster.nodes, values) { node.command("SET", key, value, "PX", "600000") }
    }

    private static let token = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b"

    private struct Line: Decodable {
        struct Node: Decodable {
            let node: String
            let owner_id: String?
            let remaining_us: Int?
        }
        let schema: String
        let resource: String
        let state: String
        let exit_code: Int32
        let owner_id: String?
        let holder: String?
        let keys: Int
        let nodes: [Node]
    }

    @Test("the exit code and the JSON of redlock status say who holds each lock")
    func exitCodes() async throws {
        let cluster = try await startCluster(nodes: 3)
        set(cluster, "held", Array(repeating: "\(Self.token) web-3 pid=7", count: 3))
        set(cluster, "split", ["a", "b", "c"])
        for (name, code) in [("held", 0), ("free", 1), ("split", 2)] as [(String, Int32)] {
            let (lines, status) = try await CLI.run(["status", "--json", name], on: cluster.urls)
            #expect(status == .exited(code), "\(lines)")
            let line = try JSONDecoder().decode(Line.self, from: Data(try #require(lines.first).utf8))
            #expect(line.schema == "redlock-status" && line.resource == name && line.state == name)
            #expect(line.exit_code == code)
            #expect(line.nodes.count == 3)
            guard name == "held" else { continue }
            #expect(line.owner_id == Self.token && line.holder == "web-3 pid=7" && line.keys == 3)
            #expect(line.nodes.allSatisfy { $0.owner_id == Self.token && $0.remaining_us ?? 0 > 0 })
        }
        #expect(
            try await CLI.run(["status", "held", "free", "split"], on: cluster.urls).status == .exited(2),
            "the highest code")
        for node in cluster.nodes[1...] { node.kill() }
        #expect(try await CLI.run(["status", "held"], on: cluster.urls).status == .exited(69))
    }

    @Test("redlock status prints a row per node for one lock, or a row per lock for several")
    func table() async throws {
        let cluster = try await startCluster(nodes: 3)
        set(cluster, "one", Array(repeating: "\(Self.token) web-3 pid=7", count: 3))
        let page = try await CLI.run(["status", "one"], on: cluster.urls).lines
        #expect(page.count == 6, "\(page)")
        #expect(page[1].contains("9f86d081884c  web-3 pid=7"))
        #expect(page[5].hasPrefix("'one' is held by web-3 (pid 7), owner 9f86d081884c, for another "))
        #expect(page[5].hasSuffix(", on 3 of 3 nodes."))
        let table = try await CLI.run(["status", "one", "two"], on: cluster.urls).lines
        #expect(table.count == 3)
        #expect(table[1].hasPrefix("one") && table[1].contains("held") && table[1].hasSuffix("web-3 pid=7"))
        #expect(table[2].hasPrefix("two") && table[2].contains("free"))
    }

    @Test("status --prefix finds locks on any node, and treats glob characters literally")
    func prefix() async throws {
        let cluster = try await startCluster(nodes: 3)
        set(cluster, "lock:a", ["x", "x", "x"])
        cluster.nodes[2].command("SET", "lock:b", "y", "PX", "600000")
        set(cluster, "{lock:a}:fencing", ["1", "1", "1"])
        set(cluster, "other", ["x", "x", "x"])
        set(cluster, "l*ck:c", ["x", "x", "x"])
        func names(_ words: String...) async throws -> [String] {
            try await CLI.run(
                ["status", "--json"]
                    + words, on: cluster.urls
            ).lines.map { try JSONDecoder().decode(Line.self, from: Data($0.utf8)).resource }
        }
        #expect(try await names("--prefix", "lock:") == ["lock:a", "lock:b"])
        #expect(try await names("--prefix", "l*") == ["l*ck:c"])
        #expect(try await names("--key-prefix", "lock:", "--prefix", "") == ["a", "b"])
        let none = try await CLI.run(["status", "--prefix", "nothing:"], on: cluster.urls)
        #expect(none.status == .exited(1) && none.lines == ["no lock with this prefix is held"])
    }

    @Test(
        "redlock status exits with 64 and a clear message for invalid arguments",
        arguments: [
            ([], "specify a resource or --prefix TEXT"),
            (["r", "--prefix", "x"], "resource names cannot be combined with --prefix"),
            ([String(repeating: "x", count: 1_025)], "the resource name is 1025 bytes"),
            ([""], "the resource name is empty"),
        ])
    func mistakes(words: [String], message: String) async throws {
        let (lines, status) = try await CLI.run(["status", "--node", "redis://127.0.0.1:1"] + words)
        #expect(status == .exited(64))
        #expect(lines.first?.contains(message) == true, "\(lines)")
    }

    @Test("No key value can crash redlock status, forge an output line, or hide another lock")
    func hostileValues() async throws {
        let token = String(repeating: "a", count: 40)
        let cluster = try await startCluster(nodes: 1)
        let values = [
            "redlock:readers", "redlock:permits 70000 0",
            "x\n\nforged\(Unicode.Scalar(0xfdd1)!)",
            "\(token) x\nforged\t\u{202e}", "\(token) " + String(repeating: "\u{301}", count: 30_000),
            String(repeating: "x", count: 300_000), token,
        ]
        for (index, value) in values.enumerated() { cluster.onAll("SET", "k\(index)", value, "PX", "600000") }
        cluster.onAll("HSET", "k7", "a", "b")
        let lines = try await cluster.expect(
            "$R status $LOOK --prefix k; $R status $LOOK k3", saying: "k5        unclear", "k6        held",
            "not a string"
        )
        #expect(lines.count == values.count + 6 && lines.allSatisfy { $0.utf8.count < 300 && !$0.contains("\u{1b}") })
        try await cluster.expect("$R status $LOOK --json k3", saying: #""holder":"x\nforged\t\u202e""#)
        try await cluster.expect("$R break $LOOK --owner \(token) k0 k1 k2", exits: 1)
    }

    @Test("status --prefix shows up to 1,000 locks, reports truncation, and fails if SCAN is denied")
    func longPrefixListing() async throws {
        let token = String(repeating: "a", count: 40)
        let cluster = try await startCluster(nodes: 1)
        let status = "$R status --node-timeout 60s --prefix k"
        cluster.onAll("MSET", "{k}:fencing", "7")
        try await cluster.expect("$R status $LOOK --prefix ''", exits: 1)
        cluster.onAll("SET", "a[1]:fencing", token)
        try await cluster.expect("$R status $LOOK --prefix 'a[1]'")
        cluster.onAll("EVAL", "for i=1000,3500 do redis.call('set','k'..i,ARGV[1]) end", "0", token)
        let lines = try await cluster.expect(status, saying: "k1000 ", "k1999 ", "truncated")
        #expect(lines.count == 1_002)
        cluster.onAll("ACL", "SETUSER", "default", "-scan")
        try await cluster.expect(status, exits: 69, saying: "NOPERM", "could not determine")
    }

    @Test("status lists the waiters in order, and names the waiter that a free lock is reserved for")
    func reserved() async throws {
        let cluster = try await startCluster(nodes: 1)
        let end = (time(nil) + 600) * 1_000
        cluster.onAll("SET", "r", "redlock:reserved fd00000000000020", "PX", "600000")
        for entry in [
            "ff00000000000010 \(end) 700000 200 r web-4\n\u{1b}", "fd00000000000020 \(end) 700000 200 x web-3", "junk",
        ] {
            cluster.onAll("ZADD", "r{r}:redlock-queue", "0", entry)
        }
        try await cluster.expect(
            "$R status $LOOK r", exits: 2, saying: "1         web-3", "2         web-4 \\u{1b} (reader)",
            "reserved for web-3")
        try await cluster.expect(
            "$R status $LOOK --json r", exits: 2,
            saying: #""waiters":[{"holder":"web-3","kind":"exclusive"},"#)
    }

    @Test("status tells the last success, the last failure and the run under way, and --max-age alerts")
    func status() async throws {
        let cluster = try await startCluster(nodes: 1)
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

    @Test("status checks a job against its schedule, and is silent if the last run is done")
    func schedule() async throws {
        let cluster = try await startCluster(nodes: 1)
        let yearly = "--schedule @yearly --time-zone UTC"
        let status = "$R status $LOOK \(yearly)"
        try await cluster.expect("\(status) r", exits: 1, saying: "'r' is overdue with its run", "never ran")
        // A named run neither stands for the scheduled one, nor hides it.
        try await cluster.expect("$RUN --once first r -- true; \(status) r", exits: 1)
        #expect(try await cluster.expect("$RUN \(yearly) r -- true 2>/dev/null; \(status) r") == [])
        try await cluster.expect("TZ=Asia/Tokyo $R status $LOOK --schedule @yearly r", exits: 64, saying: "--time-zone")
        #expect(try await cluster.expect("$RUN --once second r -- true; \(status) r") == [])
        try await cluster.expect("\(status) --json r", saying: #""next_due_unix":"#, #""done":true,"overdue":false"#)
        try await cluster.expect("$R status $LOOK --every 1m r", exits: 1, saying: "is overdue")
        try await cluster.expect("\(status) --prefix r", exits: 64, saying: "--prefix")
        cluster.nodes[0].kill()
        try await cluster.expect("\(status) r", exits: 69)
    }

    @Test("status counts a waiter until it holds the lock")
    func waiterCount() async throws {
        let cluster = try await startCluster(nodes: 1)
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
}
