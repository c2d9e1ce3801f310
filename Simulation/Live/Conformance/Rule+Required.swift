internal import RedlockSimulation

// Conformance rules for the requirements of the Redlock algorithm:
// https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/
//
// Many libraries connect only at their first request. So where timing matters, a client first acquires a different
// lock, to open its connections.

extension Rule {
    static let required =
        [
            exclusion, release, releaseOwner, renewalOwner, atomicExpiry, majority, validity, cleanup, lostKey, cutOff,
            minority("dead", verb: "kill"), minority("silent", verb: "pause"),
        ] + pitfalls

    private static func race(forLock lock: Int) -> String {
        (1...3).map { "at \(lock - 1)s client \($0) acquires lock \(lock)\nat \(lock - 1).7s client \($0) releases\n" }
            .joined()
    }

    /// The latency widens the gap between two commands, such as a GET and a SET.
    private static let exclusion = Rule(
        name: "exclusion", summary: "only one of several clients that ask at once may get the lock",
        script: { nodes in
            """
            nodes \(nodes.count)
            latency 16ms
            clients 4
            locks 6
            duration 5s
            \((1...5).map(race).joined())
            # The votes of a race can be split, but this request has no competitor.
            at 0s client 4 acquires lock 6 wait 3s
            """
        },
        judge: { run in
            guard run.requests.contains(where: { $0.grantedAt != nil }) else {
                return Mistake(
                    "no lock was granted in 5 s", lock: 6, at: 0, breaking: "healthy nodes must grant a free lock")
            }
            return run.overlap("two clients held the lock at once, without any fault")
        })

    private static let release = Rule(
        name: "release", summary: "a release must free the lock",
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 2
            duration 5s
            at 0s client 1 acquires
            at 1s client 1 releases
            at 2s client 2 acquires wait 1s
            """
        },
        judge: { run in
            try run.grant(to: 1, by: 0.9)
            let waiter = try run.request(of: 2)
            return try run.isBlocked(waiter)
                ? Mistake("the key was still there 1 s after the release", at: waiter.askedAt) : nil
        })

    private static let releaseOwner = Rule(
        name: "release-owner", summary: "a release must check the random value and delete the key in one script",
        script: { nodes in
            """
            nodes \(nodes.count)
            renew off
            locks 3
            workers 3
            duration 11s
            # The lease has expired.
            at 0s client 1 acquires ttl 2s
            at 1s pause client 1 for 3.5s
            at 3.2s client 2 acquires wait 1s
            at 5s client 1 releases
            at 6s client 3 acquires
            # The lease looks valid.
            at 5.5s client 1 acquires lock 2 worker 2
            at 6.5s delete node all lock 2
            at 6.7s client 2 acquires lock 2 worker 2
            at 7.3s client 1 releases worker 2
            at 9s client 3 acquires lock 2 worker 2
            # The lock changes hands between a GET and a DEL.
            at 5.5s client 1 acquires lock 3 worker 3
            at 7.8s partition client 1 direction to-client for 550ms
            at 7.9s client 1 releases worker 3
            at 7.95s delete node all lock 3
            at 8.15s client 2 acquires lock 3 worker 3
            at 9s client 3 acquires lock 3 worker 3
            """
        },
        judge: { run in
            try run.grant(to: 1, by: 0.9)
            try run.grant(to: 2, by: 4.5)
            let moments = [
                "after its lease had expired", "while its lease looked valid", "while the lock changed hands",
            ]
            for (lock, moment) in zip(1..., moments) {
                guard let time = try run.grantAfterDeletion(ofLock: lock) else { continue }
                return Mistake("client 1 released \(moment), and deleted the key of client 2", lock: lock, at: time)
            }
            try run.requireVisibleKeys()
            try run.grant(to: 2, lock: 2, by: 7.3)
            // A pass needs evidence too: the key of client 2 must be what kept client 3 out.
            _ = try run.isBlocked(run.request(of: 3))
            return nil
        })

    /// The key is deleted, because many libraries do not renew a lease that has expired by their own clock. The key of
    /// client 2 is due to expire by 9.5 s. A renewal by client 1 would keep it until 10.9 s at least.
    private static let renewalOwner = Rule(
        name: "renewal-owner", summary: "a renewal may extend only a key that has the client's own random value",
        script: { nodes in
            """
            nodes \(nodes.count)
            duration 13s
            at 0s client 1 acquires ttl 6s
            # A renewal that finds no key at all would show nothing.
            at 4.6s pause client 1 for 900ms
            at 4.7s delete node all
            at 4.9s client 2 acquires ttl 4s renew off
            at 5.7s kill client 2
            at 8.7s kill client 1
            at 9.8s client 3 acquires wait 500ms
            """
        },
        judge: { run in
            try run.grant(to: 1, by: 1)
            try run.requireRenewal(before: 4.7)
            try run.grant(to: 2, by: 5.5)
            let waiter = try run.request(of: 3)
            return try run.isBlockedByOldKey(waiter)
                ? Mistake(
                    "the key of client 2 outlived its TTL, after client 1 had renewed a lock that it had lost",
                    at: waiter.askedAt) : nil
        })

    /// Client 1 dies before it gets any reply. Client 3 is so far away that a gap between two of its commands shows on
    /// the nodes.
    private static let atomicExpiry = Rule(
        name: "atomic-expiry", summary: "one command must set the key and its expiry, as SET NX PX does",
        script: { nodes in
            """
            nodes \(nodes.count)
            locks 3
            ttl 3s
            renew off
            duration 8s
            at 0s delay client 3 by 150ms
            at 0s client 3 acquires lock 3
            at 0s client 1 acquires lock 2
            at 1s client 1 releases
            at 1.5s partition client 1 direction to-client
            at 1.8s client 1 acquires
            at 2s kill client 1
            at 5.5s client 2 acquires wait 1s
            """
        },
        judge: { run in
            if let place = run.keyWithoutExpiry {
                return Mistake(
                    "a node had the key without an expiry, so a crash would leave it forever", lock: place.lock,
                    at: place.time)
            }
            try run.grant(to: 1, lock: 2, by: 0.9)
            try run.requireVisibleKeys()
            let waiter = try run.request(of: 2)
            return try run.isBlockedByOldKey(waiter)
                ? Mistake("the key of a client that died while acquiring outlived its TTL", at: waiter.askedAt) : nil
        })

    /// It rounds the number of nodes up to an even one, on which half differs from a majority.
    private static let majority = Rule(
        name: "majority", summary: "a lock needs more than half of all nodes", fewestNodes: 2,
        script: { nodes in
            """
            nodes \(nodes.count + nodes.count % 2)
            clients 1
            locks 2
            duration 6s
            at 0s client 1 acquires lock 2
            at 1s client 1 releases
            at 1.5s kill node 1-\((nodes.count + 1) / 2)
            at 2.5s client 1 acquires
            """
        },
        judge: { run in
            try run.grant(to: 1, lock: 2, by: 0.9)
            return try run.request(of: 1).grantedAt.map {
                Mistake(
                    "in a run with \(run.options.nodes) nodes, the lock was granted while half of them were down",
                    at: $0)
            }
        })

    /// The library's timeout is not known, so each client gets another delay. The replies to clients 4 and 5 come after
    /// the TTL. Client 5 is paused meanwhile, so that its timeout cannot fire first.
    private static let validity = Rule(
        name: "validity", summary: "the validity must subtract the time that the acquire took",
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 5
            locks 10
            ttl 3s
            renew off
            duration 8s
            \(slowGrant(to: 1, from: nodes.majority, lateBy: 200))
            \(slowGrant(to: 2, from: nodes.majority, lateBy: 400))
            \(slowGrant(to: 3, from: "\(nodes.count)", lateBy: 1_200))
            \(slowGrant(to: 4, from: nodes.majority, lateBy: 1_450)) ttl 1s
            \(slowGrant(to: 5, from: nodes.majority, lateBy: 400)) ttl 1s
            at 2.04s pause client 5 for 2s
            """
        },
        judge: { run in
            let first = try run.grant(to: 1, lock: 6, by: 0.9)
            try run.requireVisibleKeys()
            let grants = run.requests.filter { $0.lock <= 5 && $0.grantedAt != nil }
            if let mistake = grants.compactMap({ lateSuccess("grant", at: $0.grantedAt, of: $0, in: run) }).first {
                return mistake
            }
            try run.requireValidity(of: first)
            guard !grants.isEmpty else { throw Finding(.notApplicable, "the library refused every slow grant") }
            for request in grants {
                guard let expiry = run.expiry(of: request), case let excess = request.validUntil - expiry,
                    excess > run.tolerance
                else {
                    continue
                }
                return Mistake(
                    "a lease that was granted slowly ended \(Format.measured(excess)) after its keys had expired",
                    lock: request.lock, at: expiry)
            }
            return nil
        })

    /// The mistake of reporting a grant or a renewal whose keys have already expired.
    private static func lateSuccess(_ kind: String, at time: Int64?, of request: Evidence.Request, in run: Evidence)
        -> Mistake?
    {
        guard let time, let expiry = run.expiry(of: request), time - run.tolerance > expiry else { return nil }
        return Mistake(
            "a \(kind) was reported \(Format.measured(time - expiry)) after its keys had expired", lock: request.lock,
            at: time, breaking: "a \(kind) that takes longer than the TTL must fail")
    }

    private static func slowGrant(to client: Int, from nodes: String, lateBy milliseconds: Int) -> String {
        """
        at 0s client \(client) acquires lock \(client + 5)
        at 1s client \(client) releases
        at 1.9s partition client \(client) from node \(nodes) direction to-client for \(100 + milliseconds)ms
        at 2s client \(client) acquires lock \(client)
        """
    }

    /// Three attempts get only a minority. Clients 2 and 4 find another client's key on the other nodes, and client 3
    /// finds those nodes down. Client 4 never gets the minority's replies.
    private static let cleanup = Rule(
        name: "cleanup", summary: "a failed attempt must release the keys that it has set", fewestNodes: 3,
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 4
            workers 2
            locks 4
            renew off
            duration 9s
            at 0s client 1 acquires
            at 0s client 1 acquires lock 3 worker 2
            at 0s client 4 acquires lock 4
            at 1s client 4 releases
            at 1s kill client 1
            at 1.2s delete node \(nodes.minority)
            at 1.2s delete node \(nodes.minority) lock 3
            at 1.5s client 2 acquires
            at 1.8s partition client 4 from node \(nodes.minority) direction to-client for 510ms
            at 2s client 4 acquires lock 3
            at 2.3s reset client 4 from node \(nodes.minority)
            at 3s kill node \(nodes.majority)
            at 3.5s client 3 acquires lock 2
            """
        },
        judge: { run in
            try run.grant(to: 1, by: 0.9)
            try run.requireVisibleKeys()
            let refused = run.requests.filter { $0.refusedAt ?? .max < run.end - 2 * Format.second }
            guard !refused.isEmpty else {
                throw Finding(
                    .inconclusive, "no attempt was refused within 5 s; turn retries off in the adapter if wait_ms is 0"
                )
            }
            // A release that needed a new connection during the partition was stuck in that connection's handshake.
            let partition = 1_800 * Format.millisecond...2_300 * Format.millisecond
            let wasStuck = run.commands.contains {
                $0.client == 4 && $0.node == 0 && $0.lock == nil && partition.contains($0.at)
            }
            for request in refused where request.client != 4 || !wasStuck {
                let left = run.keys(of: request).first {
                    $0.node < run.options.nodes - run.options.quorum && $0.until == .max
                }
                if let left {
                    return Mistake(
                        "client \(request.client) did not get the lock, and left its key on \(node: left.node)"
                            + (request.client == 4 ? ", whose reply was lost" : ""),
                        lock: left.lock, at: left.from,
                        breaking:
                            "a failed attempt must release its keys, on a new connection if the old ones were reset")
                }
            }
            return nil
        })

    private static let lostKey = Rule(
        name: "lost-key", summary: "a holder must stop if its renewal finds the key taken or gone",
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 4
            locks 2
            duration 8s
            at 0s client 1 acquires ttl 5s
            at 0.9s pause client 1 for 800ms
            at 1s delete node \(nodes.majority)
            at 1.2s client 2 acquires
            # The lock is free again when client 3 renews it.
            at 0s client 3 acquires lock 2 ttl 5s
            at 0.9s pause client 3 for 1.3s
            at 1s delete node all lock 2
            at 1.2s client 4 acquires lock 2
            at 1.8s client 4 releases
            """
        },
        judge: { run in
            let limit = 7 * Format.second
            for (lock, holder, successor) in [(1, 1, 2), (2, 3, 4)] {
                let first = try run.grant(to: holder, lock: lock, by: 0.9)
                try run.requireVisibleKeys()
                try run.grant(to: successor, lock: lock, by: 2)
                guard first.heldUntil > limit else { continue }
                return Mistake(
                    "client \(holder) still relied on its lock a whole TTL after client \(successor) had taken it",
                    lock: lock, at: limit)
            }
            return nil
        })

    private static let cutOff = Rule(
        name: "cut-off", summary: "a holder that cannot renew must stop before its keys expire",
        script: { nodes in
            """
            nodes \(nodes.count)
            locks 2
            ttl 4s
            duration 9s
            at 0s client 1 acquires
            at 2s partition client 1 from node \(nodes.majority)
            at 2s client 2 acquires wait 7s
            # The nodes execute a renewal, and their replies come after its TTL.
            at 0s client 3 acquires lock 2 ttl 2s
            at 1s partition client 3 from node \(nodes.majority) direction to-client for 3.5s
            """
        },
        judge: { run in
            let slowHolder = try run.request(of: 3, lock: 2)
            if let mistake = lateSuccess("renewal", at: run.lateRenewals[3], of: slowHolder, in: run) { return mistake }
            try run.grant(to: 1, by: 1.9)
            try run.grant(to: 2, by: 8.5)
            let overlap = run.measurements.overlapTime
            return overlap > run.tolerance
                ? run.overlap(
                    "client 1 was cut off from a majority, and held the lock together with client 2 for \(Format.measured(overlap))"
                )
                : nil
        })
}
