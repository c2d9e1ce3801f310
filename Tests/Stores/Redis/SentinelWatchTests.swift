import RedlockIO
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import RedlockRedis

@Suite(.throttled(.tasks))
struct SentinelWatchTests {
    @Test(
        "Sentinels confirm only the primary that they named, for 1.5 s from the question, and not if they are cut off")
    func confirmation() throws {
        let time = ManualTime()
        let watch = SentinelWatch(loop: try EventLoop(time: time))
        let (primary, other) = (try NodeAddress("redis://a"), try NodeAddress("redis://b"))
        var servers = Servers(primary: primary, informant: other)
        watch.record(servers, askedAt: time.nanoseconds - 1_500_000_000)
        #expect(watch.confirms(primary.endpoint) && !watch.confirms(other.endpoint))
        watch.record(servers, askedAt: time.nanoseconds - 1_500_000_001)
        #expect(!watch.confirms(primary.endpoint))
        servers.isCutOff = true
        watch.record(servers, askedAt: time.nanoseconds)
        #expect(!watch.confirms(primary.endpoint))
    }
}
