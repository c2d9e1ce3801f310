package import RedlockCore
internal import RedlockPlatform
internal import RedlockText

/// Wraps a transport whose credentials change over time. Credentials are fetched on each reconnect, and periodically
/// while a connection stays open.
///
/// Only the first connection waits for the fetch. Later connections try the cached credentials, so that a hung fetch
/// cannot cause the loss of a lock. Cached credentials may have expired, so *their rejection is a temporary failure.* A
/// rejection counts as `.denied` only if the credentials were fetched after the last connection ended.
package final class CredentialRefresher: Transport {
    package enum Source: Sendable {
        case file(String, user: String?)
        case closure(@Sendable () async throws -> Secret)
    }

    /// The interval at which each node's credentials are fetched again. A fetch that takes this long is abandoned.
    package static let interval = Nanoseconds.seconds(60)

    /// The time to wait for a fetch of credentials. After this time, the next connection attempt starts another fetch
    /// in parallel. The wait doubles with each fetch. All fetches are abandoned after ``interval``, so at most five run
    /// at once.
    private static let firstFetchTimeout = Nanoseconds.seconds(2)

    private struct Node {
        let source: Source?
        /// Identifies the current round of parallel fetches, so that late results of earlier rounds are ignored. A
        /// round ends when one fetch succeeds, all have failed, or the refresh interval has passed.
        var round = 0
        var tasks: [Task<Void, Never>] = []
        var failures = 0
        /// The earliest start of another parallel fetch, in nanoseconds of `loop.time`; nil if no fetch is running.
        var fetchDeadline: Int64?
        var selected: ConnectionID?
        /// Whether the cached credentials may be stale, because no fetch has succeeded since the last connection ended.
        var isStale = false
        /// The time of the next periodic fetch, in nanoseconds of the loop's time source; nil before the first fetch.
        var due: Int64?
        var last: Secret?
        /// Whether a failure was reported since the last success.
        var isFailing = false
        /// Reads the password file on another thread.
        let reader: BlockingWork<Outcome>
        /// The latest connection attempt, if it is still waiting for credentials.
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
    /// Called when a fetch fails and the node keeps its previous credentials. Without this callback, the failure would
    /// go unnoticed until the credentials expire.
    package var onFailure: ((_ node: Int, _ reason: String) -> Void)?

    /// Wraps `base`, and supplies it with credentials from `sources`.
    ///
    /// - Parameter sources: The source of credentials for each node; nil for a node whose credentials never change.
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
        // Fetch new credentials only if the node is not connected. Otherwise this connection is one of the frequent
        // primary checks, which use the cached credentials. If the server rejects those, `open` fetches new ones.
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
                // If new credentials arrived while the connection was opening, it authenticated with the old ones. Pass
                // the new ones to the transport again.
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

    /// Opens the subscription connection with the cached credentials, and fetches new ones in the background. If the
    /// cached credentials are rejected, the next attempt uses the new ones. This delay is acceptable, because no
    /// request waits for this connection to open.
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
    package func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {
        base.subscribe(isWanted, to: key, topic: topic, at: node)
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

    /// Handles the result of a fetch. A failed fetch does not close an open connection.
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
