import RedlockCore

// The exception to the guarantee: a second holder is possible if nodes lose a holder's grant or renewal, and the holder does not restore
// it within the quarantine. During the nodes' recovery, that needs all nodes to lack the key. Such a lease is *exposed*.

extension Checker {
    /// Records that a node has lost the grant or the renewal of an attempt.
    mutating func recordLostKey(of attempt: Int, on node: Int) {
        guard !attempts[attempt].forgottenOn.contains(node) else { return }
        attempts[attempt].forgottenOn.insert(node)
        forgottenAt[attempt * options.nodes + node] = nodes[node].forgotAt
    }

    /// Marks a lease that is exposed at this moment. The mark stays, because a second holder may have been granted the lock by then.
    mutating func markIfExposed(_ index: Int, at moment: Int64) {
        let hold = holders.all[index]
        guard showsKeys(of: index), !hold.isExposed, !attempts[Int(hold.attempt)].forgottenOn.isEmpty,
            options.hasShortQuarantine
        else { return }
        let client = clients[hold.client]
        let without = NodeSet(client.view).filter { !nodes[$0].has(hold.attempt, resource: hold.resource, at: moment) }
        let lost = shortKeys(of: index, at: moment).intersection(attempts[Int(hold.attempt)].forgottenOn)
        // The loss must make the difference.
        guard client.margin(without: without.subtracting(lost)) > 0 else { return }

        func unprotected(after length: Int64) -> NodeSet {
            let onFastClock = length - length / 1_000_000 * options.driftPartsPerMillion
            return without.subtracting(
                lost.filter { moment < forgottenAt[Int(hold.attempt) * options.nodes + $0] + onFastClock })
        }
        let lacksAll = unprotected(after: options.shortestQuarantine).count == client.view.count
        guard lacksAll || client.margin(without: unprotected(after: options.recoveryLength)) <= 0 else { return }
        holders.all[index].isExposed = true
        breach(.reclaim)
    }

    /// Where the history does not show each key, any loss of data may expose a lease.
    mutating func recordDataLoss(of node: Int, asOf time: Int64) {
        nodes[node].forgotAt = time
        let showsAllKeys = evidence == .everything && (0..<options.resources).allSatisfy(isPlain)
        if options.hasShortQuarantine, !showsAllKeys { breach(.reclaim) }
    }

    /// No attempt outlasts the quarantine. A slower one could be exposed before it has a lease that can reclaim.
    mutating func checkLength(ofGranted attempt: Int) {
        guard evidence == .everything, options.toleratesAmnesia else { return }
        countCheck(.quarantine)
        let client = attempts[attempt].client
        let length = clientTime(client) - attempts[attempt].began
        guard length >= options.quarantineTimes(of: client).shortest else { return }
        violate(
            .quarantine,
            message:
                "\(name(Int32(attempt))) was granted after \(Format.length(length.count)), which outlasts the quarantine"
        )
    }
}
