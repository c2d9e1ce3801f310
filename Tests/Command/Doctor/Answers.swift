import RedlockCore
import RedlockRedis

@testable import RedlockAdmin
@testable import RedlockCLI

/// A healthy server's answers. Each test changes the ones that it is about.
struct Answers {
    var server = [
        "redis_version": "7.2.4", "redis_mode": "standalone", "run_id": "04c8f3", "uptime_in_seconds": "86400",
    ]
    var persistence = [
        "loading": "0", "aof_enabled": "1", "aof_last_write_status": "ok", "aof_rewrite_in_progress": "0",
        "aof_rewrite_scheduled": "0", "aof_last_bgrewrite_status": "ok",
    ]
    var replication = [
        "role": "master", "connected_slaves": "0", "master_replid": "a0", "master_replid2": "00",
    ]
    var memory = ["used_memory": "1000000", "maxmemory": "0", "maxmemory_policy": "noeviction"]
    var stats = [
        "evicted_keys": "0", "instantaneous_eventloop_cycles_per_sec": "10",
        "instantaneous_eventloop_duration_usec": "30",
    ]
    var cpu: [String: String] = [:]
    var settings = ["appendfsync": "always", "no-appendfsync-on-rewrite": "no"]
    /// Refusals by the ACL rule of the permission.
    var refusals: [String: String] = [:]
    /// The reply to a client without a password, if the URL has one.
    var stranger: Reply? = .error("NOAUTH Authentication required.")
    var hasPassword = true
    /// `ID` stands for the run ID.
    var marker: String? = "ID 1 empty 0"
    /// Nil for a connection without TLS.
    var tls: TLSPeer?
    var plainPort = "0"
    /// In microseconds: the node's clock minus ours, and the round trips.
    var clockOffset: Int64 = 0
    var roundTrips: [Int64] = [300, 200, 250]

    private static func text(_ fields: [String: String]) -> Reply {
        .text(fields.sorted { $0.key < $1.key }.map { "\($0.key):\($0.value)\r\n" }.joined())
    }

    private static let wall: Int64 = 1_700_000_000_000_000

    var made: NodeAnswers {
        let settings = self.settings.sorted { $0.key < $1.key }.flatMap { [Reply.text($0.key), .text($0.value)] }
        func reply(_ reply: Reply, needs permission: String) -> Reply {
            refusals[permission].map { .error($0) } ?? reply
        }
        func info(_ fields: [String: String]) -> Reply { reply(Self.text(fields), needs: "+info") }
        let time = reply(.list([.text(String(Self.wall / 1_000_000)), .text("0")]), needs: "+time")
        let marker =
            persistence["loading"] == "1"
            ? .error("LOADING Redis is loading")
            : marker.map { Reply.text($0.replacing("ID", with: server["run_id"] ?? "unknown")) } ?? .null
        var answers = NodeAnswers(
            answeredAt: Instant(nanoseconds: 1_000_001_000_000),
            infoReplies: [info(server), info(replication), time, marker, info(memory)],
            info: [info(cpu), info(stats), info(persistence), .list(settings)],
            permissions: Permission.all.map { refusals[$0.rule].map { .error($0) } ?? .integer(0) },
            clock: roundTrips.enumerated().map { index, trip in
                let sentAt = Self.wall + Int64(index) * 1_000_000
                // The node reads its clock halfway through the round trip.
                let reading = sentAt + trip / 2 + clockOffset
                let reply = Reply.list([
                    .text(String(reading / 1_000_000)), .text(String(reading % 1_000_000)),
                ])
                return .init(
                    sentAt: sentAt, roundTrip: .microseconds(trip),
                    answer: Answer([refusals["+time"].map { .error($0) } ?? reply], to: .clock))
            }, hasPassword: hasPassword, stranger: stranger)
        answers.tls = tls
        answers.plainPort = tls.map { _ in .list([.text("port"), .text(plainPort)]) }
        return answers
    }

    /// A TLS connection to a server whose certificate, and its authority's, are valid for so many days.
    mutating func connectByTLS(server: Int64, authority: Int64 = 3_650) {
        func certificate(_ subject: String, _ days: Int64) -> TLSPeer.Certificate {
            .init(subject: subject, end: Self.wall / 1_000_000 + days * 86_400)
        }
        tls = TLSPeer(
            version: "TLSv1.3", cipher: "TLS_AES_256_GCM_SHA384", names: "a",
            chain: [certificate("a", server), certificate("An authority", authority)])
    }

    func report(_ expected: Expectations = Expectations()) -> ServerReport {
        return ServerReport(made, policy: expected.policy)
    }

    func findings(_ expected: Expectations = Expectations()) -> [Finding] {
        NodeFindings.all(NodeReport(node: "a:1", host: "a", outcome: .success(report(expected))), expected: expected)
    }

    var codes: [Finding.Code] { findings().map(\.code) }
}

func healthy(_ change: (inout Answers) -> Void = { _ in }) -> Answers {
    var answers = Answers()
    change(&answers)
    return answers
}
