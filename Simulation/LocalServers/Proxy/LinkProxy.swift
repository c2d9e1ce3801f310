internal import Dispatch
package import RedlockPlatform

/// The settings of a link: the network path between one client and one server. Times are in nanoseconds.
package struct LinkSettings: Sendable {
    /// One way, for every message.
    package var delay: Int64 = 0
    /// Added to the delay: evenly distributed between zero and this.
    package var jitter: Int64 = 0
    package var extraDelay: Int64 = 0
    /// How many of a thousand messages TCP has to send again.
    package var loss: Int64 = 0
    /// How long the server takes for each message, one after the other.
    package var service: Int64 = 0
    /// The most bytes that travel as one message. Small messages show how a client puts them together.
    package var largestMessage = 65_536
    /// Whether the server sends the first message, like MariaDB.
    package var serverSpeaksFirst = false
    /// The link is blocked in a direction while its count is above zero.
    package var blocksToServer = 0
    package var blocksToClient = 0
    /// Where the server listens.
    package var host: String
    package var port: UInt16

    package init(host: String = "127.0.0.1", port: UInt16) {
        self.host = host
        self.port = port
    }
}

/// The network of one client: a listener on the loopback interface for each server, and the connections through it.
///
/// It behaves like TCP: order holds within a connection, lost messages arrive later, and what a partition keeps back
/// arrives after it, the end of a connection too. It has one thread, which blocks for nothing but the lookup of a
/// server's name.
///
/// With a certificate it ends the TLS connections of its clients: servers get clear bytes, and the tap sees them. A
/// network fault still affects the encrypted bytes between proxy and client.
package final class LinkProxy: Sendable {
    /// What watches the bytes that clients send. Both closures are called on the proxy's thread.
    package struct Tap: Sendable {
        /// Makes the inspector of a new connection to a server. The inspector gets the bytes and the time (nanoseconds
        /// of the boot clock) and returns a mark for them, or nil.
        package var inspector: @Sendable (_ server: Int) -> (_ bytes: [UInt8], _ time: Int64) -> Int?
        /// Marked bytes were delivered after their client had given the connection up.
        package var late: @Sendable (_ mark: Int, _ server: Int, _ time: Int64) -> Void

        package init(
            inspector: @escaping @Sendable (_ server: Int) -> (_ bytes: [UInt8], _ time: Int64) -> Int?,
            late: @escaping @Sendable (_ mark: Int, _ server: Int, _ time: Int64) -> Void
        ) {
            self.inspector = inspector
            self.late = late
        }
    }

    private struct Shared {
        var links: [LinkSettings]
        var orders = ProxyOrders()
        var isStopped = false
    }

    /// Where the client finds each server, on the loopback interface.
    package let ports: [UInt16]
    private let listeners: [Int32]
    private let security: ServerSecurityMaker?
    private let shared: Locked<Shared>
    private let wake: (own: Int32, proxy: Int32)
    private let finished = DispatchSemaphore(value: 0)

    /// - Parameter certificate: If it is given, clients connect by TLS. That needs the package trait TLS.
    package init(links: [LinkSettings], certificate: ProxyCertificate? = nil) throws(Sockets.Failure) {
        if let certificate { security = try ServerSecurityMaker(certificate) } else { security = nil }
        wake = try Sockets.pair()
        var listeners: [Int32] = []
        var ports: [UInt16] = []
        for _ in links {
            let (descriptor, port) = try Sockets.listen()
            listeners.append(descriptor)
            ports.append(port)
        }
        self.listeners = listeners
        self.ports = ports
        shared = Locked(Shared(links: links))
    }

    /// Starts the proxy's thread. Jitter and loss are drawn from the seed.
    package func start(seed: UInt64 = 0, tap: Tap? = nil) throws(ThreadError) {
        try startThread { [self] in
            var loop = ProxyLoop(
                listeners: listeners, wake: wake.proxy, security: security, seed: seed, tap: tap)
            while serve(&loop) { loop.wait() }
            loop.end()
            finished.signal()
        }
    }

    /// One turn; false after ``stop()``. A change of a link waits for the turn: nothing after the change follows the
    /// old settings.
    private func serve(_ loop: inout ProxyLoop) -> Bool {
        shared.withLock { shared in
            guard !shared.isStopped else { return false }
            loop.serve(shared.links, orders: shared.orders)
            shared.orders = ProxyOrders()
            return true
        }
    }

    package func change(_ node: Int, _ change: (inout LinkSettings) -> Void) {
        shared.withLock { change(&$0.links[node]) }
        poke()
    }

    /// Ends all connections to a server as a reset does: some of what is under way arrives, the rest is lost.
    package func reset(_ node: Int) {
        order { $0.resets.insert(node) }
    }

    /// Ends the next connection to a server that sends its client more than this number of bytes: the client gets so
    /// many bytes, and then a reset or the end of the stream.
    package func cut(_ node: Int, after bytes: Int, byReset: Bool) {
        order { $0.cuts[node] = ProxyOrders.Cut(bytesLeft: bytes, isReset: byReset) }
    }

    /// Changes the keys of all TLS connections to a server. They must use TLS 1.3.
    package func renewKeys(_ node: Int) {
        order { $0.renewals.insert(node) }
    }

    private func order(_ change: (inout ProxyOrders) -> Void) {
        shared.withLock { change(&$0.orders) }
        poke()
    }

    /// Ends all connections and the thread, and waits for that. A second call does nothing.
    package func stop() {
        let isFirst = shared.withLock { shared in
            defer { shared.isStopped = true }
            return !shared.isStopped
        }
        guard isFirst else { return }
        poke()
        finished.wait()
        close(wake.own)
        close(wake.proxy)
    }

    private func poke() {
        var byte: UInt8 = 1
        _ = unsafe send(wake.own, &byte, 1, Int32(MSG_DONTWAIT) | Int32(MSG_NOSIGNAL))
    }
}
