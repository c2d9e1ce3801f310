internal import NodeLinks
internal import RedlockCore

/// The link to one SQL node, for commands or for subscriptions. What gathers while a transaction is under way is the next one.
final class SQLLink {
    /// Commands of one transaction. More wait for the next, so that rows are not locked for long.
    static let commandsPerBatch = 256
    /// The time between two clean-ups of a client that uses the node, in nanoseconds.
    static let cleaningInterval: Int64 = 1_000_000_000

    private enum Phase {
        case connecting
        /// Waiting for what the server says about itself.
        case greeting
        case idle
        case busy(SQLBatch)
        case cleaning
        case closed
    }

    private let connection: any SQLConnection
    private let time: TimeSource
    private let handler: (LinkEvent) -> Void
    private var phase = Phase.connecting
    private var queue: [SQLScript] = []
    private var cleanedAt: Int64
    private var cleanedTo = ""

    /// - Parameter connect: Makes the connection, which passes its events to this function.
    init(
        loop: EventLoop, by connect: (@escaping (SQLEvent) -> Void) -> any SQLConnection,
        handler: @escaping (LinkEvent) -> Void
    ) {
        self.handler = handler
        time = loop.time
        cleanedAt = loop.time.nanoseconds
        let relay = Relay()
        connection = connect { relay.link?.handle($0) }
        relay.link = self
    }

    /// Lets the connection call the link without keeping it alive.
    private final class Relay {
        weak var link: SQLLink?
    }

    func open() { connection.open() }

    func close(discardUnsent: Bool) {
        // Before the transaction, because a fast server may end it at once.
        phase = .closed
        // Usually these are releases of a client that shuts down.
        if !discardUnsent, !queue.isEmpty { connection.run(SQLBatch(queue).statements) }
        connection.close(discardUnsent: discardUnsent)
    }

    func take(_ script: SQLScript) {
        switch phase {
        case .idle, .busy, .cleaning: queue.append(script)
        case .connecting, .greeting, .closed: break
        }
    }

    var hasWork: Bool { if case .idle = phase { !queue.isEmpty } else { false } }

    /// Begins a transaction with what was taken, unless one is under way.
    func flush() {
        // A fast server ends a transaction at once.
        while hasWork {
            let batch = SQLBatch(Array(queue.prefix(Self.commandsPerBatch)))
            queue.removeFirst(min(queue.count, Self.commandsPerBatch))
            run(batch)
        }
        guard case .idle = phase else { return }
        guard isWorthCleaning, time.nanoseconds >= cleanedAt + Self.cleaningInterval else { return }
        isWorthCleaning = false
        cleanedAt = time.nanoseconds
        phase = .cleaning
        connection.run([.clean(after: cleanedTo)])
    }

    /// Whether this client has used the node since its last clean-up.
    private var isWorthCleaning = false

    private func run(_ batch: SQLBatch) {
        var batch = batch
        // Commands that need no statement, or that have failed.
        if batch.statements.isEmpty { batch.succeeded([]) }
        if let answers = batch.result {
            phase = .idle
            return handler(.answers(answers))
        }
        phase = .busy(batch)
        connection.run(batch.statements)
    }

    private func handle(_ event: SQLEvent) {
        switch (event, phase) {
        case (_, .closed):
            break
        case (.opened, _):
            phase = .greeting
            connection.run(SQLScript.facts.statements)
        case (.committed(let results), .greeting):
            greeted(results[0].row)
        case (.rolledBack(let failure), .greeting):
            end(failure.reason, .turnedAway)
        case (.committed(let results), .busy(var batch)):
            isWorthCleaning = true
            batch.succeeded(results)
            run(batch)
        case (.rolledBack(let failure), .busy(var batch)):
            batch.failed(failure)
            run(batch)
        case (.committed(let results), .cleaning):
            cleanedTo = results.first?.row.first.flatMap { $0 } ?? ""
            phase = .idle
        case (.rolledBack, .cleaning):
            phase = .idle
        case (.message(let key, let payload), _):
            if let message = Channel.Message(payload) { handler(.pushes([.message(message, key: key)])) }
        case (.closed(let reason, let kind), _):
            phase = .closed
            handler(.closed(reason: reason, kind: kind))
        case (.committed, _), (.rolledBack, _):
            preconditionFailure("a transaction ended that nobody began")
        }
    }

    private func greeted(_ facts: [String?]) {
        do throws(SQLServer.Unfit) {
            let greeting = try SQLServer.greeting(facts)
            phase = .idle
            handler(.connected(greeting))
        } catch {
            end(error.reason, .turnedAway)
        }
    }

    private func end(_ reason: String, _ kind: Outage) {
        close(discardUnsent: true)
        handler(.closed(reason: reason, kind: kind))
    }
}
