import RedlockCore

/// The network: links between clients and nodes, and the connections over them. Messages arrive in order, late, after
/// retransmission, or not at all.
///
/// The network decides when messages arrive. ``Cluster`` and ``Clients`` take them from the connection, and decide what
/// they do with them.
struct Network: Sendable {
    /// One for each client and node: see ``link(_:_:)``.
    var links: [Link] = []
    /// The random numbers of each link.
    var random: [Randomness] = []
    /// Connections in use, and free ones.
    var connections: [Connection] = []
    private var freeConnections: [Int] = []
    private var connectionCount: UInt32 = 0
    private let nodes: Int
    private let jitter: Int64

    init(_ options: WorldOptions, seed: UInt64) {
        nodes = options.nodes
        jitter = options.jitter
        for client in 0..<options.clients {
            for node in 0..<options.nodes {
                let number = client * options.nodes + node
                var cables = Randomness(seed: seed, .network, 10_000 + number)
                let isNear = (node < (options.nodes + client % 2) / 2) == (client % 2 == 0)
                let spread = options.delay + cables.below(options.delay + 1)
                links.append(Link(delay: options.twoSites ? options.delay * (isNear ? 1 : 3) : spread))
                random.append(Randomness(seed: seed, .network, number))
            }
        }
    }

    /// The number of the link between a client and a node.
    func link(_ client: Int, _ node: Int) -> Int { client * nodes + node }

    func link(of place: Int) -> Int { link(connections[place].client, connections[place].node) }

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
        _ message: Connection.ToNode, over place: Int, after delay: Int64 = 0, _ timeline: inout Timeline
    ) {
        connections[place].toNode.append(message, arrival: timeline.now + delay + transit(link(of: place)))
        scheduleToNode(place, &timeline)
    }

    /// Sends a message from the node after a delay.
    mutating func send(
        _ message: Connection.ToClient, over place: Int, after delay: Int64 = 0, _ timeline: inout Timeline
    ) {
        connections[place].toClient.append(message, arrival: timeline.now + delay + transit(link(of: place)))
        scheduleToClient(place, &timeline)
    }

    /// Schedules an event at the arrival of the oldest message to the node, but not before `time`.
    mutating func scheduleToNode(_ place: Int, notBefore time: Int64 = 0, _ timeline: inout Timeline) {
        guard !connections[place].toNode.isScheduled, let arrival = connections[place].toNode.nextArrival else {
            return
        }
        connections[place].toNode.isScheduled = true
        timeline.add(.toNode, place, connections[place].generation, at: max(arrival, time, timeline.now))
    }

    mutating func scheduleToClient(_ place: Int, notBefore time: Int64 = 0, _ timeline: inout Timeline) {
        guard !connections[place].toClient.isScheduled, let arrival = connections[place].toClient.nextArrival else {
            return
        }
        connections[place].toClient.isScheduled = true
        timeline.add(.toClient, place, connections[place].generation, at: max(arrival, time, timeline.now))
    }
}

// MARK: - Connections

extension Network {
    /// Makes a connection from the client to a node, and sends the handshake over it.
    mutating func dial(
        _ client: Int, _ node: Int, nodeOfClient: Int, _ id: ConnectionID, for role: Connection.Role,
        _ timeline: inout Timeline
    ) {
        let place: Int
        if let free = freeConnections.popLast() {
            place = free
        } else {
            place = connections.count
            connections.append(Connection())
        }
        connectionCount += 1
        connections[place].isInUse = true
        connections[place].client = client
        connections[place].node = node
        connections[place].nodeOfClient = nodeOfClient
        connections[place].id = id
        connections[place].serial = connectionCount
        connections[place].role = role
        links[link(client, node)][role] = place
        send(.hello, over: place, &timeline)
    }

    /// Frees a connection that is gone at both ends.
    mutating func free(_ place: Int) {
        let generation = connections[place].generation
        connections[place] = Connection()
        connections[place].generation = generation &+ 1
        freeConnections.append(place)
    }
    /// Closes the client's end. Its sent messages are still delivered, and answers are dropped.
    mutating func closeByClient(_ place: Int, _ timeline: inout Timeline) {
        connections[place].isClosedByClient = true
        if connections[place].isClosedByNode { free(place) } else { send(.close, over: place, &timeline) }
    }

    /// Closes the node's end. Its kernel reports this to the client.
    mutating func closeByNode(_ place: Int, _ reason: String, _ timeline: inout Timeline) {
        connections[place].isClosedByNode = true
        connections[place].toNode.messages.removeAll()
        if connections[place].isClosedByClient { return free(place) }
        send(.closed(reason), over: place, &timeline)
    }

    /// Closes all accepted connections after the death of the node's process, as its kernel does.
    mutating func closeAll(of node: Int, incarnation: UInt32? = nil, _ timeline: inout Timeline) {
        for place in connections.indices
        where connections[place].isInUse && connections[place].node == node && !connections[place].isClosedByNode
            && connections[place].incarnation != nil
            && connections[place].incarnation == incarnation ?? connections[place].incarnation
        {
            closeByNode(place, "the node closed the connection", &timeline)
        }
    }

    /// The connections that are subscribed to a resource's channel on the node, in this incarnation of the node.
    func subscribers(to resource: Int, on node: Int, incarnation: UInt32) -> [Int] {
        let bit = UInt32(1) << UInt32(resource)
        return connections.indices.filter { place in
            connections[place].subscriptions & bit != 0 && connections[place].isInUse && connections[place].node == node
                && !connections[place].isClosedByNode && connections[place].incarnation == incarnation
        }
    }
}

// MARK: - Partitions and pauses

extension Network {
    /// Blocks one direction of a link, or both.
    mutating func block(_ link: Int, _ direction: Fault.Direction) {
        if direction != .toClient { links[link].blocksToNode += 1 }
        if direction != .toNode { links[link].blocksToClient += 1 }
    }

    /// Ends a block. If no other is in force, TCP sends again at its next try.
    mutating func unblock(_ link: Int, _ direction: Fault.Direction, _ timeline: inout Timeline) {
        if direction != .toClient { links[link].blocksToNode -= 1 }
        if direction != .toNode { links[link].blocksToClient -= 1 }
        let toNode = direction != .toClient && links[link].blocksToNode == 0
        let toClient = direction != .toNode && links[link].blocksToClient == 0
        for place in connections.indices where connections[place].isInUse && self.link(of: place) == link {
            if toNode { retryToNode(place, &timeline) }
            if toClient, connections[place].toClient.blockedSince >= 0 {
                let next = Retransmission.next(
                    after: connections[place].toClient.blockedSince, notBefore: timeline.now)
                scheduleToClient(place, notBefore: next, &timeline)
            }
        }
    }

    private mutating func retryToNode(_ place: Int, _ timeline: inout Timeline) {
        guard connections[place].toNode.blockedSince >= 0 else { return }
        let next = Retransmission.next(after: connections[place].toNode.blockedSince, notBefore: timeline.now)
        scheduleToNode(place, notBefore: next, &timeline)
    }

    /// Delivers waiting messages to a node that runs again or has power again.
    mutating func deliverWaiting(toNode node: Int, _ timeline: inout Timeline) {
        for place in connections.indices where connections[place].isInUse && connections[place].node == node {
            if connections[place].toNode.blockedSince < 0 {
                scheduleToNode(place, &timeline)
            } else if links[link(of: place)].blocksToNode == 0 {
                retryToNode(place, &timeline)
            }
        }
    }

    /// Delivers waiting messages to a client that runs again.
    mutating func deliverWaiting(toClient client: Int, _ timeline: inout Timeline) {
        for place in connections.indices where connections[place].isInUse && connections[place].client == client {
            if connections[place].toClient.blockedSince < 0 { scheduleToClient(place, &timeline) }
        }
    }
}
