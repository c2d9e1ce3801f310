internal import RedlockCore
internal import RedlockPlatform

/// The order in which dials try the IP addresses of one host name.
///
/// A proxy that is frozen, or has lost its server, still accepts connections. If every dial began with that proxy, it
/// would hide a healthy one. But the addresses may also lead to different servers by mistake, so all clients must
/// prefer the same address.
///
/// The rule: *use the resolver's order. If an address accepted a dial, but no working server has answered there, the
/// next dial begins with the following address.*
///
/// A dial in progress looks like one that has failed. So one order must serve only dials that begin after the previous
/// one has ended or is late. Subscriptions and lookups have their own.
///
/// For example, A is frozen and B is healthy. A accepts a dial at 0 s, and the dial at 2 s succeeds on B. The regular
/// dial at 18 s begins with A again.
package struct AddressOrder: Sendable {
    /// The IP address that accepted the latest dial. SQL servers are dialled on other threads.
    private let accepted = Locked<String?>(nil)

    package init() {}

    /// Whether the next dial may differ from the resolver's order.
    package var hasFailure: Bool { accepted.withLock { $0 != nil } }

    /// Returns the addresses in the order for a new dial.
    package func arrange(_ addresses: [SocketAddress]) -> [SocketAddress] {
        guard let failed = accepted.withLock({ $0.take() }),
            let index = addresses.firstIndex(where: { $0.numericHost == failed })
        else { return addresses }
        return Array(addresses[(index + 1)...] + addresses[...index])
    }

    /// Records the address that has accepted a dial. Nil stands for a connection that has failed already.
    package func recordConnection(to peer: SocketAddress?) {
        let host = peer?.numericHost
        accepted.withLock { $0 = host }
    }

    /// Restores the resolver's order if a server has accepted or rejected the client. Copies that older dials still use
    /// no longer affect this order.
    package mutating func observe(_ event: ConnectionEvent) {
        switch event {
        case .connected, .closed(_, kind: .denied), .closed(_, kind: .turnedAway): self = AddressOrder()
        default: break
        }
    }
}
