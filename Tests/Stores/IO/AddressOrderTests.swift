import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockIO

@Suite("The order in which dials try the addresses of a name", .throttled(.computation))
struct AddressOrderTests {
    private let addresses = (1...3).flatMap {
        (try? SocketAddress.resolve(host: "127.0.0.\($0)", port: 1, numeric: true).get()) ?? []
    }

    /// The last digit of each address, in the order of a new dial.
    private func next(in order: AddressOrder) -> String {
        String(order.arrange(addresses).compactMap { $0.numericHost?.last })
    }

    @Test("Each address that accepts a dial without an answer goes last, so that all addresses get a turn")
    func rotation() {
        let order = AddressOrder()
        #expect(next(in: order) == "123")
        for (index, expected) in ["231", "312", "123"].enumerated() {
            order.recordConnection(to: addresses[index])
            #expect(next(in: order) == expected)
        }
    }

    @Test("A failure changes the order of one dial only")
    func oneDial() {
        let order = AddressOrder()
        order.recordConnection(to: addresses[0])
        #expect([next(in: order), next(in: order)] == ["231", "123"])
    }

    @Test(
        "The resolver's order stays if a server has accepted or rejected the client",
        arguments: [(nil, "123"), (.denied, "123"), (.turnedAway, "123"), (.notReady, "231"), (.unreachable, "231")]
            as [(Outage?, String)])
    func answer(outage: Outage?, expected: String) {
        var order = AddressOrder()
        order.recordConnection(to: addresses[0])
        order.observe(outage.map { .closed(reason: "", kind: $0) } ?? .connected(.server(ServerInfo())))
        #expect(next(in: order) == expected)
    }

    @Test("A dial that connects after another has succeeded does not change the order")
    func cancelledDial() {
        var order = AddressOrder()
        let ofSlowDial = order
        order.observe(.connected(.server(ServerInfo())))
        ofSlowDial.recordConnection(to: addresses[0])
        #expect(next(in: order) == "123")
    }
}
