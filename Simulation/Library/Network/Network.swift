import RedlockCore

/// The simulated network: a link (network path) between each client and each node, and the connections over the links.
/// The messages of a connection arrive in order, but can be delayed, retransmitted or lost.
///
/// The network only decides when messages arrive. ``Cluster`` and ``Clients`` read the messages from the connection,
/// and handle them.
struct Network: Sendable {
    /// One for each client and node: see ``link(_:node:)``.
    var links: [Link] = []
    /// The random numbers of each link.
    var random: [Randomness] = []
    /// Connections in use, and free ones.
    var connections: [Connection] = []
    private var freeConnections: [Int] = []
    private var connectionCount: UInt32 = 0
    private let nodes: Int
    private let jitter: Int64

    init(_ options: SimulationOptions, seed: UInt64) {
        nodes = options.nodes
        jitter = options.jitter
        for client in 0..<options.clients {
            for node in 0..<options.nodes {
                let number = client * options.nodes + node
                var cables = Randomness(seed: seed, purpose: .network, index: 10_000 + number)
                let isNear = (node < (options.nodes + client % 2) / 2) == (client % 2 == 0)
                let spread = options.delay + cables.below(options.delay + 1)
                links.append(Link(delay: options.twoSites ? options.delay * (isNear ? 1 : 3) : spread))
                random.append(Randomness(seed: seed, purpose: .network, index: number))
            }
        }
    }

    /// The number of the link between a client and a node.
    func link(_ client: Int, node: Int) -> Int { client * nodes + node }

    func link(of index: Int) -> Int { link(connections[index].client, node: connections[index].node) }

    /// Whether an arrival is for the present use of its connection's place in the table.
    @inline(__always)
    func isCurrent(_ arrival: EventQueue.Item) -> Bool {
        connections[Int(arrival.subject)].generation == arrival.number
    }
}

// MARK: - Messages

extension Network {
    /// The time that a message is under way, including retransmissions.
    private mutating func transit(_ link: Int) -> Int64 {
        var delay = links[link].delay
        if jitter > 0 { delay += random[link].below(jitter + 1) }
        if links[link].extraDelay > 0 { delay += random[link].below(links[link].extraDelay + 1) }
        if links[link].loss > 0 {
            var pause = Retransmission.first
            while random[link].chance(perMille: links[link].loss), pause < Retransmission.last {
                delay += pause
                pause *= 2
            }
        }
        return delay
    }

    /// Sends a message from the client after a delay.
    mutating func send(
        _ message: Connection.ToNode, over index: Int, after delay: Int64 = 0, timeline: inout Timeline
    ) {
        connections[index].toNode.append(message, arrival: timeline.now + delay + transit(link(of: index)))
        scheduleToNode(index, timeline: &timeline)
    }

    /// Sends a message from the node after a delay.
    mutating func send(
        _ message: Connection.ToClient, over index: Int, after delay: Int64 = 0, timeline: inout Timeline
    ) {
        connections[index].toClient.append(message, arrival: timeline.now + delay + transit(link(of: index)))
        scheduleToClient(index, timeline: &timeline)
    }

    /// Schedules an event at the arrival of the oldest message to the node, but not before `time`.
    mutating func scheduleToNode(_ index: Int, notBefore time: Int64 = 0, timeline: inout Timeline) {
        guard !connections[index].toNode.isScheduled, let arrival = connections[index].toNode.nextArrival else {
            return
        }
        connections[index].toNode.isScheduled = true
        timeline.add(
            .toNode, subject: index, number: connections[index].generation, at: max(arrival, time, timeline.now))
    }

    mutating func scheduleToClient(_ index: Int, notBefore time: Int64 = 0, timeline: inout Timeline) {
        guard !connections[index].toClient.isScheduled, let arrival = connections[index].toClient.nextArrival else {
            return
        }
        connections[index].toClient.isScheduled = true
        timeline.add(
            .toClient, subject: index, number: connections[index].generation, at: max(arrival, time, timeline.now))
    }
}

// MARK: - Connections

extension Network {
    /// Makes a connection from the client to a node, and sends the handshake over it.
    mutating func dial(
        _ client: Int, node: Int, nodeOfClient: Int, id: ConnectionID,
        timeline: inout Timeline
    ) {
        let index: Int
        if let free = freeConnections.popLast() {
            index = free
        } else {
            index = connections.count
            connections.append(Connection())
        }
        connectionCount += 1
        connections[index].isInUse = true
        connections[index].client = client
        connections[index].node = node
        connections[index].nodeOfClient = nodeOfClient
        connections[index].id = id
        connections[index].serial = connectionCount
        links[link(client, node: node)].open.append(index)
        if id.role == .subscriptions { links[link(client, node: node)].listener = index }
        send(.hello, over: index, timeline: &timeline)
    }

    /// Frees a connection that is gone at both ends.
    mutating func free(_ index: Int) {
        let generation = connections[index].generation
        connections[index] = Connection()
        connections[index].generation = generation &+ 1
        freeConnections.append(index)
    }
    /// Closes the client's end. Its sent messages are still delivered, and answers are dropped.
    mutating func closeByClient(_ index: Int, timeline: inout Timeline) {
        connections[index].isClosedByClient = true
        if connections[index].isClosedByNode { free(index) } else { send(.close, over: index, timeline: &timeline) }
    }

    /// Closes the node's end. Its kernel reports this to the client.
    mutating func closeByNode(_ index: Int, reason: String, timeline: inout Timeline) {
        connections[index].isClosedByNode = true
        connections[index].toNode.messages.truncate(to: 0)
        if connections[index].isClosedByClient { return free(index) }
        send(.closed(reason), over: index, timeline: &timeline)
    }

    /// Closes all accepted connections after the death of the node's process, as its kernel does.
    mutating func closeAll(of node: Int, incarnation: UInt32? = nil, timeline: inout Timeline) {
        for index in connections.indices
        where connections[index].isInUse && connections[index].node == node && !connections[index].isClosedByNode
            && connections[index].incarnation != nil
            && connections[index].incarnation == incarnation ?? connections[index].incarnation
        {
            closeByNode(index, reason: "the node closed the connection", timeline: &timeline)
        }
    }

    /// The connections that are subscribed to a resource's channel on the node, in this incarnation of the node.
    func subscribers(to channel: Connection.Subscription, on node: Int, incarnation: UInt32) -> [Int] {
        connections.indices.filter { index in
            connections[index].subscriptions.contains(channel) && connections[index].isInUse
                && connections[index].node == node
                && !connections[index].isClosedByNode && connections[index].incarnation == incarnation
        }
    }
}

// MARK: - Partitions and pauses

extension Network {
    /// Blocks one direction of a link, or both.
    mutating func block(_ link: Int, direction: Fault.Direction) {
        if direction != .toClient { links[link].blocksToNode += 1 }
        if direction != .toNode { links[link].blocksToClient += 1 }
    }

    /// Ends a block. If no other is in force, TCP sends again at its next try.
    mutating func unblock(_ link: Int, direction: Fault.Direction, timeline: inout Timeline) {
        if direction != .toClient { links[link].blocksToNode -= 1 }
        if direction != .toNode { links[link].blocksToClient -= 1 }
        let toNode = direction != .toClient && links[link].blocksToNode == 0
        let toClient = direction != .toNode && links[link].blocksToClient == 0
        for index in connections.indices where connections[index].isInUse && self.link(of: index) == link {
            if toNode { retryToNode(index, timeline: &timeline) }
            if toClient, connections[index].toClient.blockedSince >= 0 {
                let next = Retransmission.next(
                    after: connections[index].toClient.blockedSince, notBefore: timeline.now)
                scheduleToClient(index, notBefore: next, timeline: &timeline)
            }
        }
    }

    private mutating func retryToNode(_ index: Int, timeline: inout Timeline) {
        guard connections[index].toNode.blockedSince >= 0 else { return }
        let next = Retransmission.next(after: connections[index].toNode.blockedSince, notBefore: timeline.now)
        scheduleToNode(index, notBefore: next, timeline: &timeline)
    }

    /// Delivers waiting messages to a node that runs again or has power again.
    mutating func deliverWaiting(toNode node: Int, timeline: inout Timeline) {
        for index in connections.indices where connections[index].isInUse && connections[index].node == node {
            if connections[index].toNode.blockedSince < 0 {
                scheduleToNode(index, timeline: &timeline)
            } else if links[link(of: index)].blocksToNode == 0 {
                retryToNode(index, timeline: &timeline)
            }
        }
    }

    /// Delivers waiting messages to a client that runs again.
    mutating func deliverWaiting(toClient client: Int, timeline: inout Timeline) {
        for index in connections.indices where connections[index].isInUse && connections[index].client == client {
            if connections[index].toClient.blockedSince < 0 { scheduleToClient(index, timeline: &timeline) }
        }
    }
}
