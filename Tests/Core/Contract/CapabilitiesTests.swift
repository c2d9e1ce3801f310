import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct CapabilitiesTests {
    private static let stores = [Capabilities.redis, .postgreSQL, .mariaDB, .etcd]

    @Test("Only etcd has no wall clock to read")
    func clocks() {
        #expect(Self.stores.map { $0.refusal(of: Command(asking: .clock)) == nil } == [true, true, true, false])
    }
}
