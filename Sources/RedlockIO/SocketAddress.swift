internal import RedlockPlatform

/// An address that a socket can be connected to.
package struct SocketAddress: Sendable {
    let family: Int32
    /// A `sockaddr` of this family, as bytes.
    private let bytes: [UInt8]

    private init(_ address: UnsafePointer<sockaddr>, length: socklen_t) {
        family = unsafe Int32(address.pointee.sa_family)
        unsafe bytes = [UInt8](UnsafeRawBufferPointer(start: address, count: Int(length)))
    }

    /// The address of a Unix socket. ``NodeAddress`` has checked that the path fits.
    package init(path: String) {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &address.sun_path) { unsafe $0.copyBytes(from: path.utf8) }
        self = unsafe withUnsafeBytes(of: &address) {
            unsafe SocketAddress(
                $0.baseAddress!.assumingMemoryBound(to: sockaddr.self),
                length: socklen_t(MemoryLayout<sockaddr_un>.size))
        }
    }

    /// The address to which a socket is connected; nil if it is not connected.
    package init?(peerOf socket: Int32) {
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let peer = unsafe withUnsafeMutableBytes(of: &storage) { bytes in
            let address = unsafe bytes.baseAddress!.assumingMemoryBound(to: sockaddr.self)
            return unsafe getpeername(socket, address, &length) == 0 ? SocketAddress(address, length: length) : nil
        }
        guard let peer else { return nil }
        self = peer
    }

    /// Resolves a host to socket addresses. If `numeric` is true, accepts only IP addresses and never blocks. Otherwise
    /// blocks until the DNS lookup finishes.
    package static func resolve(host: String, port: UInt16, numeric: Bool) -> Result<[SocketAddress], ResolveError> {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = SocketKind.stream.number
        unsafe hints.ai_flags = AI_NUMERICSERV | (numeric ? AI_NUMERICHOST : AI_ADDRCONFIG)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = unsafe getaddrinfo(host, String(port), &hints, &list)
        guard status == 0 else {
            return .failure(ResolveError(description: "\(host): \(unsafe String(cString: gai_strerror(status)))"))
        }
        defer { unsafe freeaddrinfo(list) }
        var addresses: [SocketAddress] = []
        var entry = unsafe list
        while let info = unsafe entry {
            unsafe addresses.append(SocketAddress(info.pointee.ai_addr, length: info.pointee.ai_addrlen))
            unsafe entry = info.pointee.ai_next
        }
        return .success(addresses)
    }

    package struct ResolveError: Error, CustomStringConvertible {
        package var description: String
    }

    /// Returns an IPv6 address in its shortest form, so that two spellings of one address are recognized as one node.
    /// Other hosts are returned unchanged.
    static func canonical(_ host: String) -> String {
        var address = in6_addr()
        guard unsafe inet_pton(AF_INET6, host, &address) == 1 else { return host }
        return unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(INET6_ADDRSTRLEN)) { text in
            guard unsafe inet_ntop(AF_INET6, &address, text.baseAddress!, socklen_t(text.count)) != nil else {
                return host
            }
            return unsafe String(cString: text.baseAddress!)
        }
    }

    /// The IP address as text, for client libraries that open their own sockets; nil for a Unix socket.
    package var numericHost: String? {
        guard family != AF_UNIX else { return nil }
        return unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(NI_MAXHOST)) { text in
            let status = unsafe bytes.withUnsafeBytes {
                unsafe getnameinfo(
                    $0.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count), text.baseAddress!,
                    socklen_t(text.count), nil, 0, NI_NUMERICHOST)
            }
            return status == 0 ? unsafe String(cString: text.baseAddress!) : nil
        }
    }

    /// Returns a new non-blocking, close-on-exec socket that is connected or connecting to this address.
    package func connectedSocket() -> Result<Int32, SocketError> {
        let descriptor = makeSocket(family, kind: .stream, blocks: false)
        guard descriptor >= 0 else { return .failure(SocketError(number: errno)) }
        if family != AF_UNIX {
            var on: Int32 = 1
            let size = socklen_t(MemoryLayout<Int32>.size)
            // Disable Nagle's algorithm, so that small writes are sent immediately.
            _ = unsafe setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, size)
            KeepAlive.enable(on: descriptor)
        }
        let status = unsafe bytes.withUnsafeBytes {
            unsafe connect(descriptor, $0.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
        }
        guard status == 0 || errno == EINPROGRESS else {
            let number = errno
            _ = close(descriptor)
            return .failure(SocketError(number: number))
        }
        return .success(descriptor)
    }

    /// Whether every address of the host refuses a connection to the port (`ECONNREFUSED`) within 1 s. Blocks the
    /// calling thread.
    package static func isRefused(host: String, port: UInt16) -> Bool {
        let addresses = (try? resolve(host: host, port: port, numeric: false).get()) ?? []
        return !addresses.isEmpty && addresses.allSatisfy { $0.connectionError == ECONNREFUSED }
    }

    private var connectionError: Int32 {
        switch connectedSocket() {
        case .failure(let error): return error.number
        case .success(let descriptor):
            defer { _ = close(descriptor) }
            var entry = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            var number = ETIMEDOUT
            var size = socklen_t(MemoryLayout<Int32>.size)
            if unsafe poll(&entry, 1, 1_000) == 1 {
                _ = unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &number, &size)
            }
            return number
        }
    }

    package struct SocketError: Error, CustomStringConvertible {
        package var number: Int32
        package var description: String { describeError(number) }
    }
}
