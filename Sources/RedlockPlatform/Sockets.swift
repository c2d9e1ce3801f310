/// The type of a socket.
package enum SocketKind {
    case stream
    case datagram

    /// `SOCK_STREAM` or `SOCK_DGRAM` as an integer. Glibc declares these constants as an enum, unlike other C
    /// libraries.
    package var number: Int32 {
        #if canImport(Glibc)
        Int32((self == .stream ? SOCK_STREAM : SOCK_DGRAM).rawValue)
        #else
        self == .stream ? SOCK_STREAM : SOCK_DGRAM
        #endif
    }
}

/// Creates a socket that is closed on exec. Returns -1 if that fails, with the reason in `errno`.
package func makeSocket(_ family: Int32, kind: SocketKind, blocks: Bool = true) -> Int32 {
    let descriptor = socket(family, kind.number | typeFlags(blocks: blocks), 0)
    if descriptor >= 0 { finishSocket(descriptor, blocks: blocks) }
    return descriptor
}

/// Creates two connected stream sockets that are closed on exec. Returns nil if that fails, with the reason in `errno`.
package func makeSocketPair(blocks: Bool = true) -> (Int32, Int32)? {
    var ends: [Int32] = [-1, -1]
    let type = SocketKind.stream.number | typeFlags(blocks: blocks)
    guard unsafe socketpair(AF_UNIX, type, 0, &ends) == 0 else { return nil }
    for end in ends { finishSocket(end, blocks: blocks) }
    return (ends[0], ends[1])
}

#if canImport(Glibc) && !PORTABLE
private func typeFlags(blocks: Bool) -> Int32 { Int32(SOCK_CLOEXEC.rawValue | (blocks ? 0 : SOCK_NONBLOCK.rawValue)) }

private func finishSocket(_: Int32, blocks _: Bool) {}
#else
private func typeFlags(blocks _: Bool) -> Int32 { 0 }

private func finishSocket(_ descriptor: Int32, blocks: Bool) {
    setFlags(of: descriptor, blocks: blocks)
    #if canImport(Darwin)
    var on: Int32 = 1
    _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_NOSIGPIPE, &on, socklen_t(MemoryLayout<Int32>.size))
    #endif
}

/// Sets close-on-exec, and optionally non-blocking mode, on a new descriptor. This is not atomic: a child that another
/// thread starts before this call still inherits the descriptor.
func setFlags(of descriptor: Int32, blocks: Bool) {
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    if !blocks { _ = fcntl(descriptor, F_SETFL, O_NONBLOCK) }
}
#endif

/// TCP keepalive settings. By default, the system sends the first probe after two idle hours. A NAT or a load balancer
/// would have dropped the connection by then.
package enum KeepAlive {
    /// The idle time before the first keepalive probe, in seconds. ``intervalSeconds`` is the time between probes.
    package static let idleSeconds: Int32 = 15
    package static let intervalSeconds: Int32 = 5
    /// The number of unanswered keepalive probes after which the connection is dropped.
    package static let probes: Int32 = 3

    /// Enables keepalive on a socket. Has no effect on a non-TCP socket.
    package static func enable(on descriptor: Int32) {
        func set(_ option: Int32, to value: Int32, level: Int32 = Int32(IPPROTO_TCP)) {
            var value = value
            _ = unsafe setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size))
        }
        set(SO_KEEPALIVE, to: 1, level: SOL_SOCKET)
        #if canImport(Darwin)
        set(TCP_KEEPALIVE, to: idleSeconds)
        #else
        set(TCP_KEEPIDLE, to: idleSeconds)
        #endif
        set(TCP_KEEPINTVL, to: intervalSeconds)
        set(TCP_KEEPCNT, to: probes)
    }
}
