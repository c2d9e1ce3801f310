internal import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// A synchronous connection to a Redis server. Each call blocks the calling thread, and all calls share one deadline.
///
/// The connection chooses among a host's addresses as ``RedisSocket`` does, and uses the same command formatter and
/// reply parser.
package struct BlockingConnection: ~Copyable {
    package enum Failure: Error, Hashable, Sendable {
        /// The host name cannot be resolved, for the given reason.
        case name(String)
        /// The node cannot be reached, for the given reason.
        case unreachable(String)
        case refused
        case noDescriptor(String)
        /// The connection was not established before the deadline.
        case connectTimedOut
        /// No reply was received before the deadline.
        case answerTimedOut
        /// The connection was closed, for the given reason.
        case ended(String)
        case tls(TLSFailure)
        /// The reply is not valid in the Redis protocol.
        case notRedis(String)
    }

    private static let readBytes = 16_384

    private let descriptor: Int32
    /// The deadline for all calls, in nanoseconds of ``BootClock``. A caller that sends many commands can extend the
    /// deadline before each command.
    package var deadline: Int64
    private let reader: ReplyReader
    private var formatter = CommandFormatter()
    let security: (any TransportSecurity)?

    /// Connects to the server, or fails at the deadline (in nanoseconds of ``BootClock``). Only the DNS lookup can
    /// block beyond the deadline.
    package init(to address: NodeAddress, until deadline: Int64, expecting content: ReplyReader.Content = .answers)
        throws(Failure)
    {
        try self.init(to: address, by: TLSConnector(for: address), until: deadline, expecting: content)
    }

    init(
        to address: NodeAddress, by connector: TLSConnector?, until deadline: Int64,
        expecting content: ReplyReader.Content = .answers
    ) throws(Failure) {
        let addresses = try Self.addresses(of: address)
        let security = try Self.withTLS { () throws(TLSFailure) in
            try connector?.readFiles()
            return try connector?.connect()
        }
        let descriptor = try Self.dial(addresses, until: deadline)
        do throws(Failure) {
            if let security { try Self.secure(descriptor, security: security, until: deadline) }
        } catch {
            _ = close(descriptor)
            throw error
        }
        self.descriptor = descriptor
        self.deadline = deadline
        self.security = security
        reader = ReplyReader(expecting: content)
    }

    private static func addresses(of address: NodeAddress) throws(Failure) -> [SocketAddress] {
        switch address.endpoint {
        case .unix(let path): return [SocketAddress(path: path)]
        case .tcp(let host, let port):
            let found = SocketAddress.resolve(host: host, port: port, numeric: false)
            return try found.mapError { Failure.name($0.description) }.get()
        }
    }

    /// Sends bytes on a new connection, and returns the first byte of the response; nil if there is no response.
    static func firstByte(from address: NodeAddress, to bytes: [UInt8], until deadline: Int64) -> UInt8? {
        do throws(Failure) {
            let descriptor = try dial(addresses(of: address), until: deadline)
            defer { _ = close(descriptor) }
            try send(bytes, to: descriptor, until: deadline)
            return try receive(from: descriptor, until: deadline).first
        } catch {
            return nil
        }
    }

    private static func dial(_ addresses: [SocketAddress], until deadline: Int64) throws(Failure) -> Int32 {
        var race = AddressRace(addresses)
        defer { race.close() }
        race.startNext()
        while !race.sockets.isEmpty {
            let ready = wait(for: race.sockets, events: POLLOUT, until: min(race.nextStart ?? deadline, deadline))
            if let ready, race.finish(ready) { return ready }
            guard BootClock.nanoseconds < deadline else { throw .connectTimedOut }
            race.startNext()
        }
        throw failure(race.error)
    }

    private static func secure(
        _ descriptor: Int32, security: any TransportSecurity, until deadline: Int64
    ) throws(Failure) {
        while true {
            let isDone = try withTLS(security.handshake)
            try sendOutput(of: security, to: descriptor, until: deadline)
            if isDone { return }
            let bytes = try receive(from: descriptor, until: deadline)
            guard !bytes.isEmpty else { throw .ended("the node closed the connection during the TLS handshake") }
            unsafe bytes.withUnsafeBytes(security.receive)
        }
    }

    private static func withTLS<Value>(_ body: () throws(TLSFailure) -> Value) throws(Failure) -> Value {
        do { return try body() } catch { throw .tls(error) }
    }

    deinit {
        // Shut down the socket first. `close` alone does not end the connection while a child process that is just
        // starting has a copy of the descriptor.
        _ = shutdown(descriptor, Int32(SHUT_RDWR))
        _ = close(descriptor)
    }

    private static func failure(_ number: Int32) -> Failure {
        switch number {
        case ECONNREFUSED: .refused
        case EMFILE, ENFILE: .noDescriptor("cannot create a socket: \(describeError(number))")
        default: .unreachable(describeError(number))
        }
    }

    /// Waits until the descriptor is ready. Returns false if the deadline passes first.
    private static func wait(for descriptor: Int32, events: Int32, until deadline: Int64) -> Bool {
        wait(for: [descriptor], events: events, until: deadline) != nil
    }

    /// Returns the first descriptor that is ready; nil if the deadline passes first.
    private static func wait(for descriptors: [Int32], events: Int32, until deadline: Int64) -> Int32? {
        var entries = descriptors.map { pollfd(fd: $0, events: Int16(events), revents: 0) }
        while true {
            let left = deadline - BootClock.nanoseconds
            guard left > 0 else { return nil }
            let milliseconds = Int32(min((left + 999_999) / 1_000_000, Int64(Int32.max)))
            if unsafe poll(&entries, nfds_t(descriptors.count), milliseconds) > 0 {
                return entries.first { $0.revents != 0 }?.fd
            }
        }
    }
}

extension BlockingConnection {
    /// Sends commands in one write, and waits for a reply to each.
    package mutating func ask(_ commands: [[String]]) throws(Failure) -> [Reply] {
        try ask(commands.map { $0.words })
    }

    package mutating func ask(_ commands: [[[UInt8]]]) throws(Failure) -> [Reply] {
        var bytes: [UInt8] = []
        for command in commands { bytes += formatter.format(command) }
        return try ask(formatted: bytes, count: commands.count)
    }

    /// Sends `count` formatted commands in one write, and waits for a reply to each.
    package mutating func ask(formatted bytes: [UInt8], count: Int) throws(Failure) -> [Reply] {
        var problem: Failure?
        do { try send(bytes) } catch { problem = error }
        var replies: [Reply] = []
        do throws(Failure) {
            while replies.count < count { replies.append(try nextReply()) }
        } catch {
            // A TLS error may explain why the server rejected the client. Other read errors usually say only
            // "connection closed", so prefer the write error (`problem`) if no reply has arrived.
            if case .tls = error { throw error }
            throw replies.isEmpty ? problem ?? error : error
        }
        return replies
    }

    package mutating func ask(_ command: String...) throws(Failure) -> Reply {
        try ask([command])[0]
    }

    private func send(_ bytes: [UInt8]) throws(Failure) {
        guard let security else { return try Self.send(bytes, to: descriptor, until: deadline) }
        try Self.withTLS { () throws(TLSFailure) in try security.write(bytes) }
        try Self.sendOutput(of: security, to: descriptor, until: deadline)
    }

    private static func sendOutput(of security: any TransportSecurity, to descriptor: Int32, until deadline: Int64)
        throws(Failure)
    {
        var sealed: [UInt8] = []
        security.takeOutput(into: &sealed)
        try send(sealed, to: descriptor, until: deadline)
    }

    private static func send(_ bytes: [UInt8], to descriptor: Int32, until deadline: Int64) throws(Failure) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let sent = unsafe rest.withUnsafeBytes {
                unsafe RedlockPlatform.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            if sent >= 0 {
                rest = rest.dropFirst(sent)
            } else if errno == EAGAIN {
                guard wait(for: descriptor, events: POLLOUT, until: deadline) else { throw .answerTimedOut }
            } else if errno != EINTR {
                throw .ended(describeError(errno))
            }
        }
    }

    /// Waits for bytes from the socket. Returns an empty slice if the peer has closed the connection.
    private static func receive(from descriptor: Int32, until deadline: Int64) throws(Failure) -> ArraySlice<UInt8> {
        var buffer = [UInt8](repeating: 0, count: readBytes)
        while wait(for: descriptor, events: POLLIN, until: deadline) {
            let count = unsafe recv(descriptor, &buffer, buffer.count, 0)
            if count >= 0 { return buffer[..<count] }
            guard errno == EINTR || errno == EAGAIN else { throw .ended(describeError(errno)) }
        }
        throw .answerTimedOut
    }

    private func nextReply() throws(Failure) -> Reply {
        while true {
            if let reply = try parse(reader.next) { return reply }
            let bytes = try receivePlaintext()
            guard !bytes.isEmpty else { throw .ended("the node closed the connection") }
            try parse { unsafe try bytes.withUnsafeBytes(reader.feed) }
        }
    }

    private func parse<Value>(_ step: () throws -> Value) throws(Failure) -> Value {
        do { return try step() } catch { throw .notRedis("\(error)") }
    }

    /// Waits for bytes, and decrypts them if the connection uses TLS. Returns an empty slice if the peer has closed the
    /// connection.
    private func receivePlaintext() throws(Failure) -> ArraySlice<UInt8> {
        guard let security else { return try Self.receive(from: descriptor, until: deadline) }
        while true {
            let record = try decryptRecord(security)
            guard record.isEmpty else { return record }
            let sealed = try Self.receive(from: descriptor, until: deadline)
            guard !sealed.isEmpty else { return [] }
            unsafe sealed.withUnsafeBytes(security.receive)
        }
    }

    /// Decrypts the next TLS record. Returns an empty slice if no complete record has been received.
    private func decryptRecord(_ security: any TransportSecurity) throws(Failure) -> ArraySlice<UInt8> {
        var buffer = [UInt8](repeating: 0, count: Self.readBytes)
        do throws(TLSFailure) {
            let count = unsafe try buffer.withUnsafeMutableBufferPointer { bytes throws(TLSFailure) in
                unsafe try security.read(into: UnsafeMutableRawBufferPointer(bytes))
            }
            return buffer[..<count]
        } catch {
            throw error.kind == .closed ? .ended(error.description) : .tls(error)
        }
    }
}
