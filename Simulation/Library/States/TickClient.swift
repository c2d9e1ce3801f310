import RedlockCore

/// A client of a ``TickWorld``: an engine of the library, and one caller.
struct TickClient {
    enum Phase: Hashable {
        case idle, asking, releasing, lost
        case held(Lease)
    }

    struct Lease: Hashable {
        /// The first tick at which the caller does not believe in it.
        var end: Int
        /// As this client names it.
        let token: Token
        let fencingToken: Int64?
    }

    enum Input: Hashable {
        case start, timer, cancel, extend, release, detach
        /// `isAhead`: its wall clock is ahead, so it proposes a high fencing number.
        case ask(isAhead: Bool)
        /// The lease, as the other client names it.
        case adopt(Lease)
        /// The number of a message.
        case read(Int32, node: Int)
    }

    /// What a step shows to the oracles and to the trace.
    enum Fact {
        /// A command is sent for the first time.
        case sent(Command, index: Int)
        case granted(Lease)
        case extended(end: Int)
        case released
        case broken(String)
    }

    struct Output {
        var messages: [(node: Int, message: TickMessage)] = []
        var facts: [Fact] = []
    }

    private var engine: Engine
    private var lock: LockID?
    private(set) var phase = Phase.idle
    private(set) var requests = 0
    private(set) var extensions = 0
    /// The first tick at which its timer is due.
    private(set) var dueTick = 0
    /// Nil while there is none, and no dial.
    private(set) var connections: [ConnectionID?]
    /// The tokens of the engine, in the order of their first command.
    private var tokens: [Token] = []
    private var adopted: Token?
    private var commands: [Command] = []

    init(_ world: TickWorld) {
        engine = Engine(world.parameters, defect: world.mutant?.defect)
        connections = Array(repeating: nil, count: world.nodes)
    }

    var hasAdopted: Bool { adopted != nil }

    mutating func take(_ input: Input, messages: [TickMessage], in world: TickWorld, at tick: Int) -> Output {
        var output = Output()
        var directives: [Directive] = []
        // The same state draws the same numbers, and each attempt draws other ones.
        var random: any RandomNumberGenerator = Randomness(seed: UInt64(tick), .engine, tokens.count, requests)
        if input == .release { output.facts.append(.released) }
        let engineInput = translate(input, messages, in: world, at: TickWorld.instant(tick))
        engine.handle(engineInput, at: TickWorld.instant(tick), using: &random, into: &directives)
        for directive in directives { carryOut(directive, at: tick, &output) }
        if let invariant = engine.check() {
            output.facts.append(.broken("it does not hold that \(invariant.rawValue)"))
        }
        dueTick = TickWorld.tick(of: min(engine.nextDeadline, TickWorld.instant(world.horizon + 1)))
        return output
    }

    private mutating func translate(_ input: Input, _ messages: [TickMessage], in world: TickWorld, at now: Instant)
        -> RedlockCore.Input
    {
        var request = AcquireRequest(key: [0], ttl: TickWorld.ttl, deadline: .distantFuture, maximumAttempts: 2)
        switch input {
        case .start: return .start
        case .timer: return .timer()
        case .ask(let isAhead):
            (lock, phase, requests, adopted) = (engine.newLock(), .asking, requests + 1, nil)
            if world.feature == .fencing {
                request.wallClock = WallClockReading(microseconds: isAhead ? 10_000_000 : 1, at: now)
            }
            return .acquire(lock!, request)
        case .adopt(let lease):
            (lock, phase, requests, adopted) = (engine.newLock(), .asking, requests + 1, lease.token.mirrored)
            request.maximumAttempts = 1
            return .adopt(lock!, request, Adoption(lease.token.mirrored, fencingToken: lease.fencingToken))
        case .cancel: return .cancel(lock!)
        case .extend:
            extensions += 1
            return .extend(lock!, ExtensionID(number: UInt64(extensions)), ttl: TickWorld.ttl)
        case .release:
            phase = .releasing
            return .release(lock!)
        case .detach:
            phase = .idle
            return .detach(lock!)
        case .read(let message, let node):
            switch messages[Int(message)] {
            case .connected(let greeting): return .connected(node: node, connections[node]!, greeting)
            case .answer(let answer): return .answers(node: node, connections[node]!, [answer])
            case .closed: return .disconnected(node: node, connections[node].take()!, reason: "reset")
            case .hello, .command: preconditionFailure("only a node reads that")
            }
        }
    }

    private mutating func carryOut(_ directive: Directive, at tick: Int, _ output: inout Output) {
        switch directive {
        case .connect(let node, let connection):
            connections[node] = connection
            output.messages.append((node, .hello))
        case .broadcast(let command, let targets, _, _):
            let isReclaim = command.verb?.isReclaim(after: commands.last(where: \.isExtension)?.verb) == true
            let message = message(for: command, isNewRound: command.isExtension || isReclaim, &output)
            output.messages += targets.map { ($0, message) }
        case .send(let command, let node):
            let message = message(for: command, isNewRound: false, &output)
            output.messages.append((node, message))
        case .answer(let answer): take(answer, at: tick, &output)
        case .disconnect: output.facts.append(.broken("a client closed a connection without a reason"))
        // Subscriptions are never connected, so waiters retry by the clock.
        case .listen, .stopListening, .subscribe, .unsubscribe, .endParts, .report, .closed, .beginConfirmation,
            .endConfirmation:
            break
        }
    }

    private mutating func name(of token: Token) -> Token {
        if token == adopted { return token }
        if !tokens.contains(token) { tokens.append(token) }
        return Token(index: tokens.firstIndex(of: token)!, isForeign: false)
    }

    /// - Parameter isNewRound: Whether it is another command than an equal one before.
    private mutating func message(for command: Command, isNewRound: Bool, _ output: inout Output) -> TickMessage {
        guard command.operation != .ask(.identity) else { return .command(command, index: -1) }
        let command = Command(command.operation, key: command.key, token: name(of: command.token))
        if !isNewRound, let index = commands.lastIndex(of: command) { return .command(command, index: index) }
        commands.append(command)
        output.facts.append(.sent(command, index: commands.count - 1))
        return .command(command, index: commands.count - 1)
    }

    private mutating func take(_ answer: CallerAnswer, at tick: Int, _ output: inout Output) {
        switch (answer, phase) {
        case (.granted(let lock, let grant), .asking):
            let token = name(of: engine.token(of: lock)!)
            let lease = Lease(end: TickWorld.tick(of: grant.validUntil), token: token, fencingToken: grant.fencingToken)
            phase = .held(lease)
            output.facts.append(.granted(lease))
        case (.extended(_, let validUntil, _), .held(var lease)):
            if lease.end <= tick { output.facts.append(.broken("a lease that had lapsed is extended")) }
            lease.end = TickWorld.tick(of: validUntil)
            phase = .held(lease)
            output.facts.append(.extended(end: lease.end))
        case (.lost, .held): phase = .lost
        case (.refused, .asking), (.released, .releasing): phase = .idle
        case (.granted, _), (.extended, _), (.lost, _), (.refused, _), (.released, _):
            output.facts.append(.broken("a caller got an answer that it does not wait for"))
        default: break
        }
    }
}
