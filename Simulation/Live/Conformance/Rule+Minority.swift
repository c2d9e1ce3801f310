internal import RedlockSimulation

// Conformance rules for Redlock's main promise: the lock works while a minority of the nodes is down.

extension Rule {
    /// Client 1 asks for a free lock during the fault. Client 2 holds another lock, for which client 3 waits.
    static func minority(_ state: String, verb: String) -> Rule {
        Rule(
            name: "\(state)-minority",
            summary: "a lock must be granted and kept while a minority of the nodes is \(state)", fewestNodes: 3,
            script: { nodes in
                // Enough for a library that asks one node after the other, with a timeout of 5 s.
                let ttl = 4 + 8 * (nodes.count - nodes.quorum)
                return """
                    nodes \(nodes.count)
                    locks 3
                    duration \(ttl + 2)s
                    # This request waits as the later one does, so that the fault is the only difference.
                    at 0s client 1 acquires lock 2 wait 5s
                    at 0s client 2 acquires lock 3 ttl \(ttl)s
                    at 1s client 1 releases
                    at 1.5s \(verb) node \(nodes.minority)
                    at 2s client 1 acquires wait 5s
                    at 2s client 3 acquires lock 3 wait \(ttl)s
                    """
            },
            judge: { run in try missingGrant(in: run) ?? run.preventableOverlap ?? lostLease(in: run) })
    }

    private static func missingGrant(in run: Evidence) throws -> Mistake? {
        try run.grant(to: 1, lock: 2, by: 0.9)
        let request = try run.request(of: 1)
        guard request.grantedAt == nil else { return nil }
        let reason =
            request.refusedAt == nil
            ? "a request for a free lock got no answer in \(Format.measured(run.end - request.askedAt))"
            : "a request for a free lock was answered with `\(request.wasBusy ? "busy" : "failed")`"
        return Mistake(reason, at: request.askedAt)
    }

    private static func lostLease(in run: Evidence) throws -> Mistake? {
        let holder = try run.grant(to: 2, lock: 3, by: 0.9)
        guard run.hasFailedRenewal(holder), holder.heldUntil < run.end else { return nil }
        throw run.finding(
            forFailedRenewal: Mistake(
                "client 2 lost its lock although a majority was healthy", lock: 3, at: holder.heldUntil))
    }
}
