import RedlockCore
internal import RedlockNodeModel

// The execution of commands on a simulated node, and the notification of subscribers.

extension Cluster {
    /// Executes a command that has arrived over a connection, and returns the answer.
    mutating func execute(
        _ command: Command, attempt: Int32, over index: Int, network: inout Network, timeline: inout Timeline
    ) -> Answer {
        let node = network.connections[index].node
        evictIfNeeded(node, timeline: &timeline)
        let store = nodes[node].store
        var answer: Answer
        var effect: StoredKeys.Effect
        if let refusal = store.capabilities.refusal(of: command) {
            answer = refusal
            effect = .nothing
        } else {
            // The release of another library neither knows the queue nor tells anybody.
            let isForeign = network.connections[index].client < options.foreignClients
            nodes[node].stored.queueing = isForeign ? .ignoring : store.capabilities.queueing
            var received = command
            if isForeign { received.entry = nil }
            received = misplaceInQueue(received, on: node)
            received = addOvertime(to: received, on: node)
            let expired = nodes[node].stored.expiredCounters
            (answer, effect) = nodes[node].execute(received, attempt: attempt, at: timeline.now)
            if nodes[node].stored.expiredCounters > expired { timeline.mark(.counterExpired) }
            answer = store.capabilities.reported(answer)
        }
        publish(from: index, network: &network, timeline: &timeline)
        if store == .redis { occupy(node, isWrite: effect.isWrite, at: timeline.now) }
        timeline.mix(
            UInt64(truncatingIfNeeded: answer.code),
            UInt64(node) << 32 | UInt64(UInt32(bitPattern: attempt)))
        if let kind = answer.errorKind, !effect.isWrite {
            timeline.mark(kind == .unknownScript ? .unknownScript : .errorReply)
        }
        // A key that was set is in the history, even if the client discards the grant.
        let checked = checked(answer, to: command, over: network.connections[index])
        record(
            command, answer: effect.isWrite ? answer : checked, effect: effect, attempt: attempt, over: index,
            network: &network, timeline: &timeline)
        return checked
    }

    /// On a node with a lying queue, sometimes forgets the queues, or gives the command a wrong time of arrival.
    private mutating func misplaceInQueue(_ command: Command, on node: Int) -> Command {
        guard node >= options.nodes - options.lyingQueues, let order = command.entry?.order, order != .last else {
            return command
        }
        if nodes[node].memoryRandom.chance(perMille: 100) { nodes[node].stored.forgetQueues() }
        guard nodes[node].memoryRandom.chance(perMille: 200) else { return command }
        var command = command
        let error = Nanoseconds(nodes[node].memoryRandom.within(-options.wait...options.wait))
        command.entry?.order = WaitQueue.Order(arrival: order.arrival + error)
        return command
    }

    /// Lets the node work on a command before it takes the next one.
    private mutating func occupy(_ node: Int, isWrite: Bool, at time: Int64) {
        if nodes[node].serviceTime > 0 { nodes[node].busyUntil = time + nodes[node].serviceTime }
        guard isWrite, nodes[node].fsyncTime > 0 else { return }
        nodes[node].busyUntil = max(nodes[node].busyUntil, time) + nodes[node].fsyncTime
    }

    private func subscribers(to channel: Connection.Subscription, on node: Int, network: inout Network) -> [Int] {
        network.subscribers(to: channel, on: node, incarnation: nodes[node].incarnation)
    }

    /// Publishes the messages of the last command. Clients of other libraries do not publish.
    private mutating func publish(from index: Int, network: inout Network, timeline: inout Timeline) {
        let node = network.connections[index].node
        guard !nodes[node].stored.published.isEmpty else { return }
        defer { nodes[node].stored.forgetMessages() }
        guard network.connections[index].client >= options.foreignClients else { return }
        for (resource, message) in nodes[node].stored.published {
            let delay = noticeDelay(on: node)
            let channel = Connection.Subscription(resource: resource, topic: message.topic)
            for subscriber in subscribers(to: channel, on: node, network: &network)
            where !network.connections[subscriber].isClosedByClient {
                timeline.mark(.releaseReceived)
                network.send(
                    .push(.message(message, key: SimulatedNode.key(of: resource))), over: subscriber, after: delay,
                    timeline: &timeline)
            }
        }
    }

    // MARK: Records

    private mutating func record(
        _ command: Command, answer: Answer, effect: StoredKeys.Effect, attempt: Int32, over index: Int,
        network: inout Network, timeline: inout Timeline
    ) {
        let client = network.connections[index].client
        let node = network.connections[index].node
        let resource = command.key.isEmpty ? -1 : SimulatedNode.resource(of: command)
        if case .set = effect, network.connections[index].isClosedByClient { timeline.mark(.setOnOldConnection) }
        timeline.record(
            .executed(
                HistoryRecord.Execution(
                    operation: command.operation,
                    effect: isPartlySet(command, on: node)
                        ? .partlySet : historyEffect(of: command, answer: answer, effect: effect),
                    isGranted: answer.vote.isOurs, attempt: attempt, client: client, node: node,
                    connection: network.connections[index].serial)))
        recordData(after: command, attempt: attempt, on: node, timeline: &timeline)
        guard resource >= 0 else { return }
        timeline.trace(
            .execute, client: client, node: node, resource: resource, attempt: attempt,
            "\(command.words) → \(answer.words)")
        if case .nothing = effect { return }
        traceKey(node, resource: resource, timeline: &timeline)
    }

    /// Whether the node has set the keys of some, but not all, of the command's resources.
    private func isPartlySet(_ command: Command, on node: Int) -> Bool {
        guard command.mode == .several, command.isAcquire else { return false }
        let resources = SimulatedNode.resources(of: command)
        let count = resources.count { nodes[node].key($0)?.ownerID == command.ownerID }
        return count > 0 && count < resources.count
    }

    private func historyEffect(
        of command: Command, answer: Answer, effect: StoredKeys.Effect
    ) -> HistoryRecord.Effect {
        switch effect {
        case .nothing:
            if let kind = answer.errorKind { return kind == .unknownScript ? .none : .errorReply }
            switch (command.verb, answer) {
            case (.extend, .missing), (.extend, .refused), (.raise, .missing), (.raise, .refused): return .missing
            default: return .none
            }
        case .set(let over): return command.isExtension ? .created : .set(over: over?.attempt)
        case .raised(let entry): return .raised(of: entry.attempt)
        case .counterRaised(let owner): return .counterRaised(owner: owner?.attempt)
        case .deleted(let entry): return .deleted(of: entry.attempt)
        case .passedOn: return .none
        case .left: return .left
        case .freed: return .none
        }
    }

    func traceKeys(_ node: Int, timeline: inout Timeline) {
        for resource in 0..<options.resources where nodes[node].stored.keys[resource] != nil {
            traceKey(node, resource: resource, timeline: &timeline)
        }
    }

    /// Adds the key that a node has for a resource to the trace.
    func traceKey(_ node: Int, resource: Int, timeline: inout Timeline) {
        guard timeline.isTracing else { return }
        let entry = nodes[node].power == .up ? nodes[node].live(resource, at: timeline.now) : nil
        let until = entry.map { nodes[node].clock.time(of: ($0.expiresAt + 1) * 1_000_000) }
        timeline.trace(.key, node: node, resource: resource, attempt: entry?.attempt ?? -1, value: until ?? -1)
    }
}

extension StoredKeys.Effect {
    fileprivate var isWrite: Bool { if case .nothing = self { false } else { true } }
}

extension Answer {
    /// The value of the answer in the hash of a run.
    fileprivate var code: Int64 {
        switch self {
        case .granted: -1
        case .missing: -2
        case .failed: -3
        case .identity, .key: -4
        case .tooLow(let highest): highest
        case .refused(_, let remaining, _, _): remaining?.count ?? -5
        case .released: -6
        case .repaired: -7
        case .clock(let wall): wall.count
        }
    }

    var words: String {
        switch self {
        case .granted: "granted"
        case .tooLow(let highest): "granted, but its fencing counter is \(highest)"
        case .refused(.waiter, _, _, let ahead), .refused(.name(_, isReserved: true), _, _, let ahead):
            "refused, behind \(ahead) in the queue"
        case .refused(_, let remaining, _, _):
            "refused" + (remaining.map { " for \($0.millisecondsRoundedUp) ms" } ?? "")
        case .missing: "missing"
        case .repaired: "repaired"
        case .released: "released"
        case .failed(let error): error.text
        case .clock(let wall): "the time is \(wall.count / 1_000) µs"
        case .identity: "its identity"
        case .key: "its key"
        }
    }
}

extension Command {
    var words: String {
        switch verb {
        case .acquire(let milliseconds, .plain): "SET NX PX \(milliseconds)"
        case .acquire(let milliseconds, .fenced(let token)): "SET NX PX \(milliseconds), fencing token \(token)"
        case .acquire(let milliseconds, .contended): "contend \(milliseconds)"
        case .raise(let token): "raise the fencing counter to \(token)"
        case .extend(let milliseconds): "\(ticket == nil ? "extend" : "adopt") \(milliseconds)"
        case .repair(let milliseconds): "repair \(milliseconds)"
        case .release(.nothing): "release"
        case .release(.ticket): "hand back to the ticket"
        case .release(.lock(let milliseconds)): "release, and keep for \(milliseconds)"
        case nil where operation == .ask(.holder): "read the holder"
        case nil: operation == .keepPlace ? "keep the place in the queue" : "read or write a record"
        }
    }
}
