import RedlockCore
import RedlockIO
import Testing

@testable import RedlockRedis

@Suite("Replicas that only the Sentinels know")
struct SentinelWatchTests {
    private static let second: Int64 = 1_000_000_000

    /// The result of a lookup whose Sentinel knows two replicas.
    private func servers(isCutOff: Bool) throws -> Servers {
        var servers = Servers(primary: try NodeAddress("redis://a"), informant: try NodeAddress("redis://b"))
        servers.knownReplicas = 2
        servers.isCutOff = isCutOff
        return servers
    }

    /// How many replicas count as listed, if the primary lists one.
    private func listed(by watch: SentinelWatch, at time: Int64) -> Int? {
        var facts = NodeFacts()
        facts.replicas = .init(following: 1)
        guard case .identity(.server(let facts)) = watch.completing([.identity(.server(facts))], at: time)[0] else {
            return nil
        }
        return facts.replicas?.listed
    }

    @Test("They count as listed only while no majority of the Sentinels has confirmed the primary for a second")
    func unconfirmed() throws {
        var watch = SentinelWatch()
        watch.beginLookup(at: 0)
        watch.record(try servers(isCutOff: false))
        #expect(listed(by: watch, at: 10 * Self.second) == 1)

        watch.beginLookup(at: 16 * Self.second)
        #expect(listed(by: watch, at: 17 * Self.second - 1) == 1)
        watch.beginLookup(at: 17 * Self.second)
        #expect(listed(by: watch, at: 17 * Self.second) == 2)

        watch.record(try servers(isCutOff: true))
        #expect(listed(by: watch, at: 18 * Self.second) == 2)
        watch.record(try servers(isCutOff: false))
        #expect(listed(by: watch, at: 18 * Self.second) == 1)
    }
}
