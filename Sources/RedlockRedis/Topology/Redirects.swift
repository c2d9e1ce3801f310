internal import RedlockCore
internal import RedlockIO

/// Handles the redirects and related errors of a Redis cluster.
///
/// - `MOVED` or `CLUSTERDOWN`: The connection is closed, and the next connection looks up the owner of the slot.
/// - `ASK`: The slot is migrating, and the key is already on the target server. The rule: *forward the command, unless
///   it would set a key.* The client does not monitor the target for restarts, so it renews locks there but acquires
///   none.
/// - `TRYAGAIN`: The vote fails. A release is retried if the migration ends soon; otherwise its key is left to expire.
final class Redirects: ReplySource {
    private final class Entry {
        /// The encoded command, kept so that it can be resent after a redirect. Nil if the command must not be
        /// redirected. Also nil after the first redirect, because only one is allowed.
        var command: [UInt8]?
        var reply: Reply?
    }

    /// Called when ``next()`` may have more replies.
    var onReplies: ((Redirects) -> Void)?
    private let source: RedisSocket
    private let owner: NodeAddress.Endpoint
    private let addressOfMember: (NodeAddress.Endpoint) -> NodeAddress
    private let connectors: Connectors
    /// The commands whose replies ``next()`` has not returned yet, oldest first.
    private var entries = Deque<Entry>()
    /// The commands that are waiting for a reply from the slot's owner.
    private var atOwner = Deque<Entry>()
    /// The server to which the slot is moving.
    private var target: (socket: RedisSocket, endpoint: NodeAddress.Endpoint)?
    /// The commands that are waiting for a reply from the migration target. A nil entry stands for `ASKING`, `AUTH` or
    /// `SELECT`, whose replies are discarded.
    private var atTarget = Deque<Entry?>()

    init(
        from source: RedisSocket, at owner: NodeAddress.Endpoint, by connectors: Connectors,
        addressOfMember: @escaping (NodeAddress.Endpoint) -> NodeAddress
    ) {
        self.source = source
        self.owner = owner
        self.connectors = connectors
        self.addressOfMember = addressOfMember
    }

    func expectReply(to command: [UInt8], mayFollow: Bool) {
        let entry = Entry()
        entry.command = mayFollow ? command : nil
        entries.append(entry)
        atOwner.append(entry)
    }

    func next() -> Reply? { entries.first?.reply == nil ? nil : entries.popFirst()?.reply }

    func close(discardUnsent: Bool) {
        onReplies = nil
        target.take()?.socket.close(discardUnsent: discardUnsent)
    }

    /// Processes the replies from the slot's owner, and follows `ASK` redirects.
    func read(_ reader: ReplyReader) throws(ReplyReader.ProtocolError) {
        while let reply = try reader.next() {
            guard let entry = atOwner.popFirst() else {
                throw ReplyReader.ProtocolError(description: "the server sent an unexpected reply")
            }
            if case .error(let text) = reply, text.hasPrefix("MOVED ") || text.hasPrefix("CLUSTERDOWN ") {
                onReplies?(self)
                return source.end("the server does not serve the hash slot (\(text))", kind: .notReady)
            }
            if let endpoint = redirect(in: reply), let command = entry.command.take() {
                send(command, to: endpoint, for: entry)
            } else {
                entry.reply = reply
            }
        }
        target?.socket.flush()
        onReplies?(self)
    }

    /// Returns the endpoint in an `ASK SLOT HOST:PORT` error; nil for any other reply.
    private func redirect(in reply: Reply) -> NodeAddress.Endpoint? {
        guard case .error(let text) = reply, text.hasPrefix("ASK "), let place = text.split(separator: " ").last,
            let colon = place.lastIndex(of: ":")
        else { return nil }
        return NodeAddress.Endpoint(host: place[..<colon], port: place[colon...].dropFirst(), from: owner)
    }

    private func send(_ command: [UInt8], to endpoint: NodeAddress.Endpoint, for entry: Entry) {
        if target?.endpoint != endpoint { target?.socket.end("the slot is moving to another server") }
        guard !source.isClosed else { return }
        let isNew = target == nil
        let address = addressOfMember(endpoint)
        let socket = target?.socket ?? RedisSocket(to: address, by: connectors)
        target = (socket, endpoint)
        var formatter = CommandFormatter()
        for words in (isNew ? address.sessionCommands : []) + [["ASKING"]] {
            socket.write(formatter.format(words))
            atTarget.append(nil)
        }
        socket.write(command)
        atTarget.append(entry)
        if isNew {
            socket.open(onReplies: readTarget, onEnd: { [self] reason, _ in failTarget("\(endpoint): \(reason)") })
        }
    }

    private func readTarget(_ reader: ReplyReader) throws(ReplyReader.ProtocolError) {
        while let reply = try reader.next() {
            guard let entry = atTarget.popFirst() else {
                throw ReplyReader.ProtocolError(description: "the server sent an unexpected reply")
            }
            entry?.reply = reply
        }
        onReplies?(self)
    }

    private func failTarget(_ reason: String) {
        target = nil
        while let entry = atTarget.popFirst() { entry?.reply = .error("TRYAGAIN \(reason)") }
        onReplies?(self)
    }
}
