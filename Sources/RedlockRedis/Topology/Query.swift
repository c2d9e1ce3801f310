internal import RedlockCore
internal import RedlockIO

/// Asks one server a few questions on a connection of its own. Its owner sets the time limit, by closing it.
final class Query {
    private let address: NodeAddress
    private let socket: RedisSocket
    private let questions: [[[UInt8]]]

    init(_ questions: [[[UInt8]]], at address: NodeAddress, by connectors: Connectors) {
        self.address = address
        self.questions = questions
        socket = RedisSocket(to: address, by: connectors, expecting: .keys)
    }

    /// - Parameters:
    ///   - onMessage: If it is given, the connection stays open, and it gets the messages of subscriptions.
    ///   - answer: Called once, with a reply to each question, or with the reason why there is none.
    func start(onMessage: (([Reply]) -> Void)? = nil, answer: @escaping (Result<[Reply], LinkFailure>) -> Void) {
        var formatter = CommandFormatter()
        // If signing in fails and is needed, the questions fail too. A Sentinel often needs no password.
        let session = address.sessionCommands
        for command in session { socket.write(formatter.format(command)) }
        for question in questions { socket.write(formatter.format(question)) }
        let count = session.count + questions.count
        var replies: [Reply] = []
        socket.open { [self] reader throws(ReplyReader.ProtocolError) in
            while !socket.isClosed, let reply = try reader.next() {
                guard replies.count < count else {
                    if case .list(let words) = reply { onMessage?(words) }
                    continue
                }
                replies.append(reply)
                guard replies.count == count else { continue }
                if onMessage == nil { close() }
                answer(.success(replies.dropFirst(session.count).map { explained($0, by: replies[0]) }))
            }
        } onEnd: { [self] reason, kind in
            guard replies.count < count else { return }
            let hint =
                socket.wasOpen && replies.isEmpty && address.tls == nil
                ? "; if it expects TLS, begin the URL with rediss" : ""
            answer(.failure(LinkFailure("\(address.endpoint): \(reason)\(hint)", kind)))
        }
    }

    func close() { socket.close() }

    /// Gives the reason why signing in has failed instead of NOAUTH.
    private func explained(_ reply: Reply, by first: Reply) -> Reply {
        guard case .error(var text) = reply else { return reply }
        if text.hasPrefix("NOAUTH"), case .error(let cause) = first { text = cause }
        return .error(address.withoutPasswords(text))
    }
}

/// Why a link does not open.
struct LinkFailure: Error, Equatable {
    let reason: String
    let kind: Outage

    init(_ reason: String, _ kind: Outage) { (self.reason, self.kind) = (reason, kind) }
}

extension [String] {
    /// The words of a command, as bytes.
    package var words: [[UInt8]] { map { [UInt8]($0.utf8) } }
}
