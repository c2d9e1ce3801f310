internal import RedlockCore
internal import RedlockIO

/// Handles the replies by which a member of a cluster says that the keys are elsewhere.
///
/// After `MOVED` or `CLUSTERDOWN` the connection ends, and the next one finds the owner of the slot. While the slot is being moved,
/// its owner answers `ASK` for the keys that have gone. The rule: *such a command is sent on to the other server, unless it would set
/// a key.* So holders renew, but no lock begins on a server whose restarts the client does not watch. `TRYAGAIN` is a
/// failed vote. A release that gets it is repeated if the move ends soon. Otherwise its key is left to its TTL.
final class Redirects: ReplySource {
    private final class Entry {
        /// Nil if the command may not be redirected, or has been: there is at most one redirect for a command.
        var command: [UInt8]?
        var reply: Reply?
    }

    /// Called when ``next()`` may have more replies.
    var onReplies: ((Redirects) -> Void)?
    private let source: RedisSocket
    private let owner: NodeAddress.Endpoint
    private let addressOfMember: (NodeAddress.Endpoint) -> NodeAddress
    private let connectors: Connectors
    /// The commands whose replies have not been passed on.
    private var entries = Deque<Entry>()
    /// The entries that the slot's owner has not answered.
    private var atOwner = Deque<Entry>()
    /// The server to which the slot is moving.
    private var target: (socket: RedisSocket, endpoint: NodeAddress.Endpoint)?
    /// The entries that the target has not answered; nil for ASKING and the sign-in.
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

    /// Takes the replies of the slot's owner.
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

    /// Reads `ASK SLOT HOST:PORT`.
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
