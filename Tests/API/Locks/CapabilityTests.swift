import Redlock
import RedlockCore
import RedlockTestSupport
import Testing

@Suite(.throttled(.tasks))
struct CapabilityTests {
    @Test("A request is accepted only if a quorum of each node list supports its lock kind and TTL")
    func quorum() {
        func isPossible(_ stores: [Capabilities], _ mode: Mode = .shared, ttl: Int64 = 5_000, lists: [NodeSet] = [])
            -> Bool
        {
            let request = AcquireRequest(key: [1], ttl: .milliseconds(ttl), deadline: .distantFuture, mode: mode)
            return stores.problem(with: request, lists: lists) == nil
        }
        #expect(isPossible([.redis, .redis, .etcd], ttl: 10))
        #expect(!isPossible([.redis, .redis, .etcd], lists: [NodeSet(first: 2), NodeSet(2)]))
        #expect(!isPossible([.redis, .mariaDB, .postgreSQL]))
        #expect(isPossible([.etcd], .exclusive))
        #expect(!isPossible([.etcd], .exclusive, ttl: 4_999))
    }

    #if Etcd && PostgreSQL && MySQL
    @Test(
        "A lock kind that the store does not support is refused at once, without a connection", .timeLimit(.minutes(1)),
        arguments: ["etcd://127.0.0.1:1", "postgres://127.0.0.1:1/a", "mysql://127.0.0.1:1/a"])
    func atOnce(node: String) async throws {
        let redlock = try Redlock(nodes: [node])
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", .shared, ttl: .seconds(10), waitingUpTo: .seconds(7_200), autoRenew: false)
        }
        #expect(error?.code == .invalidArgument)
        #expect(error?.message.contains("a shared lock needs Redis") == true)
    }
    #endif
}
