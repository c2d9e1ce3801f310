internal import RedlockCore
internal import RedlockIO

/// A connection to one SQL node, for commands or for subscriptions. Commands that arrive during a transaction are
/// batched into the next transaction.
///
/// A write that waits for a synchronous standby keeps its session, even after this process has exited. So that cron
/// jobs cannot fill the server, *a connection sets no key while it sees such a write of its own user that is at least
/// 3 s old.* It looks for one in its handshake, and then again for as long as it finds one.
final class SQLNodeConnection {
    /// The maximum number of commands in one transaction, so that rows are not locked for long. Further commands wait
    /// for the next transaction.
    static let commandsPerBatch = 256

    /// The time between two checks of whether commits are still held back, in nanoseconds.
    static let heldCommitsInterval: Int64 = 1_000_000_000

    private enum Phase {
        case connecting
        /// Waiting for the server info.
        case handshake
        case idle
        case busy(SQLBatch)
        case cleaning
        case closed
    }

    private let connection: any SQLConnection
    private let time: any TimeSource
    private let handler: (ConnectionEvent) -> Void
    private var phase = Phase.connecting
    private var queue: [SQLCommandPlan] = []
    /// The identity of the server that ran the handshake.
    private var server: SQLResult?
    private var cleaning = Cleaning(pageKeys: SQLStatement.pageRows)
    /// While commits are held back, the time at which to ask the server again; otherwise nil.
    private var nextCommitCheck: Int64?
    /// Receives the reply to each command that joins or leaves a wait queue.
    var observePlace: (SQLPlace, Answer) -> Void = { _, _ in }

    /// Creates a node connection. Call ``open()`` to connect.
    ///
    /// - Parameter connect: Creates the underlying connection, given the callback for that connection's events.
    init(
        loop: EventLoop,
        by connect: (@escaping (SQLEvent) -> Void) -> any SQLConnection,
        handler: @escaping (ConnectionEvent) -> Void
    ) {
        self.handler = handler
        time = loop.time
        let relay = Relay()
        connection = connect { relay.owner?.handle($0) }
        relay.owner = self
    }

    /// A weak reference through which the underlying connection delivers events without a retain cycle.
    private final class Relay {
        weak var owner: SQLNodeConnection?
    }

    var canListen: Bool { connection.canListen }

    func open() { connection.open() }

    func close(discardUnsent: Bool) {
        // Set the phase before calling `run`, which may deliver a result synchronously. That result must be ignored.
        phase = .closed
        // Try to send the commands that are still queued. Usually they are the releases of a client that is shutting
        // down.
        if !discardUnsent, !queue.isEmpty { connection.run(SQLBatch(queue).statements) }
        connection.close(discardUnsent: discardUnsent)
    }

    func take(_ plan: SQLCommandPlan) {
        switch phase {
        case .idle, .busy, .cleaning: queue.append(unlessCommitsAreHeld(plan))
        case .connecting, .handshake, .closed: break
        }
    }

    private func unlessCommitsAreHeld(_ plan: SQLCommandPlan) -> SQLCommandPlan {
        guard let end = nextCommitCheck, plan.newKey != nil else { return plan }
        let refusal = Answer.failed(.other, SQLServer.standbyMissing.seen)
        guard end <= time.nanoseconds else { return SQLCommandPlan(key: plan.key) { _ in refusal } }
        return SQLCommandPlan(
            key: plan.key, statements: [.heldCommits], answer: { _ in refusal },
            followUp: { $0[0][0] == 1 ? nil : plan })
    }

    private func record(heldCommits result: SQLResult) {
        nextCommitCheck = result[0] == 1 ? time.nanoseconds + Self.heldCommitsInterval : nil
    }

    var hasWork: Bool { if case .idle = phase { !queue.isEmpty } else { false } }

    /// Starts a transaction with the queued commands, unless a transaction is already in flight.
    func flush() {
        // Loop, because with a fast server a transaction can finish synchronously.
        while case .idle = phase {
            if let position = cleaning.begin(isIdle: queue.isEmpty, at: time.nanoseconds) {
                phase = .cleaning
                let horizon = LowWaterMark.horizon(at: time.wallMicroseconds)
                connection.run([.clean(after: position.hexadecimal, horizon: horizon)])
            } else if queue.isEmpty {
                return
            } else {
                run(nextBatch())
            }
        }
    }

    private func nextBatch() -> SQLBatch {
        let plans = Array(queue.prefix(Self.commandsPerBatch))
        queue.removeFirst(plans.count)
        for key in plans.compactMap(\.newKey) { cleaning.recordWrite(key) }
        return SQLBatch(plans)
    }

    private func run(_ batch: SQLBatch) {
        var batch = batch
        // Complete the batch without a transaction if it has no SQL left to run, as when all its commands have failed.
        if batch.statements.isEmpty { batch.recordSuccess([]) }
        if let answers = batch.result {
            phase = .idle
            for (place, answer) in batch.places { observePlace(place, answer) }
            return handler(.answers(answers))
        }
        phase = .busy(batch)
        connection.run(batch.statements)
    }

    private func handle(_ event: SQLEvent) {
        switch (event, phase) {
        case (_, .closed):
            break
        case (.signedIn, _):
            // Only a dial that times out shows this text.
            handler(.handshakeError("signed in, but got no answer (behind a pooler, \(SQLServer.poolAdvice))"))
        case (.opened, _):
            phase = .handshake
            connection.run([.serverInfo, .heldCommits])
        case (.committed(_, let server), _) where isAnotherServer(server):
            // Close the connection and discard the results. They come from a server or table that this client has not checked in
            // a handshake.
            end("the table was replaced, or a proxy has routed the connection to another server", kind: .unreachable)
        case (.committed(let results, let server), .handshake):
            self.server = server
            record(heldCommits: results[1])
            handleHandshake(Handshake(serverInfo: results[0].row, holdsCommits: nextCommitCheck != nil))
        case (.rolledBack(let failure), .handshake):
            end(failure.reason, kind: failure.outage)
        case (.committed(let results, _), .busy(var batch)):
            if let index = batch.statements.firstIndex(of: .heldCommits) { record(heldCommits: results[index]) }
            batch.recordSuccess(results)
            run(batch)
        case (.rolledBack(let failure), .busy(var batch)):
            // Reconnect if the server info query fails: the table may have moved, and only a new connection would find
            // it.
            if failure.scope == .server, let position = failure.statement,
                batch.statements.dropFirst(position).first == .serverInfo
            {
                return end(failure.reason, kind: failure.outage)
            }
            batch.recordFailure(failure)
            run(batch)
        case (.committed(let results, _), .cleaning):
            cleaning.end(at: results.first?.row.first?.map { [UInt8](hexadecimal: $0) })
            phase = .idle
        case (.rolledBack, .cleaning):
            cleaning.fail(at: time.nanoseconds)
            phase = .idle
        case (.message(let key, let payload), _):
            if let message = Channel.Message(payload) { handler(.pushes([.message(message, key: key)])) }
        case (.closed(let reason, let kind), _):
            phase = .closed
            handler(.closed(reason: reason, kind: kind))
        case (.committed, _), (.rolledBack, _):
            preconditionFailure("received a result with no transaction in progress")
        }
    }

    /// Whether `other` differs from the server identity read in the handshake.
    private func isAnotherServer(_ other: SQLResult?) -> Bool { server != nil && other != server }

    private func handleHandshake(_ handshake: Handshake) {
        switch handshake {
        case .unfit(let reason): end(reason, kind: .turnedAway)
        case .server(var info):
            if connection.isPooled { info.timeoutAdvice = "the connection is pooled, and \(SQLServer.poolAdvice)" }
            phase = .idle
            handler(.connected(.server(info)))
        }
    }

    private func end(_ reason: String, kind: Outage) {
        close(discardUnsent: true)
        handler(.closed(reason: reason, kind: kind))
    }
}
