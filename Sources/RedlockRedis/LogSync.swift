internal import RedlockCore
internal import RedlockIO

/// Asks Redis 7.2 or later, with `WAITAOF`, which of its writes are on disk. Use this class only on the event loop.
///
/// `WAITAOF` blocks its connection, and covers the log only up to that connection's last write. The rule: *for each
/// question about persistence that is still open, a connection of its own rewrites the data-loss marker unchanged, and
/// waits for that write.* All earlier writes are then on disk too, and the next answer says so.
///
/// If that fails, the answers rest on the server's settings for a while.
final class LogSync {
    /// The time for which the server may block, and after which the client gives up on a silent connection.
    private static let serverLimit = Nanoseconds.seconds(9)
    private static let clientLimit = Nanoseconds.seconds(10)
    private static let pauseAfterFailure = Nanoseconds.seconds(5)
    private static let rewrite = "return redis.call('SET', KEYS[1], redis.call('GET', KEYS[1]))"

    /// The server's address, with the latest credentials.
    var address: NodeAddress
    private let markerKey: [UInt8]
    private let connectors: Connectors
    private let order: AddressOrder
    private var syncedOffset: Int64 = -1
    private var running: (socket: RedisSocket, until: Int64)?
    private var hasBeenAsked = false
    private var pausedUntil: Int64 = 0
    /// The reason of the pause, unless the server has refused a command.
    private var dialFailure: String?

    init(to address: NodeAddress, markerKey: [UInt8], by connectors: Connectors, order: AddressOrder) {
        self.address = address
        self.markerKey = markerKey
        self.connectors = connectors
        self.order = order
    }

    /// Returns the answer to ``Question/persistence`` with what the server has confirmed, and asks it for the rest.
    func complete(_ answer: Answer, from replies: [Reply]) -> Answer {
        let text = ServerInfoReader.info(in: replies)
        let version = (text["redis_version"] ?? "").split(separator: ".").compactMap { Int($0) }
        guard case .identity(.server(var info)) = answer, let offset = info.persistence?.writtenOffset,
            !version.lexicographicallyPrecedes([7, 2]), ServerInfo.Persistence.lackOfLog(text, replies: replies) == nil
        else { return answer }
        if let running, running.until < BootClock.nanoseconds { fail("no answer") }
        if pausedUntil <= BootClock.nanoseconds {
            // The first question may come before the key is set. Its wait would only delay that for the key.
            if exchange(&hasBeenAsked, with: true), running == nil, syncedOffset < offset {
                ask(upTo: offset, of: text["run_id"])
            }
            info.persistence = .init(text, replies: replies, synced: syncedOffset)
        } else if let dialFailure, case .never = info.persistence?.diskSync {
            info.persistence?.diskSync = .pending("the connection for `WAITAOF` has failed: \(dialFailure)")
        }
        return .identity(.server(info))
    }

    func close() { running.take()?.socket.close() }

    /// - Parameter process: The server's `run_id`. A new connection may reach another server.
    private func ask(upTo offset: Int64, of process: Substring?) {
        let commands =
            address.sessionCommands.map(\.words) + [
                ["INFO", "server"].words, ["EVAL", Self.rewrite, "1"].words + [markerKey],
                ["WAITAOF", "1", "0", String(Self.serverLimit.millisecondsRoundedUp)].words,
            ]
        let socket = RedisSocket(to: address, by: connectors, order: order)
        running = (socket, BootClock.nanoseconds + Self.clientLimit.count)
        var formatter = CommandFormatter()
        for words in commands { socket.write(formatter.format(words)) }
        var replies: [Reply] = []
        socket.open(
            onReplies: { [self] reader throws(ReplyReader.ProtocolError) in
                while let reply = try reader.next() { replies.append(reply) }
                guard replies.count >= commands.count else { return }
                let last = Array(replies.suffix(3))
                guard case .text(let info) = last[0], InfoText(info)["run_id"] == process, last[1] == .ok,
                    case .list(let counts) = last[2]
                else { return fail(nil) }
                if counts.first == .integer(1) { syncedOffset = offset }
                close()
            }, onEnd: { [self] reason, _ in fail(reason) })
    }

    private func fail(_ dialFailure: String?) {
        close()
        self.dialFailure = dialFailure
        pausedUntil = BootClock.nanoseconds + Self.pauseAfterFailure.count
    }
}
