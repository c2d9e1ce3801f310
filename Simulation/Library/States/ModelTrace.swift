import RedlockCore

/// A random walk through a ``TickWorld``, in the words of the Promela model. Simulation/Model/traces.pml reads it.
package struct ModelTrace {
    /// One event, with the client or the node, a slot or a number of ticks, and a fencing number.
    private struct Line {
        let event: String
        var who = 0
        var value = 0
        var number: Int64?
    }

    /// The most commands of a client in one trace: `FIRST` and `SECOND` of the model.
    private static let slots = 100
    private static let mostSteps = 400
    private static let mostRestarts = 2

    private var lines: [Line] = []
    private var counts = [0, 0]
    /// For each client: the model's slot of each command by its index, and of the release of each token.
    private var commandSlots: [[Int: Int]] = [[:], [:]]
    private var releaseSlots: [[Token: Int]] = [[:], [:]]
    /// The token that each client has not released yet.
    private var tokens: [Token?] = [nil, nil]
    private var lastExtensions: [Verb?] = [nil, nil]

    /// The model has three nodes and no adoption.
    package static let worlds = TickWorld.all.filter { $0.nodes == 3 && $0.feature != .adoption }

    package init(_ world: TickWorld, seed: UInt64) {
        var world = world
        (world.requests, world.horizon) = (3, 12)
        var space = StateSpace(world, merging: false)
        var state = space.start()
        state.touched = NodeSet(first: world.nodes)
        var random = Randomness(seed: seed, .experiment)
        lines.append(Line(event: "BEGIN", value: Int(seed)))
        var restarts = 0
        for _ in 0..<Self.mostSteps where state.tick < world.horizon {
            // Holders seldom release at once, so that leases meet time and faults. Many restarts would bar all nodes.
            let (deviates, releases) = (random.chance(perMille: 100), random.chance(perMille: 200))
            let choices = space.choices(in: state, deviating: deviates).filter {
                switch $0 {
                case .release: releases
                case .restart: restarts < Self.mostRestarts
                default: true
                }
            }
            guard !choices.isEmpty else { continue }
            let choice = random.choose(choices)
            if case .restart = choice { restarts += 1 }
            // The model is the judge here.
            _ = space.take(choice, &state)
            if case .pass(let ticks, _) = choice { lines += repeatElement(Line(event: "TICK"), count: Int(ticks)) }
            if case .restart(let node, forgets: true) = choice { lines.append(Line(event: "RESTART", who: Int(node))) }
            for event in space.events { add(event, at: state.tick) }
        }
    }

    /// Statements of Promela. A fencing number is given as its rank, because the model has only a byte for it.
    package var text: String {
        let numbers = Set(lines.compactMap(\.number)).sorted()
        return lines.map { line in
            let rank = line.number.flatMap(numbers.firstIndex).map { $0 + 1 } ?? 0
            return "events!\(line.event),\(line.who),\(line.value),\(rank);\n"
        }.joined()
    }

    private mutating func add(_ event: StateSpace.Event, at tick: Int) {
        switch event {
        case .client(let client, .sent(let command, let index)):
            commandSlots[client][index] = command.verb.map { slot(for: $0, command.token, of: client) }
        case .client(let client, .granted(let lease)):
            lines.append(Line(event: "GRANTED", who: client, value: lease.end - tick, number: lease.fencingToken))
        case .client(let client, .extended(let end)):
            lines.append(Line(event: "EXTENDED", who: client, value: end - tick))
        case .client(let client, .released): giveUp(client)
        case .executed(let client, let node, .command(_, let index), .answer(let answer)):
            // Announcements change no key.
            guard let slot = commandSlots[client][index] else { break }
            let isObeyed = answer.vote == .granted || { if case .tooLow = answer { true } else { false } }()
            lines.append(Line(event: isObeyed ? "OBEYS" : "REFUSES", who: node, value: slot))
        case .client(_, .broken), .executed: break
        }
    }

    private mutating func slot(for verb: Verb, _ token: Token, of client: Int) -> Int {
        switch verb {
        case .take(_, let take):
            giveUp(client)
            tokens[client] = token
            return send(Line(event: "SET", who: client, number: take.number))
        case .raise(let number): return send(Line(event: "RAISE", who: client, number: number))
        case .extend(let time):
            lastExtensions[client] = verb
            return send(Line(event: "EXTEND", who: client, value: TickWorld.ticks(ofMilliseconds: time)))
        case .repair(let time):
            let event = verb.isReclaim(after: lastExtensions[client]) ? "RECLAIM" : "REPAIR"
            return send(Line(event: event, who: client, value: TickWorld.ticks(ofMilliseconds: time)))
        case .release:
            if tokens[client] == token { giveUp(client) }
            return releaseSlots[client][token]!
        }
    }

    /// The model sends a release at the end of each attempt and lease. The engine may owe it until it has a connection.
    private mutating func giveUp(_ client: Int) {
        guard let token = tokens[client].take() else { return }
        releaseSlots[client][token] = send(Line(event: "RELEASE", who: client))
    }

    private mutating func send(_ line: Line) -> Int {
        precondition(counts[line.who] < Self.slots, "a trace has more commands than the model has slots")
        lines.append(line)
        counts[line.who] += 1
        return line.who * Self.slots + counts[line.who] - 1
    }
}
