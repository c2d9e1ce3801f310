package import RedlockCore
internal import RedlockPlatform

/// Links whose credentials change. It fetches them with each new connection, and regularly for connections that stay.
///
/// Only the first connection waits for that. Later ones try the last credentials, so that a source that hangs costs no lock. Those
/// may have expired meanwhile, so *a node denies access only if it refuses credentials that have arrived since the last connection ended.*
package final class RenewingLinks: NodeLinks {
    package enum Source: Sendable {
        case file(String, user: String?)
        case closure(@Sendable () async throws -> Secret)
    }

    /// The time between two fetches for one node, and the longest time for one fetch.
    package static let interval = Nanoseconds.seconds(60)

    /// After this time without a result, a dial begins another fetch beside the first. It doubles with each, so a round has five at most.
    private static let firstPatience = Nanoseconds.seconds(2)

    private struct Node {
        let source: Source?
        /// The fetches that run beside each other are a round. It ends with the first success, the last failure, or the interval.
        var round = 0
        var tasks: [Task<Void, Never>] = []
        var failures = 0
        /// Until when no further fetch begins; nil if none is under way.
        var patienceEnd: Int64?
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
        var waiting: (id: ConnectionID, handler: (LinkEvent) -> Void)?

        func isDue(at now: Int64) -> Bool { (due ?? .max) <= now }

        mutating func endFetches() {
            round += 1
            failures = 0
            patienceEnd = nil
            for task in exchange(&tasks, with: []) { task.cancel() }
        }
    }

    private let links: any NodeLinks
    private let loop: EventLoop
    private let interval: Nanoseconds
    private var nodes: [Node]
    /// Called when a node keeps its previous credentials because a fetch has failed. Nothing else would show that before they expire.
    package var onFailure: ((_ node: Int, _ reason: String) -> Void)?

    /// - Parameter sources: For each node; nil if its credentials never change.
    package init(
        _ links: any NodeLinks, sources: [Source?], loop: EventLoop,
        interval: Nanoseconds = interval
    ) {
        self.links = links
        self.loop = loop
        self.interval = interval
        nodes = sources.map { Node(source: $0, reader: BlockingWork(loop: loop)) }
    }

    package func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (LinkEvent) -> Void) {
        guard nodes[node].source != nil else { return links.connect(node, id: id, handler) }
        if nodes[node].last != nil {
            open(node, id: id, handler)
        } else {
            nodes[node].waiting = (id, handler)
            if nodes[node].patienceEnd != nil { handler(.handshakeError("waiting for credentials")) }
        }
        // Confirmations are frequent, so they cause a fetch only if they are denied.
        if nodes[node].selected == nil { refreshCredentials(of: node) }
    }

    private func open(_ node: Int, id: ConnectionID, _ handler: @escaping (LinkEvent) -> Void) {
        let isStale = nodes[node].isStale
        let isConfirmation = nodes[node].selected != nil
        let credentials = nodes[node].last
        links.connect(node, id: id) { [self] event in
            switch event {
            case .closed(let reason, kind: .denied):
                if isConfirmation { refreshCredentials(of: node) }
                handler(.closed(reason: reason, kind: isStale ? .notReady : .denied))
            case .connected:
                handler(event)
                // Credentials that arrived during the dial have not reached this link.
                if let last = nodes[node].last, last != credentials { links.use(last, at: node) }
            default: handler(event)
            }
        }
    }

    package func select(_ node: Int, id: ConnectionID) {
        nodes[node].selected = id
        links.select(node, id: id)
    }

    package func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        if nodes[node].waiting?.id == id { nodes[node].waiting = nil }
        if nodes[node].selected == id {
            nodes[node].selected = nil
            nodes[node].isStale = true
        }
        links.disconnect(node, id: id, discardUnsent: discardUnsent)
    }

    /// Nothing waits for this link. So it does not wait for a closure either: if it is refused, the next dial has the result.
    package func listen(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        refreshCredentials(of: node)
        links.listen(node, handler)
    }

    private func refreshCredentials(of node: Int) {
        if nodes[node].source != nil, (nodes[node].patienceEnd ?? .min) <= loop.time.nanoseconds { fetch(node) }
    }

    package var deadline: Int64? { (nodes.compactMap(\.due) + [links.deadline].compactMap { $0 }).min() }

    package func handleTimer() {
        for node in nodes.indices where nodes[node].isDue(at: loop.time.nanoseconds) {
            if nodes[node].patienceEnd != nil { reportFailure(of: node, reason: "no result within a minute") }
            nodes[node].endFetches()
            fetch(node)
        }
        links.handleTimer()
    }

    package func close() {
        for node in nodes.indices { nodes[node].endFetches() }
        nodes = nodes.map { Node(source: nil, reader: $0.reader) }
        onFailure = nil
        links.close()
    }

    package func use(_ credentials: Secret, at node: Int) { links.use(credentials, at: node) }
    package func stopListening(_ node: Int) { links.stopListening(node) }
    package func send(_ command: Command, to nodes: NodeSet) { links.send(command, to: nodes) }
    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        links.subscribe(isWanted, to: key, at: node)
    }
    package func flush() { links.flush() }
}

// MARK: - Fetching

extension RenewingLinks {
    private typealias Outcome = Result<Secret, any Error>

    private func fetch(_ node: Int) {
        let now = loop.time.nanoseconds
        if nodes[node].patienceEnd == nil { nodes[node].due = now + interval.count }
        nodes[node].patienceEnd = now + (Self.firstPatience.count << nodes[node].tasks.count)
        let round = nodes[node].round
        switch nodes[node].source {
        case .file(let path, let user):
            nodes[node].reader.run(
                { Outcome { try Secret(user: user, file: path) } },
                or: { .failure(NodeAddress.ParseError(description: $0)) },
                answer: { [weak self] in self?.finish($0, of: node, round: round) })
        case .closure(let closure):
            let links = UncheckedSendable(self)
            let task = Task.detached { [loop] in
                let outcome: Outcome
                do { outcome = .success(try await closure()) } catch { outcome = .failure(error) }
                loop.perform { links.content.finish(outcome, of: node, round: round) }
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
            links.use(credentials, at: node)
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
