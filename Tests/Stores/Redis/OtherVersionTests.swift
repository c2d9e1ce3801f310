import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite("Replies of other versions and settings of Redis", .throttled(.computation))
struct OtherVersionTests {
    @Test("Redis 6 wraps the error of a command in a script")
    func wrappedError() {
        let inner = "READONLY You can't write against a read only replica."
        let error = NodeError(
            .error("ERR Error running script (call to f_06d3): @user_script:1: @user_script: 1: -\(inner)"))
        #expect(error.kind == .replica && error.text == inner)
    }

    @Test("Redis 4 is refused with the version that works", arguments: ["4.0.14", "5.0.3", "10.0.0"])
    func oldest(version: String) throws {
        let handshake = try ServerInfoReader.handshake(
            [.text("redis_version:\(version)\r\n")] + Array(repeating: .null, count: 5))
        #expect((handshake == .unfit("this is Redis 4; upgrade it to Redis 5 or later")) == version.hasPrefix("4"))
    }

    @Test("The endpoint ? in CLUSTER SLOTS is not the member that has sent it")
    func unknownEndpoint() throws {
        func range(_ slot: Int64, details: [Reply]) -> Reply {
            .list([.integer(slot), .integer(slot), .list([.text("?"), .integer(7_000), .text("id"), .list(details)])])
        }
        let reply = Reply.list([range(0, details: [.text("ip"), .text("10.0.0.2")]), range(1, details: [])])
        let map = try SlotMap(reply, from: .tcp(host: "sender", port: 7_000))
        #expect([0, 1].map { map.owner(of: $0)?.endpoint } == [.tcp(host: "10.0.0.2", port: 7_000), nil])
    }
}
