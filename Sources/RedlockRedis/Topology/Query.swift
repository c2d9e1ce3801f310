internal import RedlockCore
internal import RedlockIO

/// Sends a few commands (the questions) to one server on a separate connection. A query has no timeout; the caller
/// cancels it with ``close()``.
final class Query {
    typealias Completion = (Result<[Reply], ConnectionFailure>) -> Void

    /// The replies received so far: first to `AUTH` and `SELECT`, then to the questions.
    private var replies: [Reply] = []
    /// The callback that receives the replies; nil if no replies are awaited.
    private var answer: Completion?
    private let address: NodeAddress
    private let connectors: Connectors
    private let socket: RedisSocket
    private let questions: [[[UInt8]]]

    init(
        _ questions: [[[UInt8]]], at address: NodeAddress, by connectors: Connectors,
        order: AddressOrder = AddressOrder()
    ) {
        self.address = address
        self.connectors = connectors
        self.questions = questions
        socket = RedisSocket(to: address, by: connectors, order: order, expecting: .keys)
    }

    /// Connects, and sends this query's Redis commands (`questions`).
    ///
    /// - Parameters:
    ///   - onMessage: Receives Pub/Sub messages. If nil, the connection is closed after the last reply.
    ///   - answer: Called once, with one reply per question, or with the connection failure.
    func start(onMessage: (([Reply]) -> Void)? = nil, answer: @escaping Completion) {
        var formatter = CommandFormatter()
        // Ignore errors from `AUTH`, because many Sentinels need no password. If the server does need one, a failed
        // `AUTH` is still noticed, because the commands after it fail too.
        let session = address.sessionCommands
        for command in session { socket.write(formatter.format(command)) }
        askAgain(answer: answer)
        let count = session.count + questions.count
        socket.open { [self] reader throws(ReplyReader.ProtocolError) in
            while !socket.isClosed, let reply = try reader.next() {
                guard replies.count < count else {
                    if case .list(let words) = reply { onMessage?(words) }
                    continue
                }
                replies.append(reply)
                guard replies.count == count else { continue }
                if onMessage == nil { socket.close() }
                self.answer.take()?(.success(replies.dropFirst(session.count).map { explained($0, by: replies[0]) }))
            }
        } onEnd: { [self] reason, kind in
            guard let answer = self.answer.take() else { return }
            let hint =
                socket.wasOpen && replies.isEmpty && address.tls == nil && !connectors.hasWorked
                ? "; if the server expects TLS, begin the URL with rediss" : ""
            answer(.failure(ConnectionFailure("\(address.endpoint): \(reason)\(hint)", kind: kind)))
        }
    }

    var isClosed: Bool { socket.isClosed }

    /// Whether the connection is open, and no replies are awaited.
    var isIdle: Bool { answer == nil && !socket.isClosed }

    /// Sends this query's commands. Callers other than `start` must first check ``isIdle``.
    func askAgain(answer: @escaping Completion) {
        var formatter = CommandFormatter()
        self.answer = answer
        replies = replies.dropLast(questions.count)
        for question in questions { socket.write(formatter.format(question)) }
        socket.flush()
    }

    func close() {
        answer = nil
        socket.close()
    }

    /// Replaces a NOAUTH error with the error that `AUTH` returned, and hides the password in any error.
    private func explained(_ reply: Reply, by first: Reply) -> Reply {
        guard case .error(var text) = reply else { return reply }
        if text.hasPrefix("NOAUTH"), case .error(let cause) = first { text = cause }
        return .error(address.withoutPasswords(text))
    }
}

/// The reason why a connection could not be opened.
struct ConnectionFailure: Error, Equatable {
    let reason: String
    let kind: Outage

    init(_ reason: String, kind: Outage) {
        self.reason = reason
        self.kind = kind
    }
}

extension [String] {
    /// The words of a command, as bytes.
    package var words: [[UInt8]] { map { [UInt8]($0.utf8) } }
}
