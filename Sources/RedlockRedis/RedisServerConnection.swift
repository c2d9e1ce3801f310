internal import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// One connection to the server of a node: a handshake, and then commands and their answers. Each reconnect makes a new object.
///
/// Use it only on the event loop; it calls its handler there.
final class RedisServerConnection {
    /// The replies to the handshake so far.
    private struct Opening {
        /// The names of the commands without a reply.
        var unanswered: ArraySlice<String> = []
        var infoReplies: [Reply] = []
        /// The first error. It may explain why the server closes the connection.
        var firstError: String?
    }

    let address: NodeAddress
    let keys: KeySpace
    /// Whether the handshake has shown that the server is a member of a cluster.
    private(set) var isCluster = false
    private let connectors: Connectors
    private let socket: RedisSocket
    /// Nil unless the keys have a hash tag.
    private let redirects: Redirects?
    private let identity: ClientIdentity
    private var formatter: CommandFormatter
    private let handler: (ConnectionEvent) -> Void
    private let onFailedBatch: () -> Void
    private var answerReader = AnswerReader()
    /// The command that ends a write for the ``MarkerCheck``; nil without that check.
    private let markerRead: [UInt8]?
    /// Whether it is for subscriptions.
    private let isListener: Bool
    /// Nil once the connection takes commands.
    private var opening: Opening? = Opening()
    /// Always empty. Kept for its capacity.
    private var spare: [Answer] = []

    init(
        to address: NodeAddress, keys: KeySpace, by connectors: Connectors, identity: ClientIdentity,
        checksMarker: Bool = false,
        addressOfMember: ((NodeAddress.Endpoint) -> NodeAddress)? = nil, isListener: Bool = false,
        onFailedBatch: @escaping () -> Void = {},
        handler: @escaping (ConnectionEvent) -> Void
    ) {
        self.address = address
        self.keys = keys
        self.connectors = connectors
        self.identity = identity
        self.isListener = isListener
        self.onFailedBatch = onFailedBatch
        self.handler = handler
        formatter = CommandFormatter(label: identity.label, keys: keys)
        markerRead = checksMarker ? formatter.format(["GET"].words + [keys.marker]) : nil
        socket = RedisSocket(to: address, by: connectors)
        if keys.isOnCluster, let addressOfMember {
            redirects = Redirects(from: socket, at: address.endpoint, by: connectors, addressOfMember: addressOfMember)
        } else {
            redirects = nil
        }
    }

    /// Connects. It sends AUTH, SELECT, PING, the client's name and the questions about the server in one write, so that they cost
    /// one round trip. PING shows that the server is alive: a stopped process still accepts connections.
    func open() {
        // PING comes before the questions: a server that refuses everything says why in its first reply.
        var commands = address.sessionCommands + [["PING"]]
        if let name = identity.connectionName { commands.append(["CLIENT", "SETNAME", name]) }
        askInHandshake(commands.map { $0.words } + ServerInfoReader.handshake(markerKey: keys.marker))
        redirects?.onReplies = { [self] in receive(from: $0) }
        socket.open(
            onReplies: { [self] reader throws(ReplyReader.ProtocolError) in
                if let redirects { try redirects.read(reader) } else { receive(from: reader) }
            }, onEnd: handleEnd)
    }

    /// Closes the connection without an event.
    ///
    /// - Parameter discardUnsent: Whether to drop bytes that have not left this machine, so that they never arrive.
    func close(discardUnsent: Bool) {
        redirects?.close(discardUnsent: discardUnsent)
        socket.close(discardUnsent: discardUnsent)
    }

    private var isOpen: Bool { opening == nil && !socket.isClosed }

    /// Adds the bytes of commands that several nodes share. Not for a cluster, whose keys are its own.
    func take(_ bytes: [UInt8], of operations: [AnswerReader.Expectation]) {
        guard isOpen else { return }
        answerReader.expect(operations)
        socket.write(bytes)
    }

    /// Adds a command for a cluster.
    func take(_ command: Command) {
        guard isOpen else { return }
        answerReader.expect([AnswerReader.Expectation(command.operation)])
        for part in formatter.parts(of: keys.tagged(command)) { write(part, mayFollow: !command.setsKey) }
    }

    func subscribe(_ isWanted: Bool, to key: [UInt8]) {
        if isOpen { write(formatter.format(subscription: isWanted, to: keys.tag + key)) }
    }

    /// Managed servers end a connection whose token expires. If the server refuses the new one, the connection stays as it is.
    func signInAgain(with credentials: Secret) {
        var address = address
        address.use(credentials)
        guard isOpen, let words = address.signIn, answerReader.skipNextExpected() else { return }
        write(formatter.format(words))
        flush()
    }

    func flush() {
        if let markerRead, answerReader.expectMarkerIfNeeded() { write(markerRead) }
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
        for command in commands { write(formatter.format(command)) }
        opening?.unanswered = commands.map { String(decoding: $0[0], as: UTF8.self) }[...]
        flush()
    }

    private func readHandshake(_ reply: Reply) {
        guard reply != .tooLong else {
            return socket.end(
                "protocol error: reply exceeds \(ReplyReader.maximumReplyBytes) bytes", kind: .turnedAway)
        }
        guard let command = opening?.unanswered.popFirst() else { return }
        if case .error(let text) = reply { readError(text, to: command) }
        if ["INFO", "TIME", "GET"].contains(command) { opening?.infoReplies.append(reply) }
        guard !socket.isClosed, let opening, opening.unanswered.isEmpty else { return }
        // A client that took a member of a cluster for a single server would use other keys than the other clients. HELLO
        // needs no permission.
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
            if markerRead != nil {
                answerReader.markerCheck = MarkerCheck(marker: opening.infoReplies[ServerInfoReader.markerReply])
            }
            handler(.connected(handshake))
        } catch {
            socket.end(error.reason, kind: .notReady)
        }
    }

    private func readError(_ text: String, to command: String) {
        if Reply.error(text).turnsAway { return socket.end(text, kind: .turnedAway) }
        // Otherwise it would count as a server that denies INFO, and the user would be told about a quarantine.
        if text.hasPrefix("NOAUTH"), address.password == nil {
            return socket.end("the server needs a password, but the URL has none (NOAUTH)", kind: .denied)
        }
        let words = "\(command): \(address.withoutPasswords(text))"
        if command == "AUTH" || command == "SELECT" {
            return socket.end(words, kind: Reply.error(text).transientError == nil ? .denied : .turnedAway)
        }
        // The name only helps people who read the list of connections. If it is refused, nothing is lost.
        // An error in reply to PING also shows that the node is alive. If it cannot serve locks, its votes will
        // show that.
        guard opening?.firstError == nil, command != "CLIENT", !Reply.error(text).showsCluster else { return }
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
                    // A refusal would last as long as the connection. The next connection subscribes again.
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
        guard let opening, socket.wasOpen, kind == .unreachable else {
            return handler(.closed(reason: reason, kind: kind))
        }
        // The node replied with an error and closed the connection, so the error is the reason.
        if let firstError = opening.firstError { return handler(.closed(reason: firstError, kind: .turnedAway)) }
        guard !connectors.hasWorked, address.tls == nil, case .tcp = address.endpoint else {
            return handler(.closed(reason: reason, kind: kind))
        }
        let hint = "; if the server expects TLS, write rediss://; if it is twemproxy, connect to a server behind it"
        handler(.closed(reason: reason + hint, kind: kind))
    }
}

extension NodeAddress {
    /// The command that signs in; nil without a password.
    package var signIn: [String]? { password.map { ["AUTH"] + (user.map { [$0] } ?? []) + [$0] } }

    /// The commands with which every connection begins.
    var sessionCommands: [[String]] {
        (signIn.map { [$0] } ?? []) + (database == 0 ? [] : [["SELECT", String(database)]])
    }

    /// An error in reply to AUTH may quote the password.
    func withoutPasswords(_ text: String) -> String {
        let isSecret = password.map { text.contains($0) || text.contains($0.printable) } ?? false
        return isSecret ? "refused" : text
    }
}
