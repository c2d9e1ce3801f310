import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite("Replies that a proxy or another server may send", .throttled(.computation))
struct MalformedReplyTests {
    @Test(
        "A reply that does not fit its command is an error, and no vote",
        arguments: [
            (Verb.release(), Reply.integer(-1)), (.acquire(milliseconds: 1, .contended), .list([])),
            (.acquire(milliseconds: 1, .contended), .list([.text("held"), .integer(1)])),
        ])
    func verb(verb: Verb, reply: Reply) {
        #expect(Answer(reply, to: verb).errorKind == .invalid)
    }

    @Test("A report on a key has the well-formed waiters, and an impossible TTL is an error")
    func key() {
        func answer(time: Int64 = -2, side: [Reply]) -> Answer {
            Answer([.null, .integer(time), .null, .list(side)], to: .key)
        }
        let order = WaitQueue.Order(arrival: .seconds(1))
        guard
            case .key(let report) = answer(side: [
                .integer(0), .text(""), .text("\(order)\n\(order) r web-1\n\(order) r"),
            ])
        else {
            Issue.record("no report")
            return
        }
        #expect(report.waiters.map(\.label) == ["web-1", ""])
        #expect(answer(side: [.integer(0)]) == .key(KeyReport()))
        #expect(answer(time: -3, side: []).errorKind == .invalid)
    }

    @Test("An error that quotes the password is not shown, even if it escapes the password")
    func password() throws {
        let address = try NodeAddress("redis://:a%0Ab@host")
        #expect(
            ["ERR a\nb", #"ERR a\nb"#, "ERR other"].map(address.withoutPasswords) == [
                "refused", "refused", "ERR other",
            ])
    }

    @Test("A value that looks like a line of INFO does not make a server a cluster")
    func cluster() {
        #expect(
            !Reply.text("redis_mode:cluster\r\n").showsCluster
                && Reply.text("# Server\r\nredis_mode:cluster\r\n").showsCluster)
    }

    @Test(
        "A denied partition count is a denial of access, and another error is temporary",
        arguments: [("NOPERM x", Outage.denied), ("OOM x", .notReady)])
    func partitionCount(error: String, kind: Outage) {
        guard case .unknown(let failure) = PartitionCheck.verdict(.success([.error(error)]), keys: KeySpace()) else {
            Issue.record("the count is not unknown")
            return
        }
        #expect(failure.kind == kind)
    }
}
