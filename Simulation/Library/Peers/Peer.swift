import RedlockCore

/// A client that follows the rules of another library, in the place of an ``Engine``. It serves one request at a time.
///
/// All peers get the same driver: a command to a node without a connection fails at once, and the node is dialled again.
struct Peer {
    /// One command to some nodes.
    private struct Round {
        enum Purpose {
            case take, cleanUp, release
        }

        let purpose: Purpose
        let start: Instant
        var deadline: Instant
        var unasked: NodeSet
        var awaited = NodeSet()
        var granted = NodeSet()
        var failed = NodeSet()
        var timedOut = NodeSet()
    }

    private struct Request {
        let lock: LockID
        let key: [UInt8]
        let ttl: Nanoseconds
        var token: Token
        var tries = 0
        var retryAt = Instant.distantFuture
        /// The nodes that have granted, and when the watchdog extends their keys.
        var watched = NodeSet()
        var watchdogAt = Instant.distantFuture
    }

    private struct Link {
        var isReady = false
        var dialAt = Instant.distantFuture
        /// The rounds of the unanswered commands, by number.
        var unanswered: [Int] = []
    }

    private static let redialPause = Nanoseconds.milliseconds(100)

    private let rules: PeerRules
    private let all: NodeSet
    private var links: [Link]
    private var request: Request?
    private var round: Round?
    private var rounds = 0
    private var random: Randomness
    private var now = Instant(nanoseconds: 0)
    private var directives: [Directive] = []

    init(_ rules: PeerRules, nodes: Int, random: Randomness) {
        (self.rules, self.random) = (rules, random)
        all = NodeSet(first: rules.asking == .one ? 1 : nodes)
        links = all.map { _ in Link() }
    }

    private var quorum: Int { all.count / 2 + 1 }

    var nextDeadline: Instant {
        ([round?.deadline, request?.retryAt, request?.watchdogAt] + links.map(\.dialAt)).compactMap { $0 }.min()!
    }

    mutating func handle(_ input: Input, at now: Instant) -> [Directive] {
        (self.now, directives) = (now, [])
        switch input {
        case .start: for node in all { dial(node) }
        case .connected(let node, _, _): links[node].isReady = true
        case .disconnected(let node, _, _, _):
            links[node] = Link(dialAt: now + Self.redialPause)
            count(false, of: node)
        case .answers(let node, _, let answers):
            for answer in answers where links[node].unanswered.removeFirst() == rounds {
                count(answer.vote == .granted, of: node)
            }
        case .acquire(let lock, let wanted):
            request = Request(lock: lock, key: wanted.key, ttl: wanted.ttl, token: Token(number: random.next()))
            beginTry()
        case .release:
            request?.watchdogAt = .distantFuture
            begin(.release, on: all)
        case .timer: timer()
        default: preconditionFailure("a peer only acquires and releases")
        }
        return directives
    }

    private mutating func timer() {
        for node in all where links[node].dialAt <= now { dial(node) }
        if let due = round, due.deadline <= now {
            round?.timedOut = due.timedOut.union(due.awaited)
            round?.failed = due.failed.union(due.awaited)
            round?.awaited = NodeSet()
            advance()
        }
        if let due = request, due.watchdogAt <= now {
            request?.watchdogAt = now + due.ttl / 3
            for node in due.watched { send(.extend(milliseconds: due.ttl.millisecondsRoundedUp), to: node, round: -1) }
        }
        if request?.retryAt ?? .distantFuture <= now { beginTry() }
    }

    // MARK: The driver

    private mutating func dial(_ node: Int) {
        links[node].dialAt = .distantFuture
        directives.append(.connect(node: node, ConnectionID(number: 0)))
    }

    /// False if the node has no connection.
    @discardableResult
    private mutating func send(_ verb: Verb, to node: Int, round: Int) -> Bool {
        guard links[node].isReady, let request else { return false }
        var command = Command(.verb(verb), key: request.key, token: request.token)
        command.spelling = .source
        links[node].unanswered.append(round)
        directives.append(.send(command, to: node))
        return true
    }

    // MARK: Rounds

    private mutating func beginTry() {
        request?.tries += 1
        request?.retryAt = .distantFuture
        if rules.hasTokenForEachTry { request?.token = Token(number: random.next()) }
        begin(.take, on: all)
    }

    private mutating func begin(_ purpose: Round.Purpose, on nodes: NodeSet) {
        rounds += 1
        round = Round(purpose: purpose, start: now, deadline: .distantFuture, unasked: nodes)
        advance()
    }

    private mutating func count(_ isGranted: Bool, of node: Int) {
        guard round?.awaited.contains(node) == true, let ttl = request?.ttl else { return }
        round?.awaited.remove(node)
        if isGranted { round?.granted.insert(node) } else { round?.failed.insert(node) }
        if isGranted, rules.hasWatchdog, round?.purpose == .take {
            if request?.watched.isEmpty == true { request?.watchdogAt = now + ttl / 3 }
            request?.watched.insert(node)
        }
        advance()
    }

    /// Asks the next nodes, or ends the round.
    private mutating func advance() {
        guard var next = round, let ttl = request?.ttl else { return }
        let isInTurn = rules.asking == .inTurn && next.purpose == .take
        for node in next.unasked where !isInTurn || next.awaited.isEmpty && !isDecided(next) {
            next.unasked.remove(node)
            next.deadline = now + rules.timeout(ttl)
            let verb: Verb = next.purpose == .take ? .take(milliseconds: ttl.millisecondsRoundedUp) : .release()
            if send(verb, to: node, round: rounds) { next.awaited.insert(node) } else { next.failed.insert(node) }
        }
        round = next
        guard next.awaited.isEmpty || isDecided(next) else { return }
        round = nil
        switch next.purpose {
        case .take: decide(next)
        case .cleanUp: retryOrRefuse()
        case .release: if let lock = request.take()?.lock { directives.append(.answer(.released(lock))) }
        }
    }

    /// Whether the round ends before all nodes have answered.
    private func isDecided(_ round: Round) -> Bool {
        switch rules.asking {
        case .all, .one: return false
        case .untilQuorum: return round.granted.count >= quorum || round.failed.count >= quorum
        case .inTurn:
            guard round.purpose == .take, round.awaited.isEmpty else { return false }
            let isLastFailed = round.failed.max() ?? -1 > round.granted.max() ?? -1
            return round.failed.count > all.count - quorum || isLastFailed && round.granted.count == quorum
        }
    }

    private mutating func decide(_ round: Round) {
        guard let request else { return }
        let end = round.start + (request.ttl - rules.drift(request.ttl))
        if round.granted.count >= quorum, now < end || !rules.checksValidity {
            let grant = Grant(
                validUntil: rules.tellsEnd ? end : now + request.ttl, attempts: request.tries,
                tally: RedlockCore.Tally(nodes: all.count))
            return directives.append(.answer(.granted(request.lock, grant)))
        }
        self.request?.watchdogAt = .distantFuture
        switch rules.cleanUp {
        case .never: retryOrRefuse()
        case .afterEachTry(isAwaited: true): begin(.cleanUp, on: all)
        case .afterEachTry(isAwaited: false):
            for node in all { send(.release(), to: node, round: -1) }
            retryOrRefuse()
        case .afterLastTry: if request.tries < rules.tries { retryOrRefuse() } else { begin(.cleanUp, on: all) }
        case .whereGranted: begin(.cleanUp, on: round.granted.union(round.timedOut))
        }
    }

    private mutating func retryOrRefuse() {
        guard let request else { return }
        guard request.tries >= rules.tries else {
            self.request?.retryAt = now + .milliseconds(random.within(rules.pause))
            return
        }
        self.request = nil
        let refusal = Refusal(reason: .heldByAnother, attempts: request.tries, votes: [])
        directives.append(.answer(.refused(request.lock, refusal)))
    }
}
