internal import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// A connection to a node that blocks the calling thread, up to a deadline that covers all calls.
///
/// It tries the addresses of a host one by one, as ``RedisSocket`` does, and
/// uses the same formatter and reader.
package struct BlockingConnection: ~Copyable {
    package enum Failure: Error, Hashable, Sendable {
        /// The host name cannot be resolved. The text has the reason.
        case name(String)
        /// The node cannot be reached. The text has the reason.
        case unreachable(String)
        case refused
        case noDescriptor(String)
        /// There was no connection before the deadline.
        case connectTimedOut
        /// There was no answer before the deadline.
        case answerTimedOut
        /// The connection ended. The text has the reason.
        case ended(String)
        case tls(TLSFailure)
        /// The reply is not valid in the Redis protocol.
        case notRedis(String)
    }

    private static let readBytes = 16_384

    private let descriptor: Int32
    /// In nanoseconds of ``BootClock``. Callers with many questions move it before each of them.
    package var deadline: Int64
    private let reader: ReplyReader
    private var formatter = CommandFormatter()
    let security: (any TransportSecurity)?

    /// Connects before the deadline, in nanoseconds of ``BootClock``. Only the DNS lookup may take longer.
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
        let security: (any TransportSecurity)?
        do throws(TLSFailure) {
            try connector?.readFiles()
            security = try connector?.connect()
        } catch {
            throw .tls(error)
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
            switch SocketAddress.resolve(host: host, port: port, numeric: false) {
            case .success(let found): return found
            case .failure(let error): throw .name(error.description)
            }
        }
    }

    /// Sends bytes on a connection of its own, and returns the first byte of the answer; nil if there is none.
    static func firstByte(from address: NodeAddress, to bytes: [UInt8], until deadline: Int64) -> UInt8? {
        do throws(Failure) {
            let descriptor = try dial(addresses(of: address), until: deadline)
            defer { _ = close(descriptor) }
            guard send(bytes, to: descriptor, until: deadline) == nil else { return nil }
            var first: UInt8?
            _ = unsafe try receive(from: descriptor, until: deadline) { first = unsafe $0.first }
            return first
        } catch {
            return nil
        }
    }

    private static func dial(_ addresses: [SocketAddress], until deadline: Int64) throws(Failure) -> Int32 {
        var last = Failure.name("the host has no address")
        for address in addresses {
            switch dial(address, until: deadline) {
            case .success(let descriptor): return descriptor
            case .failure(let failure): last = failure
            }
        }
        throw last
    }

    private static func secure(
        _ descriptor: Int32, security: any TransportSecurity, until deadline: Int64
    ) throws(Failure) {
        while true {
            let isDone: Bool
            do throws(TLSFailure) {
                isDone = try security.handshake()
            } catch {
                throw .tls(error)
            }
            var bytes: [UInt8] = []
            security.takeOutput(into: &bytes)
            if let failure = send(bytes, to: descriptor, until: deadline) { throw failure }
            if isDone { return }
            if unsafe try receive(from: descriptor, until: deadline, { unsafe security.receive($0) }) == 0 {
                throw .ended("the node closed the connection during the TLS handshake")
            }
        }
    }

    deinit {
        // Close alone does not end the connection while a child process that is being started has a copy of the
        // descriptor.
        _ = shutdown(descriptor, Int32(SHUT_RDWR))
        _ = close(descriptor)
    }

    private static func dial(_ address: SocketAddress, until deadline: Int64) -> Result<Int32, Failure> {
        let descriptor: Int32
        switch address.connectedSocket() {
        case .success(let socket): descriptor = socket
        case .failure(let error): return .failure(failure(error.number))
        }
        guard wait(for: descriptor, events: POLLOUT, until: deadline) else {
            _ = close(descriptor)
            return .failure(.connectTimedOut)
        }
        var number: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        _ = unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &number, &size)
        guard number == 0 else {
            _ = close(descriptor)
            return .failure(failure(number))
        }
        return .success(descriptor)
    }

    private static func failure(_ number: Int32) -> Failure {
        switch number {
        case ECONNREFUSED: .refused
        case EMFILE, ENFILE: .noDescriptor(describeError(number))
        default: .unreachable(describeError(number))
        }
    }

    /// Returns false if the deadline passes first.
    private static func wait(for descriptor: Int32, events: Int32, until deadline: Int64) -> Bool {
        while true {
            let left = deadline - BootClock.nanoseconds
            guard left > 0 else { return false }
            var entry = pollfd(fd: descriptor, events: Int16(events), revents: 0)
            let milliseconds = Int32(min((left + 999_999) / 1_000_000, Int64(Int32.max)))
            if unsafe poll(&entry, 1, milliseconds) > 0 { return true }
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
        let problem = send(bytes)
        var replies: [Reply] = []
        do throws(Failure) {
            while replies.count < count { replies.append(try nextReply()) }
        } catch {
            // If the server refused this client, its reply or its TLS alert has the reason. Without them, the error of the
            // write is more precise than the end of the connection.
            if case .tls = error { throw error }
            throw replies.isEmpty ? problem ?? error : error
        }
        return replies
    }

    package mutating func ask(_ command: String...) throws(Failure) -> Reply {
        try ask([command])[0]
    }

    private func send(_ bytes: [UInt8]) -> Failure? {
        guard let security else { return Self.send(bytes, to: descriptor, until: deadline) }
        do throws(TLSFailure) {
            try security.write(bytes)
        } catch {
            return .tls(error)
        }
        var sealed: [UInt8] = []
        security.takeOutput(into: &sealed)
        return Self.send(sealed, to: descriptor, until: deadline)
    }

    private static func send(_ bytes: [UInt8], to descriptor: Int32, until deadline: Int64) -> Failure? {
        var rest = bytes[...]
        while !rest.isEmpty {
            let sent = unsafe rest.withUnsafeBytes {
                unsafe RedlockPlatform.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            if sent >= 0 {
                rest = rest.dropFirst(sent)
            } else if errno == EAGAIN {
                guard wait(for: descriptor, events: POLLOUT, until: deadline) else { return .answerTimedOut }
            } else if errno != EINTR {
                return .ended(describeError(errno))
            }
        }
        return nil
    }

    /// Waits for bytes and passes them to `body`. Returns their number, or zero at the end of the connection.
    private static func receive(
        from descriptor: Int32, until deadline: Int64, _ body: (UnsafeRawBufferPointer) -> Void
    ) throws(Failure) -> Int {
        var buffer = [UInt8](repeating: 0, count: readBytes)
        while true {
            guard wait(for: descriptor, events: POLLIN, until: deadline) else { throw .answerTimedOut }
            let count = unsafe recv(descriptor, &buffer, buffer.count, 0)
            if count > 0 {
                unsafe buffer.withUnsafeBytes { unsafe body(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
            }
            if count >= 0 { return count }
            guard errno == EINTR || errno == EAGAIN else { throw .ended(describeError(errno)) }
        }
    }

    private func nextReply() throws(Failure) -> Reply {
        while true {
            do throws(ReplyReader.ProtocolError) {
                if let reply = try reader.next() { return reply }
            } catch {
                throw .notRedis(error.description)
            }
            if try readSealed() { continue }
            var failure: Failure?
            let count = unsafe try Self.receive(from: descriptor, until: deadline) { bytes in
                if let security { unsafe security.receive(bytes) } else { failure = unsafe feed(bytes) }
            }
            if let failure { throw failure }
            // A TLS alert may have the reason.
            if count == 0, try !readSealed() { throw .ended("the node closed the connection") }
        }
    }

    /// Decrypts a record and feeds it to the reader. Returns false if there is none.
    private func readSealed() throws(Failure) -> Bool {
        guard let security else { return false }
        var buffer = [UInt8](repeating: 0, count: Self.readBytes)
        let outcome: Result<Int, TLSFailure> = unsafe buffer.withUnsafeMutableBytes { bytes in
            do throws(TLSFailure) {
                return .success(unsafe try security.read(into: bytes))
            } catch {
                return .failure(error)
            }
        }
        switch outcome {
        case .success(0): return false
        case .success(let count):
            let failure = unsafe buffer.withUnsafeBytes { unsafe feed(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
            if let failure { throw failure }
            return true
        case .failure(let failure): throw failure.kind == .closed ? .ended(failure.description) : .tls(failure)
        }
    }

    private func feed(_ bytes: UnsafeRawBufferPointer) -> Failure? {
        do throws(ReplyReader.ProtocolError) {
            unsafe try reader.feed(bytes)
            return nil
        } catch {
            return .notRedis(error.description)
        }
    }
}
