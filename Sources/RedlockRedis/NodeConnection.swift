package import NodeLinks
internal import Platform
internal import PrintableText
internal import RedlockCore

/// One connection to a node, from the DNS lookup to the end. Each reconnect makes a new object.
///
/// Use it only in turns of the event loop; it calls its handler there. hiredis formats commands and parses replies, but
/// the socket is ours. The hiredis versions that distributions ship cannot set close-on-exec, try a second address or
/// suppress SIGPIPE.
package final class NodeConnection {
    private enum Phase {
        case resolving
        case dialling(remaining: ArraySlice<SocketAddress>)
        case securing
        /// Waits for the replies to the greeting. `unanswered` has the names of the commands without a reply.
        /// `complaint` is the first error: it may explain why the node closes the connection.
        case greeting(unanswered: ArraySlice<String>, facts: [Reply], complaint: String?)
        case open
        case closed
    }

    /// Most reads from one connection in one turn, so that a node that floods us does not delay the others.
    private static let readsPerTurn = 4

    private let address: NodeAddress
    private let loop: EventLoop
    private let resolver: Resolver
    private let connector: TLSConnector?
    /// The name of the connection on the node; nil for none.
    private let name: String?
    private let recordKey: [UInt8]
    /// Nil for a connection without TLS, and before the socket is connected.
    private var security: (any TransportSecurity)?
    private let handler: (LinkEvent) -> Void
    /// Called before the connection opens, and again if the node refuses one of them.
    private let use: (Shortcuts) -> Void
    private let mayRun: Bool
    private let reader = ReplyReader()
    private var answerReader = AnswerReader()
    /// Whether it is for subscriptions.
    private let isListener: Bool
    private var phase = Phase.resolving
    private var descriptor: Int32 = -1
    private var watch: EventLoop.WatchID?
    private var output: [UInt8] = []
    /// Encrypted output, and messages of TLS itself.
    private var sealed: [UInt8] = []
    private var waitsToWrite = false
    /// Always empty. Kept for its capacity.
    private var spare: [Answer] = []

    init(
        to address: NodeAddress, loop: EventLoop, resolver: Resolver, connector: TLSConnector? = nil,
        name: String? = nil, recordKey: [UInt8], isListener: Bool = false, mayRun: Bool = false,
        use: @escaping (Shortcuts) -> Void = { _ in },
        handler: @escaping (LinkEvent) -> Void
    ) {
        self.address = address
        self.connector = connector
        self.name = name
        self.recordKey = recordKey
        self.isListener = isListener
        self.loop = loop
        self.resolver = resolver
        self.mayRun = mayRun
        self.use = use
        self.handler = handler
    }

    deinit {
        precondition(descriptor < 0, "a connection must be closed before it is released")
    }

    /// Connects. `attempt` selects the address to begin with, so that an address that never answers does not hide the
    /// others.
    package func open(attempt: UInt64) {
        // These references are strong on purpose. A weak one would need a side table, which makes every later retain
        // slower. ``close(discardUnsent:)`` breaks both cycles: it cancels the resolver and unwatches the socket.
        resolver.resolve { [self] outcome in
            guard case .resolving = phase else { return }
            switch outcome {
            case .success(let addresses) where !addresses.isEmpty:
                let first = Int(attempt % UInt64(addresses.count))
                dial((addresses[first...] + addresses[..<first])[...])
            case .success:
                end("the host has no address")
            case .failure(let error):
                end(error.description)
            }
        }
    }

    /// Closes the connection without an event.
    ///
    /// - Parameter discardUnsent: Whether to drop bytes that have not left this machine, so that they never arrive.
    package func close(discardUnsent: Bool) {
        guard descriptor >= 0 else {
            phase = .closed
            resolver.cancel()
            return
        }
        // Set this first, so that a failed write below causes no event.
        phase = .closed
        if !discardUnsent, let security {
            security.close()
            flush()
        }
        if discardUnsent {
            var reset = linger(l_onoff: 1, l_linger: 0)
            _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
        }
        shut()
    }

    /// Adds the bytes of commands, which ``flush()`` sends.
    func take(_ bytes: [UInt8], of operations: [AnswerReader.Expectation]) {
        guard case .open = phase else { return }
        answerReader.expect(operations)
        if output.isEmpty { output = bytes } else { output += bytes }
    }

    /// Managed servers end a connection whose token expires. If the server refuses the new one, the connection stays as it is.
    func signInAgain(as address: NodeAddress) {
        guard case .open = phase, let words = address.signIn, answerReader.skipNextExpected() else { return }
        var formatter = CommandFormatter()
        formatter.format(words).append(to: &output)
        flush()
    }

    /// Sends as many of the gathered bytes as the socket accepts. The rest is sent when the socket becomes writable.
    package func flush() {
        guard !waitsToWrite, descriptor >= 0 else { return }
        guard let security else {
            if let number = send(&output) { sendingFailed(number) }
            return
        }
        do throws(TLSFailure) {
            if !output.isEmpty {
                try security.write(output)
                output = []
            }
        } catch {
            return end(error)
        }
        security.takeOutput(into: &sealed)
        if let number = send(&sealed) { sendingFailed(number) }
    }

    /// Returns an error number if the connection has failed.
    private func send(_ bytes: inout [UInt8]) -> Int32? {
        guard !bytes.isEmpty else { return nil }
        let sent = unsafe bytes.withUnsafeBytes {
            unsafe Platform.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
        }
        if sent == bytes.count {
            // Release the buffer instead of clearing it: other nodes may share it, and the ``Outbox`` uses it again.
            bytes = []
        } else if sent >= 0 || errno == EAGAIN || errno == EINTR {
            bytes.removeFirst(max(0, sent))
            waitsToWrite = true
            if let watch { loop.change(watch, to: .readAndWrite) }
        } else {
            return errno
        }
        return nil
    }

    private func sendingFailed(_ number: Int32) {
        // A server that refuses a client sends the reason before it closes.
        if case .greeting = phase { read() }
        end(describeError(number))
    }
}

// MARK: - Dialling and greeting

extension NodeConnection {
    private func dial(_ addresses: ArraySlice<SocketAddress>) {
        guard let address = addresses.first else { return end("the host has no address") }
        let remaining = addresses.dropFirst()
        switch address.connectedSocket() {
        case .success(let descriptor):
            self.descriptor = descriptor
            phase = .dialling(remaining: remaining)
            do throws(EventLoop.SystemError) {
                watch = try loop.watch(descriptor, .readAndWrite) { [self] in ready(writable: $0) }
            } catch {
                end(error.description)
            }
        case .failure(let error):
            remaining.isEmpty ? end(error.number) : dial(remaining)
        }
    }

    private func finishDialling(_ remaining: ArraySlice<SocketAddress>) {
        var number: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        _ = unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &number, &size)
        guard number == 0 else {
            guard !remaining.isEmpty else { return end(number) }
            shut()
            return dial(remaining)
        }
        if let watch { loop.change(watch, to: .read) }
        guard let connector else { return greet() }
        do throws(TLSFailure) {
            security = try connector.connect()
            phase = .securing
            try secure()
        } catch {
            end(error)
        }
    }

    /// Continues the TLS handshake, and greets the node when it is complete.
    private func secure() throws(TLSFailure) {
        guard let security else { return }
        if try security.handshake() {
            greet()
        } else {
            flush()
        }
    }

    /// Sends AUTH, SELECT, PING, the client's name and the questions about the server in one write, so that they cost one
    /// round trip. PING shows that the server is alive: a stopped process still accepts connections.
    private func greet() {
        var formatter = CommandFormatter()
        var commands: [[String]] = []
        if let words = address.signIn { commands.append(words) }
        if address.database != 0 { commands.append(["SELECT", String(address.database)]) }
        // PING comes first of these: a server that refuses everything says why in its first reply.
        commands.append(["PING"])
        if let name { commands.append(["CLIENT", "SETNAME", name]) }
        let words = commands.map { $0.map { [UInt8]($0.utf8) } } + NodeFactsReader.handshake(recordKey: recordKey)
        for command in words { formatter.format(command).append(to: &output) }
        phase = .greeting(
            unanswered: words.map { String(decoding: $0[0], as: UTF8.self) }[...], facts: [], complaint: nil)
        flush()
    }

    private func greeted(
        _ reply: Reply, _ unanswered: ArraySlice<String>, _ facts: [Reply], _ complaint: String?
    ) {
        guard reply != .tooLong else {
            return end("protocol error: a reply of more than \(ReplyReader.maximumReplyBytes) bytes", .turnedAway)
        }
        let command = unanswered.first
        let mustSucceed = command == "AUTH" || command == "SELECT"
        var complaint = complaint
        var isFirst = false
        if case .error(let text) = reply, let command {
            if reply.turnsAway { return end(text, .turnedAway) }
            // Otherwise it would count as a server that denies INFO, and people would read of a quarantine.
            if text.hasPrefix("NOAUTH"), address.password == nil {
                return end("it needs a password, and its URL has none (NOAUTH)", .turnedAway)
            }
            let words = "\(command): \(withoutPassword(text))"
            if mustSucceed { return end(words, .turnedAway) }
            // The name only helps people who read the list of connections. If it is refused, nothing is lost.
            // An error in reply to PING also shows that the node is alive. If it cannot serve locks, its votes will
            // show that.
            if complaint == nil, command != "CLIENT" {
                complaint = words
                isFirst = true
            }
        }
        let remaining = unanswered.dropFirst()
        let isFact = !mustSucceed && command != "PING" && command != "CLIENT"
        let facts = isFact ? facts + [reply] : facts
        guard remaining.isEmpty else {
            phase = .greeting(unanswered: remaining, facts: facts, complaint: complaint)
            if isFirst, let complaint { handler(.complained(complaint)) }
            return
        }
        do throws(NodeFactsReader.NotReady) {
            let greeting = try NodeFactsReader.greeting(facts)
            answerReader = AnswerReader(Shortcuts(of: facts[0], mayRun: mayRun))
            use(answerReader.shortcuts)
            phase = .open
            handler(.connected(greeting))
        } catch {
            end(error.reason, .notReady)
        }
    }

    /// An error in reply to AUTH may quote the password.
    private func withoutPassword(_ text: String) -> String {
        let isSecret = address.password.map { text.contains($0) || text.contains($0.printable) } ?? false
        return isSecret ? "refused" : text
    }
}

// MARK: - Reading and ending

extension NodeConnection {
    private func ready(writable: Bool) {
        if case .dialling(let remaining) = phase {
            if writable { finishDialling(remaining) }
            return
        }
        if writable, waitsToWrite {
            waitsToWrite = false
            if let watch { loop.change(watch, to: .read) }
            flush()
        }
        read()
    }

    private func read() {
        let buffer = unsafe loop.readBuffer
        for _ in 0..<Self.readsPerTurn where descriptor >= 0 {
            let count = unsafe recv(descriptor, buffer.baseAddress, buffer.count, 0)
            if count > 0 {
                let bytes = unsafe UnsafeRawBufferPointer(rebasing: buffer[..<count])
                if security == nil { unsafe parse(bytes) } else { unsafe unseal(bytes) }
                // A short read has emptied the socket, so another call would find nothing.
                if count < buffer.count { return }
            } else if count == 0 {
                return end("the node closed the connection")
            } else if errno != EINTR {
                return errno == EAGAIN ? () : end(describeError(errno))
            }
        }
    }

    /// Decrypts received bytes and parses the plaintext.
    private func unseal(_ bytes: UnsafeRawBufferPointer) {
        guard let security else { return }
        unsafe security.receive(bytes)
        do throws(TLSFailure) {
            if case .securing = phase { try secure() }
            // The bytes may contain records, also right after the end of the handshake.
            while self.security != nil, try readSealed(security) {}
        } catch {
            return end(error)
        }
        // TLS may have replies of its own to send, for example to a key update.
        flush()
    }

    /// Decrypts and parses one record. Returns false if more bytes are needed.
    private func readSealed(_ security: any TransportSecurity) throws(TLSFailure) -> Bool {
        if case .securing = phase { return false }
        let buffer = unsafe loop.plaintext
        let count = unsafe try security.read(into: buffer)
        if count > 0 { unsafe parse(UnsafeRawBufferPointer(rebasing: buffer[..<count])) }
        return count > 0
    }

    private func parse(_ bytes: UnsafeRawBufferPointer) {
        var pushes: [Push] = []
        var answers: [Answer] = []
        swap(&answers, &spare)
        var failure: ReplyReader.ProtocolError?
        do throws(ReplyReader.ProtocolError) {
            unsafe try reader.feed(bytes)
            replies: while let reply = try reader.next() {
                switch phase {
                case .greeting(let unanswered, let facts, let complaint):
                    greeted(reply, unanswered, facts, complaint)
                case .open where isListener:
                    // A refusal would last as long as the connection. The next connection subscribes again.
                    if let text = reply.passingError { throw ReplyReader.ProtocolError(description: text) }
                    if let push = reply.push { pushes.append(push) }
                case .open:
                    let shortcuts = answerReader.shortcuts
                    try answerReader.read(reply, andAllOf: reader, into: &answers)
                    if answerReader.shortcuts != shortcuts { use(answerReader.shortcuts) }
                    break replies
                case .resolving, .dialling, .securing, .closed: return
                }
            }
        } catch {
            failure = error
        }
        if !pushes.isEmpty { handler(.pushes(pushes)) }
        if !answers.isEmpty { handler(.answers(answers)) }
        answers.empty()
        swap(&answers, &spare)
        if let failure { end("protocol error: \(failure)", .turnedAway) }
    }

    private func shut() {
        if let watch { loop.unwatch(watch) }
        watch = nil
        _ = Platform.close(descriptor)
        descriptor = -1
        waitsToWrite = false
        output = []
        sealed = []
        security = nil
    }

    private func end(_ failure: TLSFailure) {
        if failure.kind == .closed { end(failure.description) } else { end("TLS: \(failure)", .turnedAway) }
    }

    /// Ends an attempt to connect that failed with this error number.
    private func end(_ number: Int32) {
        end(describeError(number), number == ECONNREFUSED ? .refused : .unreachable)
    }

    private func end(_ reason: String, _ kind: Outage = .unreachable) {
        if case .closed = phase { return }
        var (reason, kind) = (reason, kind)
        if case .greeting(_, _, let complaint?) = phase, kind == .unreachable {
            // The node replied with an error and closed the connection, so the error is the reason.
            (reason, kind) = (complaint, .turnedAway)
        } else if case .greeting = phase, kind == .unreachable, connector == nil, case .tcp = address.endpoint {
            reason += "; if it expects TLS, write rediss://"
        }
        if descriptor >= 0 { shut() }
        phase = .closed
        handler(.closed(reason: reason, kind: kind))
    }
}

extension NodeAddress {
    /// The command that signs in; nil without a password.
    package var signIn: [String]? { password.map { ["AUTH"] + (user.map { [$0] } ?? []) + [$0] } }
}
