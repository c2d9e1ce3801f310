import RedlockPlatform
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

    @Test("A socket that was refused does not win, and the next address waits for its turn")
    func refused() throws {
        let addresses = try SocketAddress.resolve(host: "127.0.0.1", port: 1, numeric: true).get()
        var race = AddressRace(addresses + addresses)
        let start = BootClock.nanoseconds
        let socket = try #require(race.startNext() as Int32?)
        #expect(race.nextStart ?? 0 >= start + 250_000_000)
        var entry = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
        #expect(unsafe poll(&entry, 1, 60_000) == 1)
        #expect(race.finish(socket) == false && race.error == ECONNREFUSED && race.sockets.isEmpty)
    }

    @Test("A connection sends small writes at once, and knows its peer")
    func connected() throws {
        let cluster = try LocalCluster(nodes: 1)
        let addresses = try SocketAddress.resolve(host: "127.0.0.1", port: cluster.nodes[0].port, numeric: true).get()
        let socket = try addresses[0].connectedSocket().get()
        defer { close(socket) }
        var entry = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
        #expect(unsafe poll(&entry, 1, 60_000) == 1)
        var isOn: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        _ = unsafe getsockopt(socket, Int32(IPPROTO_TCP), TCP_NODELAY, &isOn, &size)
        #expect(isOn != 0 && SocketAddress(peerOf: socket)?.numericHost == "127.0.0.1")
        #expect(!SocketAddress.isRefused(host: "127.0.0.1", port: cluster.nodes[0].port))
        #expect(SocketAddress.isRefused(host: "127.0.0.1", port: 1) && !SocketAddress.isRefused(host: "", port: 1))
    }
}
