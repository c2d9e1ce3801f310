import RedlockCore
internal import RedlockNodeModel

/// The simulated nodes: servers that read commands from connections, and reply.
///
/// - This file: the handling of received messages.
/// - `Cluster+Commands.swift`: the execution of commands, and the notification of subscribers.
/// - `Cluster+Handshake.swift`: the server info that a node reports.
/// - `Cluster+Memory.swift`: evictions.
/// - `Cluster+Processes.swift`: faults of a server: stops, restarts, failovers and lost keys.
/// - `Cluster+Records.swift`: records the nodes' data in the history.
/// - `Cluster+Stores.swift`: how PostgreSQL, MariaDB and etcd differ from Redis.
///
/// The module `RedlockNodeModel` defines the effect of each command on the keys.
struct Cluster: Sendable {
    /// By how much the wall clock of a node is off at most when a run begins, in nanoseconds.
    static let clockOffset: Int64 = 5_000_000_000
    var nodes: [SimulatedNode] = []
    /// The old primary of each node, while it goes on answering.
    var deposed: [SimulatedNode?]
    /// For the history: the attempts of readers and of holders of permits, and the keys of all records of runs.
    var sharedAttempts: [OwnerID: Int32] = [:]
    var runKeys: [[UInt8]] = []
    let options: SimulationOptions

    init(_ schedule: FaultSchedule) {
        options = schedule.options
        deposed = Array(repeating: nil, count: options.nodes)
        let keepsJournal =
            options.persistence != .aofAlways
            || schedule.faults.contains {
                [.promote, .failover, .persist, .demote, .restore, .switchover].contains(
                    $0.kind)
            }
        for index in 0..<options.nodes {
            var random = Randomness(seed: schedule.seed, purpose: .clock, index: index)
            // Wall clocks of nodes usually agree to within seconds, but need not.
            let offset = 1_700_000_000_000_000_000 + random.within(-Self.clockOffset...Self.clockOffset)
            var node = SimulatedNode(
                clock: Clock(reading: offset, rate: options.clockRate(ofNode: index)), resources: options.resources,
                keepsJournal: keepsJournal)
            node.store = options.store(ofNode: index)
            // The other stores keep every write, and know no scripts.
            node.persistence = node.store == .redis ? options.persistence : .aofAlways
            node.isDurable = schedule.isDurable(node: index)
            node.stored.hasScripts = node.store == .redis
            node.stored.queueing = node.store.capabilities.queueing
            node.syncPhase = schedule.syncPhase(ofNode: index)
            node.memoryRandom = Randomness(seed: schedule.seed, purpose: .node, index: index)
            node.evictionPolicy = schedule.faults.filter { $0.kind == .evict && $0.nodes.contains(index) }
                .map(\.evictionPolicy).first { $0 != .noEviction }
            // As after `redlock init --never-used`, so that a run does not begin with a quarantine.
            let serverInfo = node.serverInfo(as: index, at: 0)
            node.stored.marker = DataLossMarker(for: serverInfo, random: 1, cause: .declaredEmpty).description
            nodes.append(node)
        }
    }

    /// Records the initial state.
    func recordBeginning(_ timeline: inout Timeline) {
        for node in nodes.indices {
            timeline.record(.nodeClock(node, nodes[node].clock, step: 0))
            timeline.record(.nodeServes(node))
        }
    }

    /// The owner ID that most nodes have for a resource, which is what an operator sees; nil if no node has a key.
    func owner(of resource: Int, at time: Int64) -> OwnerID? {
        let ownerIDs = nodes.compactMap { $0.stored.live(resource, at: $0.clock.reading(at: time))?.ownerID }
        return ownerIDs.max { one, other in ownerIDs.count { $0 == one } < ownerIDs.count { $0 == other } }
    }
}

// MARK: - Messages

extension Cluster {
    /// Takes the messages that have arrived at a node over a connection.
    mutating func receive(over index: Int, network: inout Network, timeline: inout Timeline) {
        network.connections[index].toNode.isScheduled = false
        let node = network.connections[index].node
        let link = network.link(of: index)
        let generation = network.connections[index].generation
        while network.connections[index].generation == generation,
            let arrival = network.connections[index].toNode.nextArrival
        {
            if arrival > timeline.now { return network.scheduleToNode(index, timeline: &timeline) }
            if network.links[link].blocksToNode > 0 || nodes[node].power == .dark {
                return network.connections[index].toNode.block(at: timeline.now)
            }
            network.connections[index].toNode.blockedSince = -1
            if let old = deposed[node]?.incarnation, network.connections[index].incarnation == old {
                takeAsDeposed(
                    network.connections[index].toNode.messages.popFirst()!.message, over: index, network: &network,
                    timeline: &timeline)
                continue
            }
            if nodes[node].power == .down {
                return network.closeByNode(index, reason: Connection.refusal, timeline: &timeline)
            }
            // The kernel keeps the message until the process runs.
            if nodes[node].pauses > 0 { return }
            if let incarnation = network.connections[index].incarnation, incarnation != nodes[node].incarnation {
                return network.closeByNode(index, reason: Connection.reset, timeline: &timeline)
            }
            // Between two handshakes, the node serves its open connections, as Valkey and Redis 8 do.
            let yields = nodes[node].acceptTime > 0 && network.connections[index].incarnation == nil
            let turn = nodes[node].busyUntil + (yields ? 1 : 0)
            if turn > timeline.now {
                return network.scheduleToNode(index, notBefore: turn, timeline: &timeline)
            }
            if nodes[node].store != .redis, case .command = network.connections[index].toNode.messages.first?.message {
                let commitsAt = commitTime(over: index, network: &network, at: timeline.now)
                guard commitsAt <= timeline.now else {
                    return network.scheduleToNode(index, notBefore: commitsAt, timeline: &timeline)
                }
                network.connections[index].transaction!.commands -= 1
                if network.connections[index].transaction!.commands == 0 {
                    network.connections[index].transaction = nil
                }
            }
            take(
                network.connections[index].toNode.messages.popFirst()!.message, over: index, network: &network,
                timeline: &timeline)
        }
    }

    private mutating func take(
        _ message: Connection.ToNode, over index: Int, network: inout Network, timeline: inout Timeline
    ) {
        let node = network.connections[index].node
        switch message {
        case .hello where network.links[network.link(of: index)].blocksDials > 0: break
        case .hello:
            // An abandoned dial costs the same, because the node reads the client's close only after the handshake.
            nodes[node].busyUntil = timeline.now + nodes[node].acceptTime
            network.connections[index].incarnation = nodes[node].incarnation
            rememberProbe(of: node, on: &network.connections[index])
            // One more round trip, because the library's handshake follows that of TCP.
            let roundTrip = 2 * network.links[network.link(of: index)].delay
            let handshake = handshake(of: node, at: timeline.now)
            record(handshake, over: network.connections[index], isDial: true, timeline: &timeline)
            network.send(
                .connected(handshake), over: index, after: nodes[node].acceptTime + roundTrip,
                timeline: &timeline)
        case .command(let command, let attempt):
            let isProbe = command.operation == .ask(.identity)
            let reply =
                isProbe
                ? probe(node, at: timeline.now)
                : execute(command, attempt: attempt, over: index, network: &network, timeline: &timeline)
            if case .identity(let handshake) = reply {
                rememberProbe(of: node, on: &network.connections[index])
                record(handshake, over: network.connections[index], isDial: false, timeline: &timeline)
            }
            // The library's Redis transport reads the data-loss marker after such a command, and closes the connection
            // if only the marker has changed.
            let checksMarker = options.toleratesAmnesia && nodes[node].store == .redis && command.verb != nil
            if checksMarker, network.connections[index].marker != nodes[node].stored.marker,
                !showsEviction(to: network.connections[index])
            {
                return network.closeByNode(index, reason: Connection.reset, timeline: &timeline)
            }
            if !network.connections[index].isClosedByClient {
                network.send(
                    .reply(Connection.Reply(answer: reply, verb: command.verb)),
                    over: index,
                    after: max(nodes[node].busyUntil - timeline.now, 0) + Self.usualService, timeline: &timeline)
            }
        case .subscribe(let isWanted, let channel):
            subscribe(index, to: channel, isWanted: isWanted, network: &network, timeline: &timeline)
        case .close:
            network.free(index)
        }
    }

    private func rememberProbe(of node: Int, on connection: inout Connection) {
        connection.marker = nodes[node].stored.marker
        connection.evictions = nodes[node].visibleEvictions
    }

    /// A client takes note of a loss of data only on a connection for commands.
    private func record(_ handshake: Handshake, over connection: Connection, isDial: Bool, timeline: inout Timeline) {
        guard connection.id.role == .commands, !connection.isClosedByClient,
            case .success(let serverInfo) = handshake.primary
        else { return }
        timeline.record(.identified(node: connection.node, to: connection.client, serverInfo, isDial: isDial))
    }

    /// Lets a deposed primary answer. Its keys are not in the history, because they keep no new connection out.
    private mutating func takeAsDeposed(
        _ message: Connection.ToNode, over index: Int, network: inout Network, timeline: inout Timeline
    ) {
        guard case .command(let command, let attempt) = message else {
            return take(message, over: index, network: &network, timeline: &timeline)
        }
        let node = network.connections[index].node
        let answer =
            command.operation == .ask(.identity)
            ? Answer.identity(.server(deposed[node]!.serverInfo(as: node, at: timeline.now)))
            : deposed[node]!.execute(command, attempt: attempt, at: timeline.now).answer
        deposed[node]!.stored.forgetMessages()
        let execution = HistoryRecord.Execution(
            operation: command.operation, isGranted: answer.vote.isOurs, attempt: attempt,
            client: network.connections[index].client, node: node)
        record(command, as: execution, onDeposed: deposed[node]!, timeline: &timeline)
        guard !network.connections[index].isClosedByClient else { return }
        let reply = Connection.Reply(answer: answer, verb: command.verb)
        network.send(.reply(reply), over: index, after: Self.usualService, timeline: &timeline)
    }

    /// The time that a healthy node takes for a command, in nanoseconds.
    private static var usualService: Int64 { 10_000 }

    /// Changes a subscription, and confirms it.
    private func subscribe(
        _ index: Int, to channel: Connection.Subscription, isWanted: Bool, network: inout Network,
        timeline: inout Timeline
    ) {
        let answer: Push = !isWanted ? .unsubscribed : options.deniesSubscriptions ? .refused("NOPERM") : .subscribed
        if answer == .subscribed {
            network.connections[index].subscriptions.insert(channel)
        } else {
            network.connections[index].subscriptions.remove(channel)
        }
        guard !network.connections[index].isClosedByClient else { return }
        network.send(.push(answer), over: index, timeline: &timeline)
    }

    // MARK: Resets

    /// Resets the connections of a link. The one for subscriptions is reset with a chance of one half.
    mutating func reset(_ link: Int, network: inout Network, timeline: inout Timeline) {
        cut(network.links[link].connection, link: link, network: &network, timeline: &timeline)
        if network.links[link].listener >= 0, network.random[link].chance(perMille: 500) {
            cut(network.links[link].listener, link: link, network: &network, timeline: &timeline)
        }
    }

    /// Resets a connection. Some of the data under way arrives, the rest is lost.
    private mutating func cut(_ index: Int, link: Int, network: inout Network, timeline: inout Timeline) {
        guard index >= 0, !network.connections[index].isClosedByNode else { return }
        timeline.mark(network.connections[index].id.role == .subscriptions ? .subscriptionLost : .connectionReset)
        let node = network.connections[index].node
        let random = network.random[link].next()
        let replies = network.connections[index].toClient.messages.count
        network.connections[index].toClient.messages.truncate(to: Int(random >> 32) % (replies + 1))
        var survivors = Int(random & 0xffff) % (network.connections[index].toNode.messages.count + 1)
        while survivors > 0, nodes[node].power == .up, deposed[node] == nil, nodes[node].pauses == 0,
            network.links[link].blocksToNode == 0,
            let next = network.connections[index].toNode.messages.popFirst()
        {
            if case .command(let command, let attempt) = next.message, command.operation != .ask(.identity) {
                _ = execute(command, attempt: attempt, over: index, network: &network, timeline: &timeline)
            }
            survivors -= 1
        }
        network.closeByNode(index, reason: Connection.reset, timeline: &timeline)
    }
}
