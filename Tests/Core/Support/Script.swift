import Testing

@testable import RedlockCore

/// Plays a script to an engine, and checks at its end that every caller got its answer: see ``Script/finish()``.
///
/// The client has the default settings, and the servers are prepared as by `redlock init --never-used`.
///
/// - Parameter stores: Repeated until every node has one.
func play(
    nodes: Int = 3, stores: [Capabilities] = [.redis], lists: [NodeSet] = [], seed: UInt64 = 1, connected: Bool = true,
    checks: Script.Checks = .automatic, at location: SourceLocation = #_sourceLocation,
    _ change: (inout Settings) -> Void = { _ in }, script: (Script) throws -> Void
) rethrows {
    var settings = Settings.standard
    change(&settings)
    let policy = Policy(settings, stores: (0..<nodes).map { stores[$0 % stores.count] }, lists: lists)
    let stage = Script(policy, checks: checks, seed: seed, at: location)
    stage.start()
    if connected { for node in 0..<nodes { stage.connected(node) } }
    try script(stage)
    stage.finish()
}

/// An engine, a clock that stands still until the script moves it, and nodes that answer only when the script says so.
///
/// The script carries out the directives like a driver, and records an issue if the engine asks for something that no
/// driver could do: a command without a connection, a broadcast left twice, a caller answered twice.
final class Script {
    /// Who answers the client's own checks of a server: clock samples, probes, writes of the data-loss marker, and
    /// primary checks.
    enum Checks {
        /// The node, unless it hangs on an earlier command. The script does not see them.
        case automatic
        /// The script, because they are its subject.
        case scripted
    }

    /// What callers were told, in order.
    enum Told: Hashable {
        case granted(SessionID, Grant)
        case refused(SessionID, Refusal)
        case extended(SessionID, until: Instant, [ExtensionID])
        case notExtended(SessionID, ExtensionRefusal, [ExtensionID])
        case lost(SessionID, Loss)
        case released(SessionID)
        case closed
    }

    private struct Node {
        var connection: ConnectionID?
        var isUp: Bool { connection != nil }
        /// The dials for commands that are under way, oldest first.
        var openDials: [ConnectionID] = []
        /// Commands that were sent on this connection and have no answer yet.
        var unanswered: [Command] = []
        /// All commands that were ever sent.
        var sent: [Command] = []
        /// The number of dials, not counting those for primary checks.
        var dials = 0
        /// The connection for subscriptions.
        var listener: ConnectionID?
        var isListening = false
        /// Subscriptions requested on this connection. Only confirmed ones deliver messages.
        var subscriptions: [(key: [UInt8], isConfirmed: Bool)] = []
        var unsubscriptions = 0
        /// The keys that a real node would hold, if the script lets the node serve.
        var keys: [[UInt8]: (ownerID: OwnerID, expiry: Instant)] = [:]
        var numbers: [[UInt8]: Int64] = [:]
        /// The node's wall clock minus the script's clock.
        var clockOffset = Nanoseconds.seconds(1_700_000_000)
        var server: Server
        /// The latest dial beside the open connection.
        var primaryCheck: ConnectionID? { isUp ? openDials.last : nil }
    }

    /// What a node says about itself.
    struct Server {
        /// Nil if it does not say who it is.
        var name: String?
        var isPromoted = false
        var marker: String?
        var isReplica = false
        var evictionPolicy: String?
        var replicas: ServerInfo.Replicas?
        var uptime: Nanoseconds?
        var evictions: Int64?
        var durability: ServerInfo.Durability?
    }

    private struct Account {
        var decided = 0
        var lost = 0
        var released = 0
        var validUntil: Instant?

        var isOver: Bool { validUntil == nil || lost > 0 || released > 0 }
    }

    private(set) var engine: Engine
    var nextDeadline: Instant { engine.nextDeadline }
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    private(set) var reports: [Report] = []
    /// Everything that callers were told so far.
    private(set) var told: [Told] = []
    /// For each release that was to leave something, whether a quorum keeps it.
    private(set) var isMinimumHoldLost = false
    /// The leases whose releases have found them gone.
    private(set) var foundGone: [SessionID] = []
    /// The ends of validity of leases in doubt.
    private(set) var unconfirmedLeases: [Instant] = []
    private(set) var leaderships: [(leadership: Leadership, callers: [UInt64])] = []
    /// How far the client's wall clock is ahead of its boot clock; nil if the driver does not read it.
    var wallLead: Nanoseconds?
    /// Whether several requests may listen to one channel.
    var sharesChannels = false
    /// Whether the automatic checks refuse every dial beside an open connection.
    var refusesPrimaryChecks = false
    /// The dials that have begun beside an open connection.
    private(set) var primaryChecks = 0
    private(set) var rounds: [BroadcastID: NodeSet] = [:]
    private(set) var broadcasts = 0
    private var newsRead = 0
    private var automaticAnswers = 0
    private var generator: any RandomNumberGenerator
    /// Inputs that the engine will get together; nil outside ``together(_:)``.
    private var gathered: [Input]?
    private var nodes: [Node]
    private var accounts: [SessionID: Account] = [:]
    private var extensions: [ExtensionID: Int] = [:]
    /// What each admin request was answered; nil while it is under way.
    private var adminRequests: [[AdminRequest.Answers]?] = []
    private var closedCount = 0
    private var awaitsVotes = false
    private let checks: Checks
    private let seed: UInt64
    private let location: SourceLocation

    init(_ policy: Policy, checks: Checks = .automatic, reports: Bool = true, seed: UInt64, at location: SourceLocation)
    {
        engine = Engine(policy, reportsSteps: reports)
        generator = SplitMix64(seed: seed)
        nodes = (0..<policy.nodeCount).map {
            Node(server: Server(name: "node-\($0)", marker: "node-\($0) 1 empty 0", replicas: .init(following: 0)))
        }
        self.checks = checks
        self.seed = seed
        self.location = location
    }

    var policy: Policy { engine.policy }
    var nodeCount: Int { nodes.count }
    var isClosed: Bool { closedCount > 0 }
    var context: Context { Context(now: now, policy: engine.policy) }

    func machine(of id: SessionID) -> LockMachine { session(of: id).machine }
    func session(of id: SessionID) -> LockSession { engine.sessions.table[Int(id.index)] }

    func complain(_ what: String) {
        Issue.record("\(what) (seed \(seed), at \(now.nanoseconds) ns)", sourceLocation: location)
    }
}

// MARK: - Callers

extension Script {
    func start() { handle(.start) }

    @discardableResult
    func acquire(
        _ key: String = "resource", ttl: Nanoseconds = .seconds(10), wait: Nanoseconds = .zero, attempts: Int? = nil,
        autoRenew: Bool = false, maximumHold: Nanoseconds? = nil, names: [String] = [], wallClock: Int64? = nil,
        mode: Mode = .exclusive, minimumHold: Nanoseconds? = nil, isJob: Bool = false
    ) -> SessionID {
        let id = engine.newSession()!
        accounts[id] = Account()
        var request = AcquireRequest(
            key: names.isEmpty ? [UInt8](key.utf8) : NameList.joined(names.map { [UInt8]($0.utf8) }), ttl: ttl,
            deadline: now + wait, maximumAttempts: attempts, autoRenew: autoRenew, maximumHold: maximumHold,
            minimumHold: minimumHold, mode: names.isEmpty ? mode : .several,
            wallClock: wallClock.map { WallClockReading(microseconds: $0, at: now) })
        request.waitsOutQuarantine = isJob
        handle(.acquire(id, request))
        return id
    }

    /// Acquires, lets every node grant, and discards the news.
    func hold(
        ttl: Nanoseconds = .seconds(10), autoRenew: Bool = false, maximumHold: Nanoseconds? = nil
    ) -> SessionID {
        let id = acquire(ttl: ttl, autoRenew: autoRenew, maximumHold: maximumHold)
        for node in nodes.indices { reply(node, .granted) }
        if accounts[id]!.validUntil == nil { complain("the lock was not granted") }
        _ = takeAnswers()
        return id
    }

    @discardableResult
    func extend(_ id: SessionID, ttl: Nanoseconds = .seconds(10)) -> ExtensionID {
        let caller = ExtensionID(number: UInt64(extensions.count + 1))
        guard isLegal(id) else { return caller }
        extensions[caller] = 0
        handle(.extend(id, caller, ttl: ttl))
        return caller
    }

    func release(_ id: SessionID) {
        if isLegal(id) { handle(.release(id)) }
    }

    func keepMinimumHold(_ id: SessionID) { handle(.keepMinimumHold(id)) }

    /// Adopts a lease by its owner ID.
    @discardableResult
    func adopt(_ ownerID: OwnerID, ttl: Nanoseconds = .seconds(10), fencingToken: Int64? = nil) -> SessionID {
        let id = engine.newSession()!
        accounts[id] = Account()
        let request = AcquireRequest(key: [UInt8]("resource".utf8), ttl: ttl, deadline: now, maximumAttempts: 1)
        handle(.adopt(id, request, Adoption(ownerID, fencingToken: fencingToken)))
        return id
    }

    func detach(_ id: SessionID) { handle(.detach(id)) }

    func cancel(_ id: SessionID) { handle(.cancel(id)) }

    /// Asks all nodes. Returns the number of the admin request.
    @discardableResult
    func adminRequest(_ adminRequest: AdminRequest) -> Int {
        adminRequests.append(nil)
        handle(.adminRequest(AdminRequestID(number: UInt64(adminRequests.count - 1)), adminRequest))
        return adminRequests.count - 1
    }

    func answers(_ adminRequest: Int) -> [AdminRequest.Answers]? { adminRequests[adminRequest] }

    func follow() { handle(.follow(ResourceKey(bytes: Array("resource".utf8)))) }
    func unfollow() { handle(.unfollow(ResourceKey(bytes: Array("resource".utf8)))) }
    func readLeader(as caller: UInt64) {
        handle(.readLeader(AdminRequestID(number: caller), ResourceKey(bytes: Array("resource".utf8))))
    }

    func shutdown() { handle(.shutdown) }

    /// Only a granted lock may be extended or released. Otherwise the engine traps and ends all tests.
    private func isLegal(_ id: SessionID) -> Bool {
        guard let account = accounts[id], account.validUntil != nil || account.decided > 0 else {
            complain("\(id) is not held")
            return false
        }
        return true
    }

    /// What callers were told since the previous call.
    func takeAnswers() -> [Told] {
        defer { newsRead = told.count }
        return Array(told[newsRead...])
    }
}

// MARK: - Nodes

extension Script {
    /// The open connection, or else the latest dial.
    func connection(_ node: Int) -> ConnectionID? { nodes[node].connection ?? nodes[node].openDials.last }
    func openDials(_ node: Int) -> [ConnectionID] { nodes[node].openDials }
    func isUp(_ node: Int) -> Bool { nodes[node].isUp }
    func isResponsive(_ node: Int) -> Bool { engine.nodes.responsive(at: context).contains(node) }
    func dials(_ node: Int) -> Int { nodes[node].dials }
    func sent(_ node: Int) -> [Command] { nodes[node].sent }
    func unanswered(_ node: Int) -> [Command] { nodes[node].unanswered.filter { !isAutomatic($0) } }
    func operations(_ node: Int) -> [Command.Operation] { nodes[node].sent.map(\.operation) }
    /// The keys that a node holds now.
    func keys(_ node: Int) -> [[UInt8]] { nodes[node].keys.filter { now < $0.value.expiry }.map(\.key) }
    func hasKey(_ node: Int, _ key: String = "resource") -> Bool {
        nodes[node].keys[[UInt8](key.utf8)].map { now < $0.expiry } ?? false
    }

    func listener(_ node: Int) -> ConnectionID? { nodes[node].listener }
    func isBeingListenedTo(_ node: Int) -> Bool { nodes[node].listener != nil }
    func subscriptions(_ node: Int) -> [String] {
        nodes[node].subscriptions.map { String(decoding: $0.key, as: UTF8.self) }
    }
    func unsubscriptions(_ node: Int) -> Int { nodes[node].unsubscriptions }

    /// The node accepts the subscription connection, and by default confirms the requested subscriptions.
    func listening(_ node: Int, confirming: Bool = true) {
        guard let listener = nodes[node].listener, !nodes[node].isListening else { return }
        nodes[node].isListening = true
        handle(.connected(node: node, listener, handshake(of: node)))
        if confirming { confirm(node) }
    }

    /// Confirms all unconfirmed subscriptions, in order.
    func confirm(_ node: Int) {
        while let index = nodes[node].subscriptions.firstIndex(where: { !$0.isConfirmed }) {
            nodes[node].subscriptions[index].isConfirmed = true
            push(node, .subscribed)
        }
    }

    func push(_ node: Int, _ push: Push) {
        guard let listener = nodes[node].listener else { return complain("node \(node) has no listener") }
        if case .refused = push, let oldest = nodes[node].subscriptions.firstIndex(where: { !$0.isConfirmed }) {
            nodes[node].subscriptions.remove(at: oldest)
        }
        handle(.pushed(node: node, listener, push))
    }

    func tell(_ node: Int, _ message: Channel.Message = .free, key: String = "resource") {
        push(node, .message(message, key: [UInt8](key.utf8)))
    }

    /// The subscription connection ends.
    func dropSubscriber(_ node: Int) {
        guard let listener = nodes[node].listener else { return complain("node \(node) has no listener") }
        forgetListener(node)
        handle(.disconnected(node: node, listener, reason: "reset"))
    }

    private func forgetListener(_ node: Int) {
        nodes[node].listener = nil
        nodes[node].isListening = false
        nodes[node].subscriptions = []
    }

    private func publish(_ command: Command, _ message: Channel.Message, on node: Int) {
        guard nodes[node].isListening,
            nodes[node].subscriptions.contains(where: { $0.key == command.key && $0.isConfirmed })
        else { return }
        tell(node, message, key: String(decoding: command.key, as: UTF8.self))
    }

    /// The node accepts the connection and identifies. Without a handshake, it is the same server as before.
    func connected(_ node: Int, _ handshake: Handshake? = nil) {
        guard let connection = nodes[node].openDials.last, !nodes[node].isUp else {
            return complain("node \(node) is not being dialled")
        }
        if checks == .automatic, case .server(let serverInfo) = handshake {
            nodes[node].server.name = serverInfo.name
            nodes[node].server.marker = serverInfo.marker
        }
        handle(.connected(node: node, connection, handshake ?? self.handshake(of: node)))
    }

    func handshake(of node: Int) -> Handshake {
        let server = nodes[node].server
        var serverInfo = ServerInfo(
            name: server.name, incarnation: server.name.map { server.isPromoted ? $0 + "/promoted" : $0 },
            isReplica: server.isReplica,
            clock: Nanoseconds(now.nanoseconds) + nodes[node].clockOffset, marker: server.marker)
        serverInfo.evictionPolicy = server.evictionPolicy
        serverInfo.replicas = server.replicas
        serverInfo.uptime = server.uptime
        serverInfo.evictions = server.evictions
        serverInfo.durability = server.durability
        return .server(serverInfo)
    }

    subscript(server node: Int) -> Server {
        get { nodes[node].server }
        set { nodes[node].server = newValue }
    }

    func isConfirming(_ node: Int) -> Bool { nodes[node].primaryCheck != nil }

    /// Answers the handshake of a primary check's dial, by default as the same server.
    func answerPrimaryCheck(_ node: Int, _ handshake: Handshake? = nil) {
        guard let connection = nodes[node].primaryCheck else { return complain("node \(node) is not being confirmed") }
        handle(.connected(node: node, connection, handshake ?? self.handshake(of: node)))
    }

    func refusePrimaryCheck(_ node: Int, kind: Outage = .refused) {
        guard let connection = nodes[node].primaryCheck else { return complain("node \(node) is not being confirmed") }
        refuse(connection, of: node, kind: kind)
    }

    func refuse(_ dial: ConnectionID, of node: Int, kind: Outage) {
        removeDial(dial, of: node)
        handle(.disconnected(node: node, dial, reason: "refused", kind: kind))
    }

    /// Lets time pass, while all nodes accept every dial and execute every command at once.
    func run(for duration: Nanoseconds = .zero) {
        let end = now + duration
        while true {
            if let node = nodes.firstIndex(where: { !$0.openDials.isEmpty && !$0.isUp }) {
                connected(node)
            } else if let node = nodes.firstIndex(where: { !$0.unanswered.isEmpty }) {
                serve(node)
            } else if let node = nodes.firstIndex(where: { $0.primaryCheck != nil }) {
                answerPrimaryCheck(node)
            } else if now < end {
                advance(to: min(nextDeadline, end))
            } else {
                return
            }
        }
    }

    /// The connection ends, or is refused.
    func disconnect(_ node: Int, _ reason: String = "reset", kind: Outage = .unreachable) {
        guard let connection = connection(node) else { return complain("node \(node) has no connection") }
        nodes[node].openDials.removeAll { $0 == connection }
        nodes[node].connection = nil
        nodes[node].unanswered = []
        handle(.disconnected(node: node, connection, reason: reason, kind: kind))
    }

    /// Lets time pass until the node is dialled again.
    func awaitDial(_ node: Int) { while connection(node) == nil { advance(to: nextDeadline) } }

    /// Puts commands into a node's queue, as if many earlier requests had left them there.
    func fill(_ node: Int, with operation: Command.Operation, times: Int) {
        var batch = Batch(context: context)
        for number in 0..<times {
            let command = Command(operation, key: [1], ownerID: OwnerID(number: UInt64(number)))
            engine.nodes.broadcast(command, to: NodeSet(node), purpose: .none, into: &batch)
            if case .broadcast(_, _, let round, let awaiting) = batch.directives.popLast() { rounds[round] = awaiting }
        }
    }

    /// The node answers its oldest unanswered command.
    func reply(_ node: Int, _ reply: Answer) {
        guard let command = nodes[node].unanswered.first else { return complain("node \(node) was asked nothing") }
        nodes[node].unanswered.removeFirst()
        handle(.answers(node: node, nodes[node].connection!, [fitted(reply, to: command)]))
    }

    /// Lets `granted` stand for a release.
    private func fitted(_ answer: Answer, to command: Command) -> Answer {
        answer == .granted && command.verb == .release() ? .released : answer
    }

    /// The node answers its oldest commands, and the answers arrive together.
    func reply(_ node: Int, together replies: [Answer]) {
        guard let connection = nodes[node].connection, nodes[node].unanswered.count >= replies.count else {
            return complain("node \(node) was not asked so much")
        }
        let replies = zip(replies, nodes[node].unanswered).map { fitted($0, to: $1) }
        nodes[node].unanswered.removeFirst(replies.count)
        together { handle(.answers(node: node, connection, replies)) }
    }

    /// The engine gets all inputs from `body` as one batch. The result must be the same as with one input at a time.
    func together(_ body: () -> Void) {
        guard gathered == nil else { return body() }
        gathered = []
        body()
        var inputs = gathered.take()!
        var alias = engine
        var chance = generator
        var apart: [Directive] = []
        for input in inputs.flatMap(pieces) { alias.handle(input, at: now, using: &chance, into: &apart) }
        var together: [Directive] = []
        engine.handle(&inputs, at: now, using: &generator, into: &together)
        check()
        if words(together) != words(apart) || engine.nextDeadline != alias.nextDeadline {
            complain("together: \(words(together)); apart: \(words(apart))")
        }
        for directive in together { carryOut(directive) }
        _ = endVotes()
        answerChecks()
    }

    private func pieces(of input: Input) -> [Input] {
        guard case .answers(let node, let connection, let replies) = input else { return [input] }
        return replies.map { .answers(node: node, connection, [$0]) }
    }

    /// The directives as text, with departures last, because the order of departures does not matter.
    private func words(_ directives: [Directive]) -> [String] {
        var others: [String] = []
        var departures: [String] = []
        for directive in directives {
            if case .endParts(let nodes) = directive {
                departures += nodes.map { "\($0)" }
            } else {
                others.append("\(directive)")
            }
        }
        return others + departures
    }

    func reply(_ nodes: some Sequence<Int>, _ reply: Answer) {
        for node in nodes { self.reply(node, reply) }
    }

    /// The nodes answer the release that follows a refused attempt. A waiter sends none to a node that has refused it.
    func answerReleases(_ nodes: some Sequence<Int>) {
        for node in nodes where unanswered(node).first?.isRelease == true { reply(node, .missing) }
    }

    /// The node answers that another client has the key, and for how long if the command asks for that.
    func refuse(_ node: Int, for milliseconds: Int64 = 60_000) {
        guard let command = nodes[node].unanswered.first else { return complain("node \(node) was asked nothing") }
        if case .verb(.acquire(_, .contended)) = command.operation {
            reply(node, .refused(remaining: milliseconds < 0 ? .forever : .milliseconds(milliseconds)))
        } else {
            reply(node, command.isRelease ? .missing : .refused())
        }
    }

    func refuse(_ nodes: some Sequence<Int>, for milliseconds: Int64 = 60_000) {
        for node in nodes { refuse(node, for: milliseconds) }
    }

    /// The node executes its commands as Redis would.
    func serve(_ node: Int) {
        while let command = nodes[node].unanswered.first {
            reply(node, execute(command, on: node))
        }
    }

    /// All keys of the node are gone, as after a clock that went far ahead and came back.
    func expireKeys(on node: Int) {
        nodes[node].keys = [:]
    }

    /// Sets the node's wall clock. Keys do not expire because of it; the simulator covers that.
    func setClock(_ node: Int, by amount: Nanoseconds) {
        nodes[node].clockOffset = nodes[node].clockOffset + amount
    }

    /// Executes the command, whether or not its answer will ever arrive.
    func execute(_ command: Command, on node: Int) -> Answer {
        let held = nodes[node].keys[command.key].flatMap { now < $0.expiry ? $0 : nil }
        switch command.operation {
        case .verb(let verb): return execute(verb, of: command, held, on: node)
        case .keepPlace: return held.map { .refused(owner: $0.ownerID) } ?? .missing
        case .write, .ask(.value): return .granted
        case .ask(.identity), .ask(.persistence): return .identity(handshake(of: node))
        case .replaceMarker(let text, let old):
            guard nodes[node].server.marker == old else { return .refused() }
            nodes[node].server.marker = text
            return .granted
        case .ask(.clock): return .clock(microseconds: (now.nanoseconds + nodes[node].clockOffset.count) / 1_000)
        case .ask(.key), .ask(.holder):
            return .key(
                KeyReport(
                    value: held.map { .lock($0.ownerID, label: "") }, remaining: (held?.expiry ?? now) - now,
                    fencingCounter: nodes[node].numbers[command.key]))
        }
    }

    private func execute(_ verb: Verb, of command: Command, _ held: (ownerID: OwnerID, expiry: Instant)?, on node: Int)
        -> Answer
    {
        switch verb {
        case .acquire(let milliseconds, .plain):
            guard held == nil else { return .refused() }
            nodes[node].keys[command.key] = (command.ownerID, now + .milliseconds(milliseconds))
            return .granted
        case .acquire(let milliseconds, .fenced(let number)):
            if let held {
                return .refused(milliseconds: (held.expiry - now).millisecondsRoundedUp, owner: held.ownerID)
            }
            nodes[node].keys[command.key] = (command.ownerID, now + .milliseconds(milliseconds))
            return accept(number, of: command.key, on: node)
        case .raise(let number):
            guard let held else { return .missing }
            guard held.ownerID == command.ownerID else { return .refused(milliseconds: 1) }
            return accept(number, of: command.key, on: node)
        case .acquire(let milliseconds, .contended):
            if let held {
                return .refused(milliseconds: (held.expiry - now).millisecondsRoundedUp, owner: held.ownerID)
            }
            nodes[node].keys[command.key] = (command.ownerID, now + .milliseconds(milliseconds))
            return .granted
        case .extend(let milliseconds):
            guard let held else { return .missing }
            guard [command.ownerID, command.ticket].contains(held.ownerID) else {
                return .refused(owner: command.ticket == nil ? .anonymous : held.ownerID)
            }
            nodes[node].keys[command.key] = (command.ownerID, max(held.expiry, now + .milliseconds(milliseconds)))
            return .granted
        case .repair(let milliseconds):
            guard held == nil || held!.ownerID == command.ownerID else { return .refused() }
            let expiry = now + .milliseconds(milliseconds)
            nodes[node].keys[command.key] = (command.ownerID, max(held?.expiry ?? expiry, expiry))
            return held == nil ? .repaired : .granted
        case .release(.nothing):
            guard let held, held.ownerID == command.ownerID else { return .missing }
            nodes[node].keys[command.key] = nil
            publish(command, .free, on: node)
            return .released
        case .release(.ticket):
            guard let held else { return .missing }
            guard [command.ownerID, command.ticket].contains(held.ownerID) else { return .refused() }
            nodes[node].keys[command.key]!.ownerID = command.ticket!
            return .granted
        case .release(.lock(let milliseconds)):
            guard held?.ownerID == command.ownerID else {
                return held == nil ? .missing : .refused()
            }
            nodes[node].keys[command.key] = (command.ownerID, now + .milliseconds(milliseconds))
            return .granted
        }
    }
}

extension Script {
    private func accept(_ number: Int64, of key: [UInt8], on node: Int) -> Answer {
        let highest = nodes[node].numbers[key] ?? 0
        guard number > highest else { return .tooLow(highest) }
        nodes[node].numbers[key] = number
        return .granted
    }

    /// Sets the node's number, as another client would.
    func setCounter(_ number: Int64, on node: Int, key: String = "resource") {
        nodes[node].numbers[[UInt8](key.utf8)] = number
    }

    func number(on node: Int, key: String = "resource") -> Int64? { nodes[node].numbers[[UInt8](key.utf8)] }
}

// MARK: - Time

extension Script {
    /// Lets time pass, and fires the timer whenever the engine is due.
    func advance(by duration: Nanoseconds) {
        advance(to: now + duration)
    }

    func advance(to end: Instant) {
        while engine.nextDeadline <= end {
            now = max(now, engine.nextDeadline)
            timer()
            guard engine.nextDeadline > now else { return }
        }
        now = end
    }

    /// Lets time pass while this process does not run: no timer fires.
    func pause(for duration: Nanoseconds) {
        now = now + duration
    }

    func pause(until instant: Instant) {
        now = instant
    }

    /// The commands of the inputs since this instant are written only now.
    func wroteLate(since start: Instant) { engine.recordLateWrite(batchesSince: start, at: now) }

    func timer() {
        // The answer to a check may make a dial due, and a driver would get it only after this timer.
        let before = automaticAnswers
        handle(.timer())
        if automaticAnswers > before, engine.nextDeadline <= now { handle(.timer()) }
        if engine.nextDeadline <= now { complain("the timer never comes to rest") }
    }
}

// MARK: - The shell

extension Script {
    @discardableResult
    func handle(_ input: Input) -> [Directive] {
        var directives: [Directive] = []
        guard gathered == nil else {
            gathered!.append(input)
            return []
        }
        let wall = wallLead.map { (now.nanoseconds + $0.count) / 1_000 }
        engine.handle(input, at: now, wall: wall, using: &generator, into: &directives)
        check()
        for directive in directives { carryOut(directive) }
        directives += endVotes()
        answerChecks()
        // Read the deadline as a driver does after every turn, to set its timer.
        _ = engine.nextDeadline
        return directives
    }

    private func isAutomatic(_ command: Command) -> Bool {
        switch command.operation {
        case AdminRequest.trialWrite.commands[0].operation: false
        case .ask(.clock), .ask(.identity), .replaceMarker: checks == .automatic
        default: false
        }
    }

    private func answerChecks() {
        for node in nodes.indices where checks == .automatic {
            if let command = nodes[node].unanswered.first {
                guard isAutomatic(command) else { continue }
                automaticAnswers += 1
                reply(node, execute(command, on: node))
            } else if isConfirming(node) {
                if refusesPrimaryChecks { refusePrimaryCheck(node) } else { answerPrimaryCheck(node) }
            }
        }
    }

    private func endVotes() -> [Directive] {
        guard awaitsVotes, rounds.isEmpty else { return [] }
        awaitsVotes = false
        return handle(.votesEnded)
    }

    /// The check reads every session, so scripts with thousands of sessions are checked only when none is left.
    private func check() {
        guard engine.sessions.table.count <= 200 || isClosed, let invariant = engine.check() else { return }
        complain("it does not hold that \(invariant.rawValue)")
    }

    private func carryOut(_ directive: Directive) {
        if isClosed, case .answer = directive {} else if isClosed { complain("after the end: \(directive)") }
        switch directive {
        case .dial(let node, let connection) where connection.role == .subscriptions:
            if nodes[node].listener != nil { complain("node \(node) has a listener already") }
            nodes[node].listener = connection
        case .endDial(let node, let id) where id.role == .subscriptions,
            .disconnect(let node, let id, _) where id.role == .subscriptions:
            if nodes[node].listener != id { complain("node \(node) has no such listener") }
            forgetListener(node)
        case .dial(let node, let connection):
            nodes[node].openDials.append(connection)
            if nodes[node].isUp { primaryChecks += 1 } else { nodes[node].dials += 1 }
        case .endDial(let node, let connection):
            removeDial(connection, of: node)
        case .select(let node, let connection):
            if nodes[node].isUp { complain("node \(node) has a connection already") }
            removeDial(connection, of: node)
            nodes[node].connection = connection
        case .disconnect(let node, let connection, _):
            if nodes[node].connection != connection { complain("node \(node) has no such connection") }
            nodes[node].connection = nil
            nodes[node].unanswered = []
        case .broadcast(let command, let targets, let round, let awaiting):
            broadcasts += 1
            if rounds[round] != nil || awaiting.isEmpty { complain("a round opens twice, or for nobody") }
            if !targets.subtracting(awaiting).isEmpty { complain("a node is asked and not awaited") }
            rounds[round] = awaiting
            for node in targets { send(command, to: node) }
        case .send(let command, let node):
            send(command, to: node)
        case .subscribe(let key, let node, _):
            if !nodes[node].isListening { complain("a subscription to node \(node), which has no listener") }
            // A request for several resources subscribes by itself.
            if nodes[node].subscriptions.contains(where: { $0.key == key }), !sharesChannels {
                complain("subscribed twice")
            }
            nodes[node].subscriptions.append((key, false))
        case .unsubscribe(let key, let node, _):
            if !nodes[node].subscriptions.contains(where: { $0.key == key }) { complain("never subscribed") }
            nodes[node].subscriptions.removeAll { $0.key == key }
            nodes[node].unsubscriptions += 1
        case .endParts(let departures):
            for departure in departures { leave(departure.broadcast, departure.node) }
        case .answer(let answer):
            note(answer)
        case .report(let report):
            reports.append(report)
        case .awaitVotes:
            awaitsVotes = true
        case .closed:
            awaitsVotes = false
            closedCount += 1
            told.append(.closed)
        }
    }

    private func removeDial(_ id: ConnectionID, of node: Int) {
        if !nodes[node].openDials.contains(id) { complain("node \(node) has no such dial") }
        nodes[node].openDials.removeAll { $0 == id }
    }

    private func leave(_ round: BroadcastID, _ node: Int) {
        guard rounds[round]?.contains(node) == true else {
            return complain("node \(node) leaves a round that does not await it")
        }
        rounds[round]!.remove(node)
        if rounds[round]!.isEmpty { rounds[round] = nil }
    }

    private func send(_ command: Command, to node: Int) {
        guard nodes[node].isUp else { return complain("\(command.operation) to node \(node), which is not connected") }
        nodes[node].unanswered.append(command)
        if !isAutomatic(command) { nodes[node].sent.append(command) }
    }

    private func note(_ answer: CallerAnswer) {
        switch answer {
        case .granted(let id, let grant, _):
            told.append(.granted(id, grant))
            accounts[id]!.decided += 1
            accounts[id]!.validUntil = grant.validUntil
            if grant.validUntil <= now { complain("a lease was granted that is over") }
        case .refused(let id, let refusal):
            told.append(.refused(id, refusal))
            accounts[id]!.decided += 1
        case .extended(let id, let validUntil, let callers):
            told.append(.extended(id, until: validUntil, callers))
            if validUntil <= now { complain("a lease was extended that is over") }
            if validUntil < accounts[id]!.validUntil! { complain("an extension made a lease shorter") }
            if now >= accounts[id]!.validUntil! { complain("a lapsed lease was brought back") }
            accounts[id]!.validUntil = validUntil
            answered(callers, id)
        case .notExtended(let id, let refusal, let callers):
            told.append(.notExtended(id, refusal, callers))
            if refusal.reason == .lost, accounts[id]!.lost == 0 {
                complain("an extension is refused before the loss")
            }
            answered(callers, id)
        case .validityReduced(let id, let validUntil):
            unconfirmedLeases.append(validUntil)
            if accounts[id]!.isOver { complain("a doubt about no lease") }
            if validUntil > now { accounts[id]!.validUntil = validUntil }
        case .foundGone(let id, _): foundGone.append(id)
        case .minimumHoldNotKept: isMinimumHoldLost = true
        case .lost(let id, let loss):
            told.append(.lost(id, loss))
            accounts[id]!.lost += 1
            if accounts[id]!.lost > 1 || accounts[id]!.released > 0 { complain("a loss out of turn") }
            if loss.validUntil != accounts[id]!.validUntil { complain("a loss of a lease that was never granted") }
        case .released(let id):
            told.append(.released(id))
            accounts[id]!.released += 1
            if accounts[id]!.validUntil == nil { complain("released, but never granted") }
        case .detached(let id, let isForgotten):
            // For its holder here, that is the end of the lease.
            if isForgotten { accounts[id]!.released += 1 }
        case .leadership(let leadership, _, let callers): leaderships.append((leadership, callers.map(\.number)))
        case .stepsDown(let id):
            if !session(of: id).request.isScoped { complain("a step down of a lease without a body") }
        case .adminAnswered(let id, let answers):
            if adminRequests[Int(id.number)] != nil { complain("an admin request is answered twice") }
            if answers.count != nodes.count { complain("an admin request of \(answers.count) nodes") }
            adminRequests[Int(id.number)] = answers
        }
    }

    private func answered(_ callers: [ExtensionID], _ id: SessionID) {
        if accounts[id]!.released > 0, !callers.isEmpty, accounts[id]!.validUntil == nil {
            complain("an extension of what was never granted")
        }
        for caller in callers { extensions[caller]! += 1 }
    }

    /// The end of every script: shuts down the engine, then checks that every caller was answered exactly once.
    func finish() {
        if !isClosed { shutdown() }
        var steps = 0
        while !isClosed, steps < 100_000, engine.nextDeadline < .distantFuture {
            advance(to: engine.nextDeadline)
            steps += 1
        }
        check()
        if closedCount != 1 { complain("closed \(closedCount) times") }
        if nodes.contains(where: { !$0.openDials.isEmpty }) { complain("a dial is still open") }
        if !rounds.isEmpty { complain("\(rounds.count) rounds are still open") }
        for (id, account) in accounts {
            if account.decided != 1 { complain("\(id) got \(account.decided) answers") }
            let leases = account.validUntil == nil ? 0 : 1
            if account.released != leases { complain("\(id) was released \(account.released) times") }
        }
        for (caller, count) in extensions where count != 1 { complain("\(caller) got \(count) answers") }
        if adminRequests.contains(where: { $0 == nil }) { complain("an admin request got no answer") }
        if engine.nextDeadline != .distantFuture { complain("closed, and still waiting") }
    }
}

// MARK: - Words for votes

extension Vote {
    static func error(_ text: String) -> Vote { .failed(.errorReply(text)) }
    static let timedOut = Vote.failed(.timedOut)
}

extension [Vote] {
    /// This many of each vote, in this order.
    static func counts(_ counts: (Vote, Int)...) -> [Vote] {
        counts.flatMap { [Vote](repeating: $0, count: $1) }
    }
}

extension Grant {
    /// A grant with these votes, one for each node.
    init(validUntil: Instant, attempts: Int, votes: [Vote], fencingToken: Int64? = nil) {
        var tally = Tally(nodes: votes.count)
        for (node, vote) in votes.enumerated() { tally.record(vote, of: node) }
        self.init(validUntil: validUntil, attempts: attempts, tally: tally, fencingToken: fencingToken)
    }
}

extension Settings {
    /// Sets a quarantine so long that a lease is valid for its whole TTL, for scripts that must not meet a renewal.
    static func coverLongTTLs(_ settings: inout Settings) { settings.quarantineLength = .init(.seconds(86_400)) }
}

extension Policy {
    /// For Redis nodes.
    convenience init(_ settings: Settings = .standard, nodes: Int) {
        self.init(settings, stores: Array(repeating: .redis, count: nodes))
    }
}

extension ServerInfo.Replicas {
    /// For two minutes, only dials confirm such a server.
    static let lagging = Self(following: 0, lagging: 1)
}

extension ServerInfo {
    /// A server that was declared empty.
    init(_ name: String, isReplica: Bool = false) {
        self.init(name: name, incarnation: name, isReplica: isReplica, clock: .zero, marker: "\(name) 1 empty 0")
    }
}
