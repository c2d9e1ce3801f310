import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct CapabilitiesTests {
    private static let stores = [Capabilities.redis, .postgreSQL, .mariaDB, .etcd]

    @Test("Every store tells its time, but the keys of etcd do not depend on it")
    func clocks() {
        #expect(Self.stores.allSatisfy { $0.refusal(of: Command(asking: .clock)) == nil })
        #expect(Self.stores.map(\.hasWallClock) == [true, true, true, false])
    }
}
