import Testing

@testable import RedlockCore

@Suite struct CapabilitiesTests {
    private static let stores = [Capabilities.redis, .postgreSQL, .mariaDB, .etcd]

    @Test("Only Redis and PostgreSQL pass on an announcement")
    func channels() {
        let announcement = Command(.announce, key: [1], token: Token(number: 1))
        #expect(Self.stores.map { $0.refusal(of: announcement) == nil } == [true, true, false, false])
    }

    @Test("Only etcd has no wall clock to read")
    func clocks() {
        #expect(Self.stores.map { $0.refusal(of: Command(asking: .clock)) == nil } == [true, true, true, false])
    }
}
