#if PostgreSQL || MySQL || Etcd
internal import RedlockPlatform

/// Watches a socket that belongs to a client library, which may close it at any time.
///
/// What is watched is a copy of the descriptor: epoll would lose a descriptor that the library closes, and a new one may have the
/// same number.
package final class ForeignSocket {
    private let loop: EventLoop
    private let descriptor: Int32
    private var watch: EventLoop.WatchID?
    private var interest: EventLoop.Interest

    /// - Parameter handler: Called when the socket may be read, may be written if that is of interest, or has failed.
    package init(
        _ socket: Int32, interest: EventLoop.Interest, loop: EventLoop, handler: @escaping () -> Void
    ) throws(EventLoop.SystemError) {
        self.loop = loop
        self.interest = interest
        descriptor = fcntl(socket, F_DUPFD_CLOEXEC, 0)
        guard descriptor >= 0 else {
            throw EventLoop.SystemError(description: "cannot duplicate a file descriptor: \(describeError(errno))")
        }
        do throws(EventLoop.SystemError) {
            watch = try loop.watch(descriptor, interest: interest) { _ in handler() }
        } catch {
            _ = RedlockPlatform.close(descriptor)
            throw error
        }
    }

    deinit {
        precondition(watch == nil, "a socket must be closed before it is released")
    }

    package func change(to interest: EventLoop.Interest) {
        guard interest != self.interest, let watch else { return }
        self.interest = interest
        loop.change(watch, to: interest)
    }

    /// Lets the system send what it has taken, and nothing more.
    package func finishSending() {
        _ = shutdown(descriptor, Int32(SHUT_WR))
    }

    /// Ends the watch. The library's own descriptor stays open.
    ///
    /// - Parameter discardUnsent: Whether to drop what the system has not sent yet, once the library closes the socket.
    package func close(discardUnsent: Bool = false) {
        guard let watch else { return }
        loop.unwatch(watch)
        self.watch = nil
        if discardUnsent {
            var reset = linger(l_onoff: 1, l_linger: 0)
            _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
            // The library can send nothing more.
            _ = shutdown(descriptor, Int32(SHUT_RDWR))
        }
        _ = RedlockPlatform.close(descriptor)
    }
}
#endif
