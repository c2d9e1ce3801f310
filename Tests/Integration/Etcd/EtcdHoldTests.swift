#if Etcd
import Redlock
import RedlockAdmin
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockEtcd
@testable import RedlockIntegrationSupport

@Suite("A minimum hold on etcd", .timeLimit(.minutes(2)), .throttled(.servers))
struct EtcdHoldTests {
    @Test("A restart of etcd does not prolong the hold", .slowInCI("it waits for the hold"), arguments: [true, false])
    func restart(isReleased: Bool) async throws {
        let server = try await EtcdServer.start()
        let (holder, rival) = (try Redlock.forTest([server.url]), try Redlock.forTest([server.url]))
        let start = ContinuousClock.now
        let lease = try await holder.acquire(
            "job", .exclusive(holdingAtLeast: .seconds(24)), ttl: .seconds(5), waitingUpTo: .zero, autoRenew: false)
        if isReleased { await lease.release() }
        try await eventually("half of the hold is over") { server.lifetime(of: "job") < .seconds(12) }
        try await server.restart()
        try await eventually("the lock is free") { (try? await rival.status(of: "job"))?.state == .free }
        #expect(.now - start >= .seconds(24) && server.value(of: "job") != nil, "the key outlasts the hold")
        try await rival.withLock("job", ttl: .seconds(5), waitingUpTo: .zero) { _ in }
        await lease.release()
        for client in [holder, rival] { await client.shutdown() }
    }

    @Test("A hold that exceeds the longest TTL in a lease ID can be renewed")
    func longHold() async throws {
        let server = try await EtcdServer.start()
        let holder = try Redlock.forTest([server.url])
        try await holder.withLock("job", .exclusive(holdingAtLeast: .seconds(90 * 86_400)), waitingUpTo: .zero) {
            try await $0.extend()
            #expect(server.lifetime(of: "job") > .seconds(89 * 86_400))
        }
        await holder.shutdown()
    }

    @Test("A wall clock that is ahead ends a hold, but not the holder's lease")
    func wrongClock() {
        let renewed = EtcdHold(seconds: 840, leaseSeconds: 30, date: 0)
        #expect(renewed.remaining(ofLease: 841, at: 100_000) == 31)
        #expect(renewed.remaining(ofLease: 810, at: 100_000) == 0)
        #expect(renewed.remaining(ofLease: 810, at: 800) == 42)
        #expect(EtcdHold(seconds: 840, leaseSeconds: nil, date: 0).remaining(ofLease: 841, at: 842) == 0)
    }
}
#endif
