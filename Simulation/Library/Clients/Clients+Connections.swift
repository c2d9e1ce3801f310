import RedlockCore
internal import RedlockNodeModel

// Connections to nodes: dialling, sending, and what arrives.

extension Clients {
    /// Opens a connection from the client to a node.
    func dial(
        _ client: Int, nodeOfClient: Int, id: ConnectionID, for role: Connection.Role, network: inout Network,
        timeline: inout Timeline
    ) {
        network.dial(
            client, node: processes[client].view[nodeOfClient], nodeOfClient: nodeOfClient, id: id, for: role,
            timeline: &timeline)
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

    /// Closes the client's connection for commands.
    func hangUp(_ client: Int, nodeOfClient: Int, network: inout Network, timeline: inout Timeline) {
        let node = processes[client].view[nodeOfClient]
        let link = network.link(client, node: node)
        guard network.links[link].connection >= 0 else { return }
        network.closeByClient(network.links[link].connection, timeline: &timeline)
        network.links[link].connection = -1
        timeline.record(.connectionEnded(client: client, node: node))
    }

    func subscribe(
        _ isWanted: Bool, key: [UInt8], client: Int, nodeOfClient: Int, network: inout Network,
        timeline: inout Timeline
    ) {
        let index = network.links[network.link(client, node: processes[client].view[nodeOfClient])].listener
        guard index >= 0 else { return }
        timeline.outcome.commands += 1
        network.send(.subscribe(isWanted, resource: SimulatedNode.resource(of: key)), over: index, timeline: &timeline)
    }

    /// Closes the client's connection for subscriptions, or for a confirmation. Later messages over it are dropped.
    func hangUp(
        _ role: Connection.Role, client: Int, nodeOfClient: Int, network: inout Network,
        timeline: inout Timeline
    ) {
        let link = network.link(client, node: processes[client].view[nodeOfClient])
        guard network.links[link][role] >= 0 else { return }
        network.closeByClient(network.links[link][role], timeline: &timeline)
        network.links[link][role] = -1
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
                return network.connections[index].toClient.messages.removeAll()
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
            if network.connections[index].role == .commands {
                timeline.record(
                    .met(
                        client: client, node: node, handshake,
                        connection: network.connections[index].serial))
            }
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
            let link = network.link(of: index)
            let role = network.connections[index].role
            network.links[link][role] = -1
            if role == .commands { timeline.record(.connectionEnded(client: client, node: node)) }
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
        case .message(let message, _): "told: \(String(decoding: message.payload, as: UTF8.self))"
        case .refused(let text): text
        }
    }
}
