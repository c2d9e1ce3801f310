internal import RedlockPlatform

/// Connects to one of the IP addresses of a host name.
///
/// The addresses may lead to different servers, so all clients must prefer the same one. But a dead address must not
/// hide the others. The rule, from RFC 8305: *try the addresses in order (``AddressOrder``), and start the next attempt
/// when the previous one has failed or has taken 250 ms. The first connection that is accepted wins.*
///
/// The caller waits until one of the ``sockets`` is writable or ``nextStart`` is reached, and calls ``close()`` at the
/// end.
package struct AddressRace {
    /// The delay before the next address is tried, in nanoseconds.
    private static let delay: Int64 = 250_000_000

    private var untried: ArraySlice<SocketAddress>
    private var lastStart: Int64 = 0
    /// The sockets that are still connecting.
    package private(set) var sockets: [Int32] = []
    /// The `errno` value of the last failure.
    package private(set) var error = EADDRNOTAVAIL

    package init(_ addresses: [SocketAddress]) { untried = addresses[...] }

    /// The time at which to call ``startNext()`` unless a socket fails earlier, in nanoseconds of ``BootClock``; nil if
    /// no address is left.
    package var nextStart: Int64? { untried.isEmpty ? nil : lastStart + Self.delay }

    /// Starts connecting to the next address, skipping addresses that fail immediately. Returns the new socket, or nil
    /// if no address is left.
    @discardableResult
    package mutating func startNext() -> Int32? {
        while let address = untried.popFirst() {
            switch address.connectedSocket() {
            case .success(let socket):
                sockets.append(socket)
                lastStart = BootClock.nanoseconds
                return socket
            case .failure(let failure): error = failure.number
            }
        }
        return nil
    }

    /// Removes a writable socket from the race. If the socket is connected, returns true, and the caller owns it.
    /// Otherwise closes the socket.
    package mutating func finish(_ socket: Int32) -> Bool {
        sockets.removeAll { $0 == socket }
        var number: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        _ = unsafe getsockopt(socket, SOL_SOCKET, SO_ERROR, &number, &size)
        guard number != 0 else { return true }
        error = number
        _ = RedlockPlatform.close(socket)
        return false
    }

    /// Closes the sockets that are still connecting.
    package mutating func close() {
        for socket in sockets { _ = RedlockPlatform.close(socket) }
        sockets = []
        untried = []
    }
}
