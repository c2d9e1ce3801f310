import RedlockCore
internal import RedlockNodeModel

// The simulated clients' connections to nodes: dialling, sending and receiving.

extension Clients {
    /// The place of a connection that the client has open.
    private func index(of id: ConnectionID, client: Int, nodeOfClient: Int, in network: Network) -> Int? {
        network.links[network.link(client, node: processes[client].view[nodeOfClient])].open.first {
            network.connections[$0].id == id
        }
    }

    /// Makes an answered dial the connection for commands.
    func select(_ id: ConnectionID, client: Int, nodeOfClient: Int, network: inout Network, timeline: inout Timeline) {
        let index = index(of: id, client: client, nodeOfClient: nodeOfClient, in: network)!
        let connection = network.connections[index]
        network.links[network.link(of: index)].connection = index
        timeline.record(
            .met(client: client, node: connection.node, connection.handshake!, connection: connection.serial))
    }

    func send(
        _ command: Command, from client: Int, to nodeOfClient: Int, attempt: Int32, network: inout Network,
        timeline: inout Timeline
    ) {
        let node = processes[client].view[nodeOfClient]
        let index = network.links[network.link(client, node: node)].connection
        guard index >= 0 else { return }
        timeline.outcome.commands += 1
        timeline.record(.sent(command.operation, attempt: attempt, client: client, node: node))
        if !command.key.isEmpty {
            timeline.trace(
                .send, client: client, node: node, resource: SimulatedNode.resource(of: command), attempt: attempt,
                command.words)
        }
        network.send(
            .command(command, attempt: attempt), over: index, after: options.writeDelay, timeline: &timeline
        )
    }

    func subscribe(
        _ isWanted: Bool, key: [UInt8], topic: Channel.Topic, client: Int, nodeOfClient: Int, network: inout Network,
        timeline: inout Timeline
    ) {
        let index = network.links[network.link(client, node: processes[client].view[nodeOfClient])].listener
        guard index >= 0 else { return }
        timeline.outcome.commands += 1
        let channel = Connection.Subscription(resource: SimulatedNode.resource(of: key), topic: topic)
        network.send(.subscribe(isWanted, channel), over: index, timeline: &timeline)
    }

    /// Closes a connection or a dial. Later messages over it are dropped.
    func hangUp(_ id: ConnectionID, client: Int, nodeOfClient: Int, network: inout Network, timeline: inout Timeline) {
        guard let index = index(of: id, client: client, nodeOfClient: nodeOfClient, in: network) else { return }
        forget(index, network: &network, timeline: &timeline)
        network.closeByClient(index, timeline: &timeline)
    }

    private func forget(_ index: Int, network: inout Network, timeline: inout Timeline) {
        let link = network.link(of: index)
        network.links[link].forget(index)
        let connection = network.connections[index]
        guard connection.id.role == .commands, network.links[link].connection < 0 else { return }
        timeline.record(.connectionEnded(client: connection.client, node: connection.node))
    }
}

// MARK: - What arrives

extension Clients {
    /// Takes the messages that have arrived at a client over a connection.
    mutating func receive(over index: Int, network: inout Network, timeline: inout Timeline) {
        network.connections[index].toClient.isScheduled = false
        let client = network.connections[index].client
        let link = network.link(of: index)
        let generation = network.connections[index].generation
        while network.connections[index].generation == generation,
            let arrival = network.connections[index].toClient.nextArrival
        {
            if arrival > timeline.now { return network.scheduleToClient(index, timeline: &timeline) }
            if network.links[link].blocksToClient > 0 {
                return network.connections[index].toClient.block(at: timeline.now)
            }
            network.connections[index].toClient.blockedSince = -1
            if network.connections[index].isClosedByClient {
                return network.connections[index].toClient.messages.truncate(to: 0)
            }
            // The kernel keeps the message until the process runs.
            if processes[client].pauses > 0 { return }
            take(
                network.connections[index].toClient.messages.popFirst()!.message, over: index, network: &network,
                timeline: &timeline)
        }
    }

    private mutating func take(
        _ message: Connection.ToClient, over index: Int, network: inout Network, timeline: inout Timeline
    ) {
        let client = network.connections[index].client
        let node = network.connections[index].node
        let id = network.connections[index].id
        let nodeOfClient = network.connections[index].nodeOfClient
        switch message {
        case .connected(let handshake):
            network.connections[index].handshake = handshake
            feed(.connected(node: nodeOfClient, id, handshake), to: client, network: &network, timeline: &timeline)
        case .reply(let reply):
            var replies = [reply]
            popReplies(index, network: &network, at: timeline.now, into: &replies)
            record(replies, client: client, node: node, timeline: &timeline)
            if replies.count > 1 { timeline.mark(.answersTogether) }
            for reply in replies {
                // With one worker it is the acquire of the held lock.
                if reply.isGrant, options.workersPerClient == 1, workers[client].phase == .held {
                    timeline.mark(.lateGrant)
                }
                timeline.trace(.reply, client: client, node: node, reply.answer.words)
            }
            feed(
                .answers(node: nodeOfClient, id, replies.map(\.answer)), to: client, network: &network,
                timeline: &timeline)
        case .push(let push):
            timeline.trace(.reply, client: client, node: node, push.words)
            feed(.pushed(node: nodeOfClient, id, push), to: client, network: &network, timeline: &timeline)
        case .closed(let reason):
            let isRefused = reason == Connection.refusal
            forget(index, network: &network, timeline: &timeline)
            network.free(index)
            feed(
                .disconnected(node: nodeOfClient, id, reason: reason, kind: isRefused ? .refused : .unreachable),
                to: client, network: &network, timeline: &timeline)
        }
    }

    /// Removes the replies that have arrived by now. They are read together.
    private func popReplies(
        _ index: Int, network: inout Network, at now: Int64, into replies: inout [Connection.Reply]
    ) {
        while let arrival = network.connections[index].toClient.nextArrival, arrival <= now,
            case .reply(let reply) = network.connections[index].toClient.messages.first?.message
        {
            _ = network.connections[index].toClient.messages.popFirst()
            replies.append(reply)
        }
    }

    private func record(
        _ replies: [Connection.Reply], client: Int, node: Int, timeline: inout Timeline
    ) {
        timeline.record(.replied(client: client, node: node, count: replies.count))
        for reply in replies {
            guard case .identity(let handshake) = reply.answer else { continue }
            timeline.record(.met(client: client, node: node, handshake, connection: 0))
        }
    }
}

extension Push {
    var words: String {
        switch self {
        case .subscribed: "subscribed"
        case .unsubscribed: "unsubscribed"
        case .message(let message, _): "notified: \(String(decoding: message.payload, as: UTF8.self))"
        case .refused(let text): text
        }
    }
}
