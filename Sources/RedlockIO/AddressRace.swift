internal import RedlockPlatform

/// Connects to one of the addresses of a name.
///
/// The addresses may lead to different servers, so all clients must prefer the same one. But a dead address must not hide the others. The
/// rule, from RFC 8305: *try them in the resolver's order, and begin the next one when the last has failed or has taken 250 ms. The first
/// connection that is accepted wins.*
///
/// The owner waits until one of the ``sockets`` is writable or ``nextStart`` has come, and calls ``close()`` at the end.
package struct AddressRace {
    /// In nanoseconds.
    private static let delay: Int64 = 250_000_000

    private var untried: ArraySlice<SocketAddress>
    private var lastStart: Int64 = 0
    /// The sockets that are still connecting.
    package private(set) var sockets: [Int32] = []
    /// The error number of the last failure.
    package private(set) var error = EADDRNOTAVAIL

    package init(_ addresses: [SocketAddress]) { untried = addresses[...] }

    /// When to call ``startNext()`` unless a socket fails before, in nanoseconds of ``BootClock``; nil if no address is left.
    package var nextStart: Int64? { untried.isEmpty ? nil : lastStart + Self.delay }

    /// Begins to connect to the next address that does not fail at once. Returns its socket; nil if there is none.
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

    /// Takes a socket that has become writable out of the race, and returns whether it is connected. If so, it now belongs to the caller.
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
