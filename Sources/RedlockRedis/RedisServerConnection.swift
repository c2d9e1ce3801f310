internal import RedlockCore
package import RedlockIO
internal import RedlockPlatform
internal import RedlockText

/// One connection to a Redis server, which performs the handshake, and then sends commands and reads their answers.
/// Each reconnect creates a new object.
///
/// Use this class only on the event loop. The handler is called there too.
final class RedisServerConnection {
    /// The state of a handshake that is in progress.
    private struct Opening {
        /// The names of the handshake commands that are still waiting for a reply.
        var unanswered: ArraySlice<String> = []
        var infoReplies: [Reply] = []
        /// The first error reply, which may explain why the server then closes the connection.
        var firstError: String?
        /// What the ``CommandTrial`` has found.
        var problem: (reason: String, kind: Outage)?
    }

    let address: NodeAddress
    let keys: KeySpace
    /// Whether the handshake has shown that the server is a member of a cluster.
    private(set) var isCluster = false
    private let connectors: Connectors
    private let socket: RedisSocket
    /// Handles `ASK` and `MOVED` replies; nil unless this is a command connection to a cluster.
    private let redirects: Redirects?
    private let identity: ClientIdentity
    private var formatter: CommandFormatter
    private let handler: (ConnectionEvent) -> Void
    private let onFailedBatch: () -> Void
    private var answerReader = AnswerReader()
    /// The encoded reads of the ``MarkerCheck``, which follow lock commands. Empty if that check is disabled.
    private var markerReads: [[UInt8]] = []
    /// Whether this is a subscription connection.
    private let isListener: Bool
    private let triesCommands: Bool
    /// The state of the handshake; nil once the handshake is complete and the connection accepts commands.
    private var opening: Opening? = Opening()
    /// An empty array whose storage is reused for the next answers, to avoid allocations.
    private var spare: [Answer] = []

    init(
        to address: NodeAddress, keys: KeySpace, by connectors: Connectors, order: AddressOrder,
        identity: ClientIdentity, checksMarker: Bool = false, triesCommands: Bool = false,
        addressOfMember: ((NodeAddress.Endpoint) -> NodeAddress)? = nil, isListener: Bool = false,
        onFailedBatch: @escaping () -> Void = {},
        handler: @escaping (ConnectionEvent) -> Void
    ) {
        self.address = address
        self.keys = keys
        self.connectors = connectors
        self.identity = identity
        self.isListener = isListener
        self.triesCommands = triesCommands
        self.onFailedBatch = onFailedBatch
        self.handler = handler
        formatter = CommandFormatter(label: identity.label, keys: keys)
        if checksMarker {
            markerReads = [formatter.format(["GET"].words + [keys.marker]), formatter.format(ServerInfoReader.stats)]
        }
        socket = RedisSocket(to: address, by: connectors, order: order)
        answerReader.logSync = LogSync(to: address, markerKey: keys.marker, by: connectors, order: order)
        if keys.isOnCluster, let addressOfMember {
            redirects = Redirects(from: socket, at: address.endpoint, by: connectors, addressOfMember: addressOfMember)
        } else {
            redirects = nil
        }
    }

    /// Connects, and sends the whole handshake in one write, so that it takes one round trip. The handshake consists of
    /// AUTH, SELECT, PING, the client's name, the ``CommandTrial`` and the queries for the server info. PING is needed to show that the
    /// server is alive, because the kernel accepts connections even while the server process is suspended.
    func open() {
        // Send PING before the server info queries. If the server rejects all commands, the reply to PING says why.
        var commands = address.sessionCommands + [["PING"]]
        if let name = identity.connectionName { commands.append(["CLIENT", "SETNAME", name]) }
        let trial = triesCommands ? [CommandTrial.command(in: keys)] : []
        let durability = address.isDeclaredDurable && !isListener ? ServerInfo.Durability.commands : []
        let probe = ServerInfoReader.probe(markerKey: keys.marker) + durability.map(\.words)
        askInHandshake(commands.map(\.words) + trial + probe)
        redirects?.onReplies = { [self] in receive(from: $0) }
        socket.open(
            onReplies: { [self] reader throws(ReplyReader.ProtocolError) in
                if let redirects { try redirects.read(reader) } else { receive(from: reader) }
            }, onEnd: handleEnd)
    }

    /// Closes the connection without delivering an event.
    ///
    /// - Parameter discardUnsent: Whether to discard bytes that have not left this machine, so that they never arrive.
    func close(discardUnsent: Bool) {
        redirects?.close(discardUnsent: discardUnsent)
        answerReader.logSync?.close()
        socket.close(discardUnsent: discardUnsent)
    }

    private var isOpen: Bool { opening == nil && !socket.isClosed }

    /// Buffers commands that were encoded once for several nodes. Not used for a cluster, whose keys may need a hash
    /// tag.
    func take(_ bytes: [UInt8], of operations: [AnswerReader.Expectation]) {
        guard isOpen else { return }
        answerReader.expect(operations)
        socket.write(bytes)
    }

    /// Encodes and buffers a command for a cluster, adding the hash tag to its keys.
    func take(_ command: Command) {
        guard isOpen else { return }
        answerReader.expect([AnswerReader.Expectation(command.operation)])
        for part in formatter.parts(of: keys.tagged(command)) { write(part, mayFollow: !command.setsKey) }
    }

    func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic) {
        if isOpen { write(formatter.format(subscription: isWanted, to: keys.tag + key, topic: topic)) }
    }

    /// Sends AUTH with new credentials, because managed servers close a connection when its token expires. If the
    /// server rejects the new credentials, the connection stays open with the old ones.
    func signInAgain(with credentials: Secret) {
        var address = address
        address.use(credentials)
        answerReader.logSync?.address = address
        guard isOpen, let words = address.signIn, answerReader.skipNextExpected() else { return }
        write(formatter.format(words))
        flush()
    }

    func flush() {
        if !markerReads.isEmpty {
            for index in 0..<answerReader.expectMarkerIfNeeded() { write(markerReads[index]) }
        }
        socket.flush()
    }

    private func write(_ command: [UInt8], mayFollow: Bool = true) {
        redirects?.expectReply(to: command, mayFollow: mayFollow)
        socket.write(command)
    }
}

// MARK: - The handshake

extension RedisServerConnection {
    private func askInHandshake(_ commands: [[[UInt8]]]) {
        for command in commands {
            let name = String(decoding: command[0], as: UTF8.self)
            write(formatter.format(command), mayFollow: name == "GET")
            opening?.unanswered.append(name)
        }
        flush()
    }

    private func readHandshake(_ reply: Reply) {
        guard reply != .tooLong else {
            return socket.end(
                "protocol error: reply exceeds \(ReplyReader.maximumReplyBytes) bytes", kind: .turnedAway)
        }
        guard let command = opening?.unanswered.popFirst() else { return }
        switch (command, reply) {
        case ("EVAL", _):
            opening?.problem = CommandTrial.problem(in: reply)
            if opening?.problem != nil { askInHandshake([CommandTrial.write(in: keys)]) }
        case ("SET", .null): if let problem = opening?.problem { socket.end(problem.reason, kind: problem.kind) }
        case ("SET", _): break
        case (_, .error(let text)): readError(text, to: command)
        default: break
        }
        if ["INFO", "TIME", "GET", "CONFIG"].contains(command) { opening?.infoReplies.append(reply) }
        guard !socket.isClosed, let opening, opening.unanswered.isEmpty else { return }
        // Every client must detect a cluster, because key names get a hash tag there. If INFO is denied, detect the
        // cluster with HELLO, which needs no permission.
        if command != "HELLO", !keys.isOnCluster, case .error(let text) = opening.infoReplies[0],
            text.hasPrefix("NOPERM")
        {
            return askInHandshake([["HELLO", "2"].words])
        }
        isCluster = (opening.infoReplies + [reply]).contains(where: \.showsCluster)
        do throws(ServerInfoReader.NotReady) {
            let handshake = try ServerInfoReader.handshake(opening.infoReplies)
            self.opening = nil
            connectors.hasWorked = true
            if !markerReads.isEmpty {
                let marker = opening.infoReplies[ServerInfoReader.markerReply]
                answerReader.markerCheck = MarkerCheck(marker: marker, handshake: handshake)
            }
            handler(.connected(handshake))
        } catch {
            socket.end(error.reason, kind: .notReady)
        }
    }

    private func readError(_ text: String, to command: String) {
        if Reply.error(text).turnsAway { return socket.end(text, kind: .turnedAway) }
        // Fail with a clear message if the password is missing. Otherwise the client would treat NOAUTH as a missing
        // permission for INFO, and report a quarantine instead of the real problem.
        if text.hasPrefix("NOAUTH"), address.password == nil {
            return socket.end("the server needs a password, but the URL has none (NOAUTH)", kind: .denied)
        }
        let words = "\(command): \(address.withoutPasswords(text))"
        if command == "AUTH" || command == "SELECT" {
            return socket.end(words, kind: Reply.error(text).transientError == nil ? .denied : .turnedAway)
        }
        // Continue the handshake despite this error. If the node is unusable, the lock commands will fail later.
        //
        // Report only the first error. Ignore errors from the optional `CLIENT SETNAME` and `CONFIG GET`, and
        // cluster replies such as MOVED.
        guard opening?.firstError == nil, !["CLIENT", "CONFIG"].contains(command), !Reply.error(text).showsCluster
        else { return }
        opening?.firstError = words
        handler(.handshakeError(words))
    }
}

// MARK: - Replies

extension RedisServerConnection {
    private func receive(from source: some ReplySource) {
        var pushes: [Push] = []
        var answers: [Answer] = []
        swap(&answers, &spare)
        var failure: ReplyReader.ProtocolError?
        do throws(ReplyReader.ProtocolError) {
            while !socket.isClosed, let reply = try source.next() {
                if opening != nil {
                    readHandshake(reply)
                } else if isListener {
                    // Close the connection after a transient error such as OOM. The server may have rejected a
                    // subscription, and subscriptions are retried only on a new connection.
                    if let text = reply.transientError { throw ReplyReader.ProtocolError(description: text) }
                    if let push = reply.push { pushes.append(keys.untagged(push)) }
                } else {
                    try answerReader.read(reply, andAllOf: source, into: &answers)
                    if !answerReader.takesBatches { onFailedBatch() }
                }
            }
        } catch {
            failure = error
        }
        if !pushes.isEmpty { handler(.pushes(pushes)) }
        if !answers.isEmpty { handler(.answers(answers)) }
        answers.empty()
        swap(&answers, &spare)
        guard let failure else { return }
        socket.end(failure == .markerChanged ? failure.description : "protocol error: \(failure)", kind: .turnedAway)
    }

    private func handleEnd(_ reason: String, _ kind: Outage) {
        redirects?.close(discardUnsent: true)
        answerReader.logSync?.close()
        guard let opening, socket.wasOpen, kind == .unreachable else {
            return handler(.closed(reason: reason, kind: kind))
        }
        // If the node replied with an error and then closed the connection, report that error as the reason.
        if let firstError = opening.firstError { return handler(.closed(reason: firstError, kind: .turnedAway)) }
        guard !connectors.hasWorked, address.tls == nil, case .tcp = address.endpoint else {
            return handler(.closed(reason: reason, kind: kind))
        }
        let hint = "; if the server expects TLS, write rediss://; if it is twemproxy, connect to a server behind it"
        handler(.closed(reason: reason + hint, kind: kind))
    }
}

extension NodeAddress {
    /// The `AUTH` command for this address; nil if there is no password.
    package var signIn: [String]? { password.map { ["AUTH"] + (user.map { [$0] } ?? []) + [$0] } }

    /// The commands that start every connection: `AUTH` and `SELECT`, where needed.
    var sessionCommands: [[String]] {
        (signIn.map { [$0] } ?? []) + (database == 0 ? [] : [["SELECT", String(database)]])
    }

    /// Returns the error text, or just "refused" if the text contains the password. An error in reply to AUTH may quote
    /// the password.
    package func withoutPasswords(_ text: String) -> String {
        guard let password, text.contains(password) || text.contains(password.printable) else { return text }
        return "refused"
    }
}
