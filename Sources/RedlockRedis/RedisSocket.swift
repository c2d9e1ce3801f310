internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform

/// The I/O of one connection to a Redis server: the DNS lookup, the TCP or Unix socket, TLS, and the parsing of
/// replies.
///
/// Use this class only on the event loop. The handlers are called there too. hiredis only parses the replies. In its
/// packaged versions, its socket code cannot set close-on-exec, try a second address or suppress SIGPIPE.
final class RedisSocket {
    typealias ReplyHandler = (ReplyReader) throws(ReplyReader.ProtocolError) -> Void

    private enum Phase {
        case connecting
        case securing
        case open
        case closed
    }

    /// Maximum number of reads from one connection per loop iteration, so that a node that floods the client does not
    /// delay the other nodes.
    private static let readsPerIteration = 4

    private let loop: EventLoop
    private let connectors: Connectors
    private let connector: Connector
    private let order: AddressOrder
    /// The TLS layer. It is nil if the node does not use TLS, or if the socket is not connected yet.
    private var security: (any TransportSecurity)?
    private let reader: ReplyReader
    /// The owner's callbacks. They retain the owner, so they are set to nil when the connection ends, to break the
    /// reference cycle.
    private var handlers: (replies: ReplyHandler, end: (String, Outage) -> Void)?
    private var phase = Phase.connecting
    private var race = AddressRace([])
    /// The event loop registration of each socket that is still connecting.
    private var raceWatches: [Int32: EventLoop.WatchID] = [:]
    private var descriptor: Int32 = -1
    private var watch: EventLoop.WatchID?
    private var output: [UInt8] = []
    /// Encrypted bytes that wait to be sent, including TLS protocol messages.
    private var sealed: [UInt8] = []
    private var waitsToWrite = false
    /// Whether the connection was ever established, even if it has closed since.
    private(set) var wasOpen = false
    private var hasReceived = false

    init(
        to address: NodeAddress, by connectors: Connectors, order: AddressOrder = AddressOrder(),
        expecting content: ReplyReader.Content = .answers
    ) {
        self.order = order
        self.connectors = connectors
        loop = connectors.loop
        connector = connectors.take(for: address)
        reader = ReplyReader(expecting: content)
    }

    deinit {
        precondition(descriptor < 0, "a connection must be closed before it is released")
    }

    var isClosed: Bool { phase == .closed }

    /// Connects, and then sends any buffered bytes. A handler may be called before this method returns.
    ///
    /// - Parameters:
    ///   - onReplies: Called when bytes have been received. Must consume all complete replies from the reader.
    ///   - onEnd: Called once, with the reason, when the connection ends. Not called after `close(discardUnsent:)`.
    func open(onReplies: @escaping ReplyHandler, onEnd: @escaping (String, Outage) -> Void) {
        handlers = (onReplies, onEnd)
        connector.resolver.resolve { [self] outcome in
            switch outcome {
            case .success(let addresses):
                race = AddressRace(order.arrange(addresses))
                dialNextAddress()
            case .failure(let error): end(error.description)
            }
        }
    }

    /// Closes the connection without calling a handler.
    ///
    /// - Parameter discardUnsent: Whether to discard bytes that have not left this machine, so that they never arrive.
    func close(discardUnsent: Bool = false) {
        guard !isClosed else { return }
        handlers = nil
        if discardUnsent, descriptor >= 0 {
            var reset = linger(l_onoff: 1, l_linger: 0)
            _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
        } else if let security {
            security.close()
            send()
        }
        end("closed")
    }

    /// Buffers bytes until ``flush()``.
    func write(_ bytes: [UInt8]) {
        output += bytes
    }

    /// Sends as many buffered bytes as the socket accepts. The rest is sent when the socket becomes writable.
    func flush() {
        if case .open = phase { send() }
    }

    private func send() {
        guard !waitsToWrite, descriptor >= 0 else { return }
        guard let security else {
            if let number = send(&output) { handleSendError(number) }
            return
        }
        do throws(TLSFailure) {
            if wasOpen, !output.isEmpty {
                try security.write(output)
                output.empty(keepingUpTo: Limits.keptBytes)
            }
        } catch {
            return end(error)
        }
        security.takeOutput(into: &sealed)
        if let number = send(&sealed) { handleSendError(number) }
    }

    /// Writes to the socket, and removes the sent bytes from `bytes`. Returns the `errno` value if the connection has
    /// failed.
    private func send(_ bytes: inout [UInt8]) -> Int32? {
        guard !bytes.isEmpty else { return nil }
        let sent = unsafe bytes.withUnsafeBytes {
            unsafe RedlockPlatform.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
        }
        if sent == bytes.count {
            bytes.empty(keepingUpTo: Limits.keptBytes)
        } else if sent >= 0 || errno == EAGAIN || errno == EINTR {
            bytes.removeFirst(max(0, sent))
            waitsToWrite = true
            if let watch { loop.change(watch, writes: true) }
        } else {
            return errno
        }
        return nil
    }

    private func handleSendError(_ number: Int32) {
        // Read before closing, because a server that rejects a client sends the reason before it disconnects.
        if wasOpen, !hasReceived { read() }
        end(describeError(number))
    }
}

// MARK: - Connecting

extension RedisSocket {
    private func dialNextAddress() {
        guard let socket = race.startNext() else { return race.sockets.isEmpty ? end(race.error) : () }
        do throws(EventLoop.SystemError) {
            raceWatches[socket] = try loop.watch(socket, writes: true) { [self] isWritable in
                if isWritable { finishDialling(socket) }
            }
        } catch {
            return end(error.description)
        }
        guard let start = race.nextStart else { return }
        loop.perform(at: start) { [weak self] in
            // If a connection attempt has failed in the meantime, the next address was tried immediately and
            // `nextStart` has changed. This timer is then stale.
            if self?.race.nextStart == start { self?.dialNextAddress() }
        }
    }

    private func endRace() {
        for watch in exchange(&raceWatches, with: [:]).values { loop.unwatch(watch) }
        race.close()
    }

    private func finishDialling(_ socket: Int32) {
        if let watch = raceWatches.removeValue(forKey: socket) { loop.unwatch(watch) }
        guard race.finish(socket) else { return dialNextAddress() }
        endRace()
        descriptor = socket
        order.recordConnection(to: SocketAddress(peerOf: socket))
        do throws(EventLoop.SystemError) {
            watch = try loop.watch(socket, writes: false) { [self] in handleReadiness(writable: $0) }
        } catch {
            return end(error.description)
        }
        guard let tls = connector.tls else { return becomeOpen() }
        do throws(TLSFailure) {
            let security = try tls.connect()
            self.security = security
            phase = .securing
            try secure(with: security)
        } catch {
            end(error)
        }
    }

    /// Continues the TLS handshake. Once the handshake is complete, sends the buffered commands.
    private func secure(with security: any TransportSecurity) throws(TLSFailure) {
        if try security.handshake() {
            becomeOpen()
        } else {
            send()
        }
    }

    private func becomeOpen() {
        phase = .open
        wasOpen = true
        send()
    }
}

// MARK: - Reading and ending

extension RedisSocket {
    private func handleReadiness(writable: Bool) {
        if writable, waitsToWrite {
            waitsToWrite = false
            if let watch { loop.change(watch, writes: false) }
            send()
        }
        read()
    }

    private func read() {
        let buffer = unsafe loop.readBuffer
        for _ in 0..<Self.readsPerIteration where descriptor >= 0 {
            let count = unsafe recv(descriptor, buffer.baseAddress, buffer.count, 0)
            if count > 0 {
                let bytes = unsafe UnsafeRawBufferPointer(rebasing: buffer[..<count])
                if let security { unsafe unseal(bytes, with: security) } else { unsafe parse(bytes) }
                // A short read means that the socket is drained, so skip the extra `recv`.
                if count < buffer.count { return }
            } else if count == 0 {
                return end("the node closed the connection")
            } else if errno != EINTR {
                return errno == EAGAIN ? () : end(describeError(errno))
            }
        }
    }

    /// Decrypts received bytes and parses the plaintext.
    private func unseal(_ bytes: UnsafeRawBufferPointer, with security: any TransportSecurity) {
        unsafe security.receive(bytes)
        do throws(TLSFailure) {
            if case .securing = phase { try secure(with: security) }
            // Decrypt all complete TLS records. Some may have arrived together with the end of the handshake.
            while phase == .open, try readSealed(security) {}
        } catch {
            return end(error)
        }
        // Send any TLS protocol messages that the input has triggered, such as the response to a key update.
        send()
    }

    /// Decrypts and parses one TLS record. Returns false if more bytes are needed.
    private func readSealed(_ security: any TransportSecurity) throws(TLSFailure) -> Bool {
        let buffer = unsafe loop.plaintext
        let count = unsafe try security.read(into: buffer)
        if count > 0 { unsafe parse(UnsafeRawBufferPointer(rebasing: buffer[..<count])) }
        return count > 0
    }

    private func parse(_ bytes: UnsafeRawBufferPointer) {
        hasReceived = true
        do throws(ReplyReader.ProtocolError) {
            unsafe try reader.feed(bytes)
            if let onReplies = handlers?.replies { try onReplies(reader) }
        } catch {
            end("protocol error: \(error)", kind: .turnedAway)
        }
    }

    private func closeDescriptor() {
        if let watch { loop.unwatch(watch) }
        watch = nil
        _ = RedlockPlatform.close(descriptor)
        descriptor = -1
        waitsToWrite = false
        sealed = []
        security = nil
    }

    private func end(_ failure: TLSFailure) {
        guard failure.kind != .closed else { return end(failure.description) }
        end("TLS: \(failure)", kind: failure.kind == .other ? .turnedAway : .denied)
    }

    /// Closes the connection, and reports the `errno` value `number` as the reason.
    private func end(_ number: Int32) {
        end(describeError(number), kind: number == ECONNREFUSED ? .refused : .unreachable)
    }

    /// Closes the connection, and passes the reason to the `onEnd` handler.
    func end(_ reason: String, kind: Outage = .unreachable) {
        guard !isClosed else { return }
        endRace()
        if descriptor >= 0 { closeDescriptor() }
        phase = .closed
        output = []
        connectors.putBack(connector)
        handlers.take()?.end(reason, kind)
    }
}
