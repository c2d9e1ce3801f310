import RedlockCore

/// The states of a ``TickWorld``, and the steps between them.
///
/// A client or a node takes each input only once in each of its states. After that, the step is looked up.
struct StateSpace {
    /// One client, its connections, and the nodes with the tokens as it names them. Each is a number in a table.
    struct Side: Hashable {
        var client: Int32
        var nodes = SIMD4<Int32>()
        var toNode = SIMD4<Int32>()
        var toClient = SIMD4<Int32>()
    }

    struct State {
        fileprivate var first: Side
        fileprivate var second: Side
        var tick = 0
        /// Nodes that a choice has singled out. The others are still alike.
        var touched = NodeSet()
        /// The highest fencing token so far; -1 after a node has lost its numbers.
        var highestToken: Int64 = 0

        subscript(side: Int) -> Side {
            get { side == 0 ? first : second }
            set { if side == 0 { first = newValue } else { second = newValue } }
        }

        /// The same for two states that differ only in which client is which.
        var canonicalHash: Int {
            var hasher = Hasher()
            let (one, other) = (first.hashValue, second.hashValue)
            hasher.combine(SIMD4(min(one, other), max(one, other), tick, Int(highestToken)))
            return hasher.finalize()
        }
    }

    enum Choice: Hashable {
        /// `isLate`: the client does not read the answer at once.
        case execute(Int8, node: Int8, isLate: Bool)
        case read(Int8, node: Int8)
        case timer(Int8)
        case ask(Int8, isAhead: Bool)
        case cancel(Int8), extend(Int8), release(Int8), handOver(Int8)
        /// What is under way to the node is lost.
        case reset(Int8, node: Int8)
        case restart(node: Int8, forgets: Bool)
        /// `isLate`: messages or timers wait meanwhile.
        case pass(ticks: Int8, isLate: Bool)

        /// Whether it leaves the natural course. All other choices are free.
        var isDeviation: Bool {
            switch self {
            case .cancel, .reset, .restart, .pass(_, isLate: true), .execute(_, _, isLate: true): true
            default: false
            }
        }
    }

    /// What a step has shown.
    enum Event {
        case client(Int, TickClient.Fact)
        case executed(side: Int, node: Int, TickMessage, answer: TickMessage)
    }

    private struct Key<Input: Hashable>: Hashable {
        let state: Int32
        let tick: Int
        let input: Input
    }

    private struct ClientStep {
        let state: Int32
        let messages: [(node: Int, message: Int32)]
        let facts: [TickClient.Fact]
    }

    let world: TickWorld
    private let merges: Bool
    private var clients = StateTable<TickClient>()
    private var nodes = StateTable<TickNode>()
    private var messages = Numbering<TickMessage>()
    /// Number 0 is the empty queue.
    private var queues = Numbering<[Int32]>()
    private var clientSteps: [Key<TickClient.Input>: ClientStep] = [:]
    private var nodeSteps: [Key<TickNode.Input>: (state: Int32, answer: Int32)] = [:]
    private let closed: Int32
    /// What the last step has shown.
    private(set) var events: [Event] = []

    /// - Parameter merging: Whether equal states of a client get the same number. A single walk does not need that.
    init(_ world: TickWorld, merging: Bool) {
        precondition(world.nodes <= 4, "a side has room for four nodes")
        (self.world, merges) = (world, merging)
        closed = messages.number(of: .closed)
        _ = queues.number(of: [])
    }

    /// The state in which all connections are made.
    mutating func start() -> State {
        let node = nodes.number(of: TickNode(world), merging: merges)
        let side = Side(client: clients.number(of: TickClient(world), merging: merges), nodes: SIMD4(repeating: node))
        var state = State(first: side, second: side)
        for side in 0..<2 {
            give(.start, to: side, &state)
            for node in 0..<world.nodes {
                execute(side, node, &state)
                read(side, node, &state)
            }
        }
        return state
    }

    var clientStates: Int { clients.states.count }
}

// MARK: - Choices

extension StateSpace {
    /// All that can happen next. Of the nodes that are still alike, only the first is chosen.
    func choices(in state: State, deviating: Bool) -> [Choice] {
        var choices: [Choice] = []
        let all = NodeSet(first: world.nodes)
        let distinct = all.subtracting(state.touched).min().map { state.touched.union(NodeSet($0)) } ?? all
        var (isBusy, hasBegun) = (false, false)
        for side in 0..<2 {
            let (index, who) = (Int(state[side].client), Int8(side))
            for node in distinct {
                let (hasCommand, hasAnswer) = (state[side].toNode[node] != 0, state[side].toClient[node] != 0)
                if hasCommand { choices.append(.execute(who, node: Int8(node), isLate: false)) }
                if hasCommand, !hasAnswer, deviating { choices.append(.execute(who, node: Int8(node), isLate: true)) }
                if hasAnswer { choices.append(.read(who, node: Int8(node))) }
                if deviating, isConnected(side, node, state) { choices.append(.reset(who, node: Int8(node))) }
            }
            let isDue = clients.states[index].dueTick <= state.tick
            if isDue { choices.append(.timer(who)) }
            isBusy = isBusy || isDue || state[side].toNode != .zero || state[side].toClient != .zero
            hasBegun = hasBegun || clients.states[index].requests > 0
            addCallerChoices(of: side, in: state, deviating: deviating, to: &choices)
        }
        for node in distinct where deviating {
            choices += [true, false].map { .restart(node: Int8(node), forgets: $0) }
        }
        // Nothing would change while time passes before the first request.
        guard hasBegun, state.tick < world.horizon, deviating || !isBusy else { return choices }
        let longest = isBusy ? min(TickWorld.ttlTicks, world.horizon - state.tick) : 1
        return choices + (1...longest).map { .pass(ticks: Int8($0), isLate: isBusy) }
    }

    private func addCallerChoices(of side: Int, in state: State, deviating: Bool, to choices: inout [Choice]) {
        let (index, who) = (Int(state[side].client), Int8(side))
        switch clients.states[index].phase {
        case .idle where mayAsk(side, state):
            choices.append(.ask(who, isAhead: false))
            if world.feature == .fencing { choices.append(.ask(who, isAhead: true)) }
        case .asking where deviating: choices.append(.cancel(who))
        case .held:
            choices.append(.release(who))
            if world.feature == .extending, clients.states[index].extensions < world.requests {
                choices.append(.extend(who))
            }
            if world.feature == .adoption, mayAsk(1 - side, state) { choices.append(.handOver(who)) }
        case .lost: choices.append(.release(who))
        case .idle, .asking, .releasing: break
        }
    }

    /// With adoption a client has one more request, so that it can contend with the one that it has left its lease to.
    private func mayAsk(_ side: Int, _ state: State) -> Bool {
        let (index, other) = (Int(state[side].client), Int(state[1 - side].client))
        let limit = world.requests + (clients.states[other].hasAdopted ? 1 : 0)
        return clients.states[index].phase == .idle && clients.states[index].requests < limit
    }

    private func isConnected(_ side: Int, _ node: Int, _ state: State) -> Bool {
        clients.states[Int(state[side].client)].connections[node] != nil
            && queues.values[Int(state[side].toClient[node])].last != closed
    }
}

// MARK: - Steps

extension StateSpace {
    /// Takes a step. Returns the promise that it breaks, if any.
    mutating func take(_ choice: Choice, _ state: inout State) -> String? {
        events.removeAll(keepingCapacity: true)
        switch choice {
        case .execute(let side, let node, let isLate):
            let isFirst = state[Int(side)].toClient[Int(node)] == 0
            execute(Int(side), Int(node), &state)
            if isFirst, !isLate { read(Int(side), Int(node), &state) }
            state.touched.insert(Int(node))
        case .read(let side, let node): read(Int(side), Int(node), &state)
        case .timer(let side): give(.timer, to: Int(side), &state)
        case .ask(let side, let isAhead): give(.ask(isAhead: isAhead), to: Int(side), &state)
        case .cancel(let side): give(.cancel, to: Int(side), &state)
        case .extend(let side): give(.extend, to: Int(side), &state)
        case .release(let side): give(.release, to: Int(side), &state)
        case .handOver(let side):
            guard case .held(let lease) = clients.states[Int(state[Int(side)].client)].phase else { break }
            give(.detach, to: Int(side), &state)
            give(.adopt(lease), to: 1 - Int(side), &state)
        case .reset(let side, let node):
            reset(Int(side), Int(node), &state)
            state.touched.insert(Int(node))
        case .restart(let node, let forgets):
            for side in 0..<2 {
                reset(side, Int(node), &state)
                _ = give(.restart(forgets: forgets), to: Int(node), seenBy: side, &state)
            }
            state.touched.insert(Int(node))
            if forgets { state.highestToken = -1 }
        case .pass(let ticks, _): state.tick += Int(ticks)
        }
        return judge(&state)
    }

    private mutating func execute(_ side: Int, _ node: Int, _ state: inout State) {
        let message = pop(&state[side].toNode[node])
        let answer = give(.message(message, isForeign: false), to: node, seenBy: side, &state)
        _ = give(.message(message, isForeign: true), to: node, seenBy: 1 - side, &state)
        push(answer, &state[side].toClient[node])
        guard !merges else { return }
        events.append(
            .executed(side: side, node: node, messages.values[Int(message)], answer: messages.values[Int(answer)]))
    }

    private mutating func read(_ side: Int, _ node: Int, _ state: inout State) {
        give(.read(pop(&state[side].toClient[node]), node: node), to: side, &state)
    }

    /// Answers that are under way still arrive.
    private mutating func reset(_ side: Int, _ node: Int, _ state: inout State) {
        guard isConnected(side, node, state) else { return }
        state[side].toNode[node] = 0
        push(closed, &state[side].toClient[node])
    }

    private mutating func give(_ input: TickClient.Input, to side: Int, _ state: inout State) {
        let key = Key(state: state[side].client, tick: state.tick, input: input)
        let step = clientSteps[key] ?? step(key)
        state[side].client = step.state
        for (node, message) in step.messages where isConnected(side, node, state) {
            push(message, &state[side].toNode[node])
        }
        for fact in step.facts { events.append(.client(side, fact)) }
    }

    private mutating func step(_ key: Key<TickClient.Input>) -> ClientStep {
        var client = clients.states[Int(key.state)]
        let output = client.take(key.input, messages: messages.values, in: world, at: key.tick)
        let step = ClientStep(
            state: clients.number(of: client, merging: merges),
            messages: output.messages.map { ($0.node, messages.number(of: $0.message)) }, facts: output.facts)
        clientSteps[key] = step
        return step
    }

    /// Returns the number of the answer.
    private mutating func give(_ input: TickNode.Input, to node: Int, seenBy side: Int, _ state: inout State) -> Int32 {
        let key = Key(state: state[side].nodes[node], tick: state.tick, input: input)
        let step = nodeSteps[key] ?? step(key)
        state[side].nodes[node] = step.state
        return step.answer
    }

    private mutating func step(_ key: Key<TickNode.Input>) -> (state: Int32, answer: Int32) {
        var node = nodes.states[Int(key.state)]
        var answer = TickMessage.closed
        switch key.input {
        case .message(let message, let isForeign):
            answer = node.answer(messages.values[Int(message)], isForeign: isForeign, at: key.tick)
        case .restart(let forgets): node.restart(forgets: forgets, at: key.tick)
        }
        let step = (nodes.number(of: node, merging: merges), messages.number(of: answer))
        nodeSteps[key] = step
        return step
    }

    private mutating func push(_ message: Int32, _ queue: inout Int32) {
        queue = queues.number(of: queues.values[Int(queue)] + [message])
    }

    private mutating func pop(_ queue: inout Int32) -> Int32 {
        let all = queues.values[Int(queue)]
        queue = all.count == 1 ? 0 : queues.number(of: Array(all.dropFirst()))
        return all[0]
    }
}

// MARK: - Oracles

extension StateSpace {
    private func judge(_ state: inout State) -> String? {
        for case .client(_, let fact) in events {
            if case .broken(let words) = fact { return words }
            guard case .granted(let lease) = fact, let token = lease.fencingToken, state.highestToken >= 0 else {
                continue
            }
            guard token > state.highestToken else { return "a fencing token is not above an earlier one" }
            state.highestToken = token
        }
        var believers = 0
        for side in 0..<2 {
            guard case .held(let lease) = clients.states[Int(state[side].client)].phase, state.tick < lease.end else {
                continue
            }
            believers += 1
            let free = (0..<world.nodes).count {
                nodes.states[Int(state[side].nodes[$0])].lacks(lease.token, at: state.tick)
            }
            if free > world.nodes / 2 { return "a holder believes in its lease, and a quorum does not have its key" }
        }
        return believers == 2 ? "two clients hold the lock" : nil
    }
}

extension StateSpace.Choice {
    var words: String {
        switch self {
        case .execute(let side, let node, let isLate):
            "node \(node) takes the next message of client \(side)" + (isLate ? ", and its answer is held up" : "")
        case .read(let side, let node): "client \(side) reads the next message of node \(node)"
        case .timer(let side): "the timer of client \(side) fires"
        case .ask(let side, let isAhead):
            "client \(side) asks for the lock" + (isAhead ? ", with a clock that is ahead" : "")
        case .cancel(let side): "client \(side) cancels"
        case .extend(let side): "client \(side) extends"
        case .release(let side): "client \(side) releases"
        case .handOver(let side): "client \(1 - side) adopts the lease of client \(side)"
        case .reset(let side, let node): "the connection of client \(side) to node \(node) is reset"
        case .restart(let node, let forgets): "node \(node) restarts with\(forgets ? "out" : "") its memory"
        case .pass(let ticks, _): "time passes: \(Format.count(Int(ticks), "tick"))"
        }
    }
}
