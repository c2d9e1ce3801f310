import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIO

@Suite(.throttled(.servers))
struct AddressRaceTests {
    /// The number of a closed descriptor may belong to another connection by the time of a second `close`.
    @Test("A closed race has no socket to close again, and starts no other")
    func closed() throws {
        let cluster = try LocalCluster(nodes: 1)
        let addresses = try SocketAddress.resolve(host: "127.0.0.1", port: cluster.nodes[0].port, numeric: true).get()
        var race = AddressRace(addresses + addresses)
        race.startNext()
        #expect(race.sockets.count == 1 && race.nextStart != nil)
        race.close()
        #expect(race.sockets.isEmpty && race.nextStart == nil)
    }
}
