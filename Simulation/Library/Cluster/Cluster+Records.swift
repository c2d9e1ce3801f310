import RedlockCore
import RedlockJobs
internal import RedlockNodeModel

// Records the data of the nodes in the history of the run.

extension Cluster {
    /// One key for each holder of the resource.
    func keys(of resource: Int, on node: Int) -> [HistoryRecord.Key] {
        guard let entry = nodes[node].key(resource) else { return [] }
        guard entry.form != .lock else {
            return [HistoryRecord.Key(attempt: entry.attempt, expiresAt: entry.expiresAt)]
        }
        return nodes[node].stored.sharedHolders[resource].map {
            HistoryRecord.Key(attempt: sharedAttempts[$0.ownerID, default: -1], expiresAt: $0.expiresAt)
        }
    }

    func recordKeys(of resource: Int, on node: Int, lostBy cause: HistoryRecord.Cause? = nil, timeline: inout Timeline)
    {
        timeline.record(.keys(node: node, resource: resource, keys(of: resource, on: node), lostBy: cause))
    }

    /// Records the data that a command may have changed.
    mutating func recordData(after command: Command, attempt: Int32, on node: Int, timeline: inout Timeline) {
        if command.writesRunRecord {
            if !runKeys.contains(command.key) { runKeys.append(command.key) }
            timeline.record(nodes[node].runRecord(under: command.key, as: node, isLoss: false))
        }
        guard command.verb != nil else { return }
        if command.mode.hasSharedHolders { sharedAttempts[command.ownerID] = attempt }
        for resource in SimulatedNode.resources(of: command) {
            // Only an operator releases the key of another process.
            recordKeys(of: resource, on: node, lostBy: command.isForeign ? .unseen : nil, timeline: &timeline)
        }
    }

    /// Records a command that a deposed primary has executed. All that it has stored is lost, because the new primary
    /// lacks it.
    func record(
        _ command: Command, as execution: HistoryRecord.Execution, onDeposed old: SimulatedNode,
        timeline: inout Timeline
    ) {
        let node = execution.node
        timeline.record(.executedByDeposed(execution))
        if command.writesRunRecord {
            timeline.record(old.runRecord(under: command.key, as: node, isLoss: false))
            timeline.record(nodes[node].runRecord(under: command.key, as: node, isLoss: true))
        }
        guard command.verb != nil else { return }
        for resource in SimulatedNode.resources(of: command)
        where old.stored.highest(resource) > nodes[node].stored.highest(resource) {
            timeline.record(.counterLost(node: node, resource: resource, old.stored.highest(resource)))
        }
    }
}

extension SimulatedNode {
    /// The name of a simulated run is a number, and the only one in its key.
    func runRecord(under key: [UInt8], as node: Int, isLoss: Bool) -> HistoryRecord.What {
        let attempt = stored.values[key].flatMap(JobRecord.init)?.latest
        return .runRecord(
            node: node, resource: Self.resource(of: key),
            run: Int64(String(decoding: key, as: UTF8.self).filter(\.isNumber))!,
            attempt?.outcome == .succeeded ? .succeeded : .attempts(attempt?.number ?? 0), isLoss: isLoss)
    }
}

extension Command {
    fileprivate var writesRunRecord: Bool {
        guard case .write = operation else { return false }
        return RecordKey.isOfRun(key)
    }
}
