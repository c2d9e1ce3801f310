internal import RedlockPlatform

/// Allocates free loopback ports that stay free while their server is down.
///
/// Linux assigns ports from 32768 upward to outgoing connections, so this type uses lower ports. Two processes that use
/// this type never get the same port: each process reserves whole blocks of ports, by keeping the first port of a block
/// bound for UDP until the process exits.
package enum FreePorts {
    /// A server in cluster mode also takes the port that is 10,000 higher.
    package static let range: Range<UInt16> = 10_000..<20_000
    private static let portsPerBlock = 50
    /// A process that has this many ports uses them again, the oldest first.
    private static let portsPerProcess = 4_000

    private static let state = Locked((ports: [UInt16](), given: 0))

    package static func next() throws -> UInt16 {
        try state.withLock { state in
            for _ in 0..<portsPerProcess {
                let index = state.given % portsPerProcess
                if index == state.ports.count {
                    guard let block = claimBlock() else { break }
                    state.ports += block
                }
                state.given += 1
                guard let descriptor = bound(to: state.ports[index], kind: .stream) else { continue }
                close(descriptor)
                return state.ports[index]
            }
            throw LocalNode.StartError(description: "cannot bind a port in \(range) on 127.0.0.1: error \(errno)")
        }
    }

    private static func claimBlock() -> Range<UInt16>? {
        stride(from: range.lowerBound, to: range.upperBound, by: portsPerBlock).shuffled()
            .first { bound(to: $0, kind: .datagram) != nil }
            .map { $0..<$0.advanced(by: portsPerBlock) }
    }

    /// A socket that has the port; nil if the port is in use.
    private static func bound(to port: UInt16, kind: SocketKind) -> Int32? {
        let descriptor = makeSocket(AF_INET, kind: kind)
        guard descriptor >= 0 else { return nil }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        address.sin_port = port.bigEndian
        let status = unsafe withUnsafeBytes(of: address) { bytes in
            unsafe bind(descriptor, bytes.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t(bytes.count))
        }
        if status == 0 { return descriptor }
        close(descriptor)
        return nil
    }
}
