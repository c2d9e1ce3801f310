package import RedlockCore
internal import RedlockPlatform

/// Links whose credentials change. It fetches them with each new connection, and regularly for connections that stay.
///
/// Only the first connection waits for that. Later ones try the last credentials, so that a source that hangs costs no lock. Those
/// may have expired meanwhile, so *a node denies access only if it refuses credentials that have arrived since the last connection ended.*
package final class CredentialRefresher: Transport {
    package enum Source: Sendable {
        case file(String, user: String?)
        case closure(@Sendable () async throws -> Secret)
    }

    /// The time between two fetches for one node, and the longest time for one fetch.
    package static let interval = Nanoseconds.seconds(60)

    /// After this time without a result, a dial begins another fetch beside the first. It doubles with each, so a round has five at most.
    private static let firstFetchTimeout = Nanoseconds.seconds(2)

    private struct Node {
        let source: Source?
        /// The fetches that run beside each other are a round. It ends with the first success, the last failure, or the interval.
        var round = 0
        var tasks: [Task<Void, Never>] = []
        var failures = 0
        /// Until when no further fetch begins; nil if none is under way.
        var fetchDeadline: Int64?
        var selected: ConnectionID?
        /// Whether no fetch has succeeded since the last connection ended.
        var isStale = false
        /// When to fetch again, in nanoseconds of the loop's time source; nil before the first dial.
        var due: Int64?
        var last: Secret?
        /// Whether a failure was reported since the last success.
        var isFailing = false
        /// Reads the file.
        let reader: BlockingWork<Outcome>
        /// The latest dial, if it waits for credentials.
        var waiting: (id: ConnectionID, handler: (ConnectionEvent) -> Void)?

        func isDue(at now: Int64) -> Bool { (due ?? .max) <= now }

        mutating func endFetches() {
            round += 1
            failures = 0
            fetchDeadline = nil
            for task in exchange(&tasks, with: []) { task.cancel() }
        }
    }

    private let base: any Transport
    private let loop: EventLoop
    private let interval: Nanoseconds
    private var nodes: [Node]
    /// Called when a node keeps its previous credentials because a fetch has failed. Nothing else would show that before they expire.
    package var onFailure: ((_ node: Int, _ reason: String) -> Void)?

    /// - Parameter sources: For each node; nil if its credentials never change.
    package init(
        _ base: any Transport, sources: [Source?], loop: EventLoop,
        interval: Nanoseconds = interval
    ) {
        self.base = base
        self.loop = loop
        self.interval = interval
        nodes = sources.map { Node(source: $0, reader: BlockingWork(loop: loop)) }
    }

    package func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        guard nodes[node].source != nil else { return base.connect(node, id: id, handler) }
        if nodes[node].last != nil {
            open(node, id: id, handler)
        } else {
            nodes[node].waiting = (id, handler)
            if nodes[node].fetchDeadline != nil { handler(.handshakeError("waiting for credentials")) }
        }
        // Confirmations are frequent, so they cause a fetch only if they are denied.
        if nodes[node].selected == nil { refreshCredentials(of: node) }
    }

    private func open(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        let isStale = nodes[node].isStale
        let isPrimaryCheck = nodes[node].selected != nil
        let credentials = nodes[node].last
        base.connect(node, id: id) { [self] event in
            switch event {
            case .closed(let reason, kind: .denied):
                if isPrimaryCheck { refreshCredentials(of: node) }
                handler(.closed(reason: reason, kind: isStale ? .notReady : .denied))
            case .connected:
                handler(event)
                // Credentials that arrived during the dial have not reached this link.
                if let last = nodes[node].last, last != credentials { base.use(last, at: node) }
            default: handler(event)
            }
        }
    }

    package func select(_ node: Int, id: ConnectionID) {
        nodes[node].selected = id
        base.select(node, id: id)
    }

    package func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        if nodes[node].waiting?.id == id { nodes[node].waiting = nil }
        if nodes[node].selected == id {
            nodes[node].selected = nil
            nodes[node].isStale = true
        }
        base.disconnect(node, id: id, discardUnsent: discardUnsent)
    }

    /// Nothing waits for this link. So it does not wait for a closure either: if it is refused, the next dial has the result.
    package func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) {
        refreshCredentials(of: node)
        base.listen(node, handler)
    }

    private func refreshCredentials(of node: Int) {
        if nodes[node].source != nil, (nodes[node].fetchDeadline ?? .min) <= loop.time.nanoseconds { fetch(node) }
    }

    package var deadline: Int64? { (nodes.compactMap(\.due) + [base.deadline].compactMap { $0 }).min() }

    package func handleTimer() {
        for node in nodes.indices where nodes[node].isDue(at: loop.time.nanoseconds) {
            if nodes[node].fetchDeadline != nil { reportFailure(of: node, reason: "no result within a minute") }
            nodes[node].endFetches()
            fetch(node)
        }
        base.handleTimer()
    }

    package func close() {
        for node in nodes.indices { nodes[node].endFetches() }
        nodes = nodes.map { Node(source: nil, reader: $0.reader) }
        onFailure = nil
        base.close()
    }

    package func use(_ credentials: Secret, at node: Int) { base.use(credentials, at: node) }
    package func stopListening(_ node: Int) { base.stopListening(node) }
    package func send(_ command: Command, to nodes: NodeSet) { base.send(command, to: nodes) }
    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        base.subscribe(isWanted, to: key, at: node)
    }
    package func flush() { base.flush() }
}

// MARK: - Fetching

extension CredentialRefresher {
    private typealias Outcome = Result<Secret, any Error>

    private func fetch(_ node: Int) {
        let now = loop.time.nanoseconds
        if nodes[node].fetchDeadline == nil { nodes[node].due = now + interval.count }
        nodes[node].fetchDeadline = now + (Self.firstFetchTimeout.count << nodes[node].tasks.count)
        let round = nodes[node].round
        switch nodes[node].source {
        case .file(let path, let user):
            nodes[node].reader.run(
                { Outcome { try Secret(user: user, file: path) } },
                or: { .failure(NodeAddress.ParseError(description: $0)) },
                answer: { [weak self] in self?.finish($0, of: node, round: round) })
        case .closure(let closure):
            let refresher = UncheckedSendable(self)
            let task = Task.detached { [loop] in
                let outcome: Outcome
                do { outcome = .success(try await closure()) } catch { outcome = .failure(error) }
                loop.perform { refresher.content.finish(outcome, of: node, round: round) }
            }
            nodes[node].tasks.append(task)
        case nil: break
        }
    }

    /// An open connection outlives a fetch that fails.
    private func finish(_ outcome: Outcome, of node: Int, round: Int) {
        guard nodes[node].source != nil, nodes[node].round == round else { return }
        switch outcome {
        case .success(let credentials):
            nodes[node].endFetches()
            nodes[node].isStale = false
            nodes[node].isFailing = false
            guard exchange(&nodes[node].last, with: credentials) != credentials else { return }
            base.use(credentials, at: node)
            if let dial = nodes[node].waiting.take() { open(node, id: dial.id, dial.handler) }
        case .failure(let error):
            nodes[node].failures += 1
            guard nodes[node].failures >= nodes[node].tasks.count else { return }
            nodes[node].endFetches()
            let reason = "\(error)".excerpt()
            reportFailure(of: node, reason: reason)
            nodes[node].waiting.take()?.handler(
                .closed(reason: "could not get credentials: \(reason)", kind: .turnedAway))
        }
    }

    private func reportFailure(of node: Int, reason: String) {
        if nodes[node].last != nil, !exchange(&nodes[node].isFailing, with: true) { onFailure?(node, reason) }
    }
}
