import RedlockCore

// Simulates how SQL and etcd nodes differ from Redis: in when commands execute, and in when keys expire. A command has
// the same effect on a key in every store.

extension Cluster {
    /// When the next command of a connection is carried out, or its rows become free.
    ///
    /// What gathers while a transaction is under way is the next one. A transaction that changes a row waits for those
    /// that change it already. So a client that gave up may still get the lock.
    mutating func commitTime(over index: Int, network: inout Network, at now: Int64) -> Int64 {
        if let transaction = network.connections[index].transaction { return transaction.commitsAt }
        let node = network.connections[index].node
        var begins = now
        var count = 0
        var rows: [Int] = []
        let messages = network.connections[index].toNode.messages
        for next in (0..<messages.count).lazy.map({ messages[$0] }) {
            guard next.arrival <= now, case .command(let command, _) = next.message else { break }
            count += 1
            if command.verb != nil { rows.append(SimulatedNode.resource(of: command)) }
        }
        for row in rows { begins = max(begins, nodes[node].rowLockedUntil[row]) }
        // Its duration is decided when it begins, so that a slow disk does not outlast its fault.
        guard begins == now else { return begins }
        let end = now + SimulationOptions.transactionTime + nodes[node].serviceTime + nodes[node].fsyncTime
        for row in rows { nodes[node].rowLockedUntil[row] = end }
        network.connections[index].transaction = (end, count)
        return end
    }

    /// The command with the time for which the store keeps the key.
    mutating func addOvertime(to command: Command, on node: Int) -> Command {
        guard nodes[node].store == .etcd else { return command }
        let overtime = nodes[node].memoryRandom.within(0...SimulationOptions.overtimeInEtcd / 1_000_000)
        var command = command
        switch command.verb {
        case .acquire(let time, let kind): command.operation = .verb(.acquire(milliseconds: time + overtime, kind))
        case .extend(let time): command.operation = .verb(.extend(milliseconds: time + overtime))
        case .repair(let time): command.operation = .verb(.repair(milliseconds: time + overtime))
        case .release(.lock(let time)):
            command.operation = .verb(.release(keeping: .lock(milliseconds: time + overtime)))
        case .raise, .release(.nothing), .release(.ticket), nil: break
        }
        return command
    }

    /// How long a message to waiting clients takes longer than on Redis.
    mutating func noticeDelay(on node: Int) -> Int64 {
        nodes[node].store == .mariadb ? nodes[node].memoryRandom.below(SimulationOptions.pollingTime) : 0
    }
}

extension NodeStore {
    var capabilities: Capabilities {
        switch self {
        case .redis: .redis
        case .postgresql: .postgreSQL
        case .mariadb: .mariaDB
        case .etcd: .etcd
        }
    }
}
