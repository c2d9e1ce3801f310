internal import NodeLinks
internal import RedlockCore

/// The link to one SQL node, for commands or for subscriptions. What gathers while a transaction is under way is the next one.
final class SQLLink {
    /// Commands of one transaction. More wait for the next, so that rows are not locked for long.
    static let commandsPerBatch = 256
    /// The time between two renewals of the table's first line by one client, in nanoseconds.
    static let renewalInterval: Int64 = 1_000_000_000
    /// Claims that one greeting writes. One is enough, unless another server writes the same table.
    static let claims = 2

    private enum Phase {
        case connecting
        /// Waiting for what the server says about itself.
        case greeting(claimsLeft: Int)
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
    private let claimant: Claimant
    private let quarantine: Nanoseconds
    /// The server that was greeted.
    private var server: SQLResult?
    /// What ``SQLStatement/record`` reads of the table that was greeted.
    private var record: [String?] = []
    private var cleaning = Cleaning()
    private var nextRenewal = Int64.min
    private var hasGranted = false

    /// - Parameter connect: Makes the connection, which passes its events to this function.
    init(
        loop: EventLoop, claimant: Claimant = .client, quarantine: Nanoseconds = .zero,
        by connect: (@escaping (SQLEvent) -> Void) -> any SQLConnection,
        handler: @escaping (LinkEvent) -> Void
    ) {
        self.handler = handler
        time = loop.time
        self.claimant = claimant
        self.quarantine = quarantine
        let relay = Relay()
        connection = connect { relay.link?.handle($0) }
        relay.link = self
    }

    /// Lets the connection call the link without keeping it alive.
    private final class Relay {
        weak var link: SQLLink?
    }

    var canListen: Bool { connection.canListen }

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
        while case .idle = phase {
            if let place = cleaning.begin(isIdle: queue.isEmpty, at: time.nanoseconds) {
                phase = .cleaning
                connection.run([.clean(after: place)])
            } else if queue.isEmpty {
                return
            } else {
                run(nextBatch())
            }
        }
    }

    private func nextBatch() -> SQLBatch {
        var scripts = Array(queue.prefix(Self.commandsPerBatch))
        queue.removeFirst(scripts.count)
        for script in scripts { if let key = script.newKey { cleaning.count(key) } }
        // A barred server gets extensions too, and what an onlooker copies. If they renewed the line, a restored table would
        // look recent.
        let mayGrant = scripts.contains { $0.newKey != nil || $0.grants && hasGranted }
        if mayGrant, beginRenewal() { scripts.append(.renewal) }
        return SQLBatch(scripts)
    }

    /// False if this client is not to renew the table's first line now.
    private func beginRenewal() -> Bool {
        guard claimant != .onlooker, case let now = time.nanoseconds, now >= nextRenewal else { return false }
        nextRenewal = now + Self.renewalInterval
        return true
    }

    private func run(_ batch: SQLBatch) {
        var batch = batch
        // Commands that need no statement, or that have failed.
        if batch.statements.isEmpty { batch.succeeded([]) }
        if let answers = batch.result {
            phase = .idle
            if !hasGranted, answers.contains(.granted) {
                hasGranted = true
                // The extension of a ticket is the only one of its process.
                if batch.hasExtension, beginRenewal() { queue.append(.renewal) }
            }
            return handler(.answers(answers))
        }
        phase = .busy(batch)
        connection.run(batch.statements + (batch.grants ? [.record] : []))
    }

    private func handle(_ event: SQLEvent) {
        switch (event, phase) {
        case (_, .closed):
            break
        case (.opened, _):
            phase = .greeting(claimsLeft: Self.claims)
            connection.run([.record, .facts])
        case (.committed(_, let server), _) where server != self.server ?? server:
            // Its answers must not count: nothing is known about that server.
            end("a proxy has led the connection to another server", .unreachable)
        case (.committed(let results, let server), .greeting(let claimsLeft)):
            self.server = server
            let facts = results.last.flatMap { SQLFacts($0.row) }
            // Another client may have written its claim between the two statements.
            record = [facts?.line] + (results.dropLast().last?.row.dropFirst() ?? [])
            greeted(facts, claimsLeft: claimsLeft)
        case (.rolledBack(let failure), .greeting):
            end(failure.reason, .turnedAway)
        case (.committed(let results, _), .busy(let batch)) where batch.grants && results.last?.row != record:
            // The next look would notice it too, but this table may lack locks now.
            end("its table or the table's record was replaced", .unreachable)
        case (.committed(let results, _), .busy(var batch)):
            batch.succeeded(results)
            run(batch)
        case (.rolledBack(let failure), .busy(var batch)):
            // The table may have moved, and only a new connection finds it.
            if failure.scope == .server, let place = failure.statement,
                batch.statements.dropFirst(place).first == .facts
            {
                return end(failure.reason, .turnedAway)
            }
            batch.failed(failure)
            run(batch)
        case (.committed(let results, _), .cleaning):
            cleaning.end(at: results.first?.row.first.flatMap { $0 })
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
            preconditionFailure("a transaction ended that nobody began")
        }
    }

    private func greeted(_ facts: SQLFacts?, claimsLeft: Int) {
        // A maker writes its claim whatever it finds, so it reads that claim back as a client does.
        switch facts?.verdict(for: claimsLeft == Self.claims ? claimant : .client, quarantine: quarantine) {
        case .greeting(.unfit(let reason)):
            end(reason, .turnedAway)
        case .greeting(let greeting):
            phase = .idle
            handler(.connected(greeting))
        case .claim(let claim) where claimsLeft > 0:
            phase = .greeting(claimsLeft: claimsLeft - 1)
            // A new table has all its writes so far.
            connection.run(
                [.claim(claim, insteadOf: facts?.line ?? "")] + (claimant == .maker ? [.renew] : []) + [
                    .record, .facts,
                ])
        case .claim:
            end("another server writes its table too; name one server, the primary", .turnedAway)
        case nil:
            phase = .idle
            handler(.connected(SQLScript.malformedFacts))
        }
    }

    private func end(_ reason: String, _ kind: Outage) {
        close(discardUnsent: true)
        handler(.closed(reason: reason, kind: kind))
    }
}
