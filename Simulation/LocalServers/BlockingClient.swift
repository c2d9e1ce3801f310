internal import RedlockCore
internal import RedlockIO
internal import RedlockRedis

/// A blocking client for setting up and inspecting a Redis server on this machine. The client wraps a
/// ``BlockingConnection``, and accepts any command and replies of any size.
package final class BlockingClient {
    /// An answer in Redis' own terms.
    package enum Answer: Hashable, Sendable {
        case status(String)
        case string(String)
        case integer(Int64)
        case null
        case error(String)
        case array([Answer])
    }

    package struct ConnectError: Error {}

    /// In nanoseconds.
    private let patience: Int64
    private var connection: BlockingConnection
    /// Whether a command was not answered. A late answer would be taken for the answer to a later command.
    private var hasFailed = false

    /// - Parameter seconds: How long connecting or an answer may take.
    package init(port: UInt16, waitingSeconds seconds: Int64 = 2) throws(ConnectError) {
        patience = seconds * 1_000_000_000
        do {
            let address = try NodeAddress("redis://127.0.0.1:\(port)")
            connection = try BlockingConnection(
                to: address, until: BootClock.nanoseconds + patience, expecting: .anything)
        } catch {
            throw ConnectError()
        }
    }

    /// Runs a command; nil if the node did not answer, now or before.
    package func command(_ words: String...) -> Answer? {
        command(words)
    }

    package func command(_ words: [String]) -> Answer? {
        command(words.map { [UInt8]($0.utf8) })
    }

    /// Runs a command whose words need not be text.
    package func command(_ words: [[UInt8]]) -> Answer? {
        answer { connection throws(BlockingConnection.Failure) in try connection.ask([words]) }
    }

    /// Runs one command that is formatted already.
    package func send(formatted bytes: [UInt8]) -> Answer? {
        answer { connection throws(BlockingConnection.Failure) in try connection.ask(formatted: bytes, count: 1) }
    }

    private func answer(_ ask: (inout BlockingConnection) throws(BlockingConnection.Failure) -> [Reply]) -> Answer? {
        guard !hasFailed else { return nil }
        connection.deadline = BootClock.nanoseconds + patience
        guard let reply = try? ask(&connection)[0] else {
            hasFailed = true
            return nil
        }
        return Answer(reply)
    }
}

extension BlockingClient.Answer {
    /// Whether the node is up but still loads its data.
    var isLoading: Bool {
        if case .error(let text) = self { text.hasPrefix("LOADING") } else { false }
    }

    fileprivate init(_ reply: Reply) {
        switch reply {
        case .ok: self = .status("OK")
        case .status(let text): self = .status(text)
        case .text(let text): self = .string(text)
        case .integer(let number): self = .integer(number)
        case .null: self = .null
        case .error(let text), .unexpected(let text): self = .error(text)
        case .list(let replies): self = .array(replies.map { Self($0) })
        case .push(let push): self = .error("unexpected Pub/Sub message: \(push)")
        }
    }
}
