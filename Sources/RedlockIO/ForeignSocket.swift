#if PostgreSQL || MySQL || Etcd
internal import RedlockPlatform

/// Watches a socket that is owned by a client library, which may close the socket at any time.
///
/// When the library closes its descriptor, epoll stops watching it, and a new descriptor may get the same number. So
/// the event loop watches a duplicate of the descriptor instead.
package final class ForeignSocket {
    private let loop: EventLoop
    private let descriptor: Int32
    private var watch: EventLoop.WatchID?
    private var writes: Bool

    /// Duplicates the library's descriptor, and starts watching the duplicate.
    ///
    /// - Parameter handler: Called when the socket is readable, has failed, or is writable while `writes` is true.
    package init(
        _ socket: Int32, writes: Bool, loop: EventLoop, handler: @escaping () -> Void
    ) throws(EventLoop.SystemError) {
        self.loop = loop
        self.writes = writes
        descriptor = fcntl(socket, F_DUPFD_CLOEXEC, 0)
        guard descriptor >= 0 else {
            throw EventLoop.SystemError(description: "cannot duplicate a file descriptor: \(describeError(errno))")
        }
        do throws(EventLoop.SystemError) {
            watch = try loop.watch(descriptor, writes: writes) { _ in handler() }
        } catch {
            _ = RedlockPlatform.close(descriptor)
            throw error
        }
    }

    deinit {
        precondition(watch == nil, "a socket must be closed before it is released")
    }

    package func change(writes: Bool) {
        guard writes != self.writes, let watch else { return }
        self.writes = writes
        loop.change(watch, writes: writes)
    }

    /// Shuts down the socket for writing. The kernel still sends the bytes that it has buffered.
    package func finishSending() {
        _ = shutdown(descriptor, Int32(SHUT_WR))
    }

    /// Stops watching the socket. The library's own descriptor stays open.
    ///
    /// - Parameter discardUnsent: Whether the kernel should discard unsent bytes when the library closes the socket.
    package func close(discardUnsent: Bool = false) {
        guard let watch else { return }
        loop.unwatch(watch)
        self.watch = nil
        if discardUnsent {
            var reset = linger(l_onoff: 1, l_linger: 0)
            _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
            // Shut down the socket, so that the library cannot send anything more.
            _ = shutdown(descriptor, Int32(SHUT_RDWR))
        }
        _ = RedlockPlatform.close(descriptor)
    }
}
#endif
