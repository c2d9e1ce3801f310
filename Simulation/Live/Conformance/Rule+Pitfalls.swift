internal import RedlockSimulation

// Conformance rules for requirements that the description of Redlock leaves implicit, and that published libraries have
// violated.

extension Rule {
    static let pitfalls = [uniqueOwner, errorReply, leaseEnd, afterRestart, afterCrash]

    private static let uniqueOwner = Rule(
        name: "unique-owner", summary: "two requests of one process must not share a random value",
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 2
            workers 6
            locks 3
            renew off
            duration 8s
            # The first lease looks valid.
            at 0s client 1 acquires
            at 1s delete node all
            at 1.5s client 1 acquires worker 2
            at 4s client 1 releases
            at 5s client 2 acquires
            # The first lease has expired.
            at 0s client 1 acquires lock 2 worker 3 ttl 2s
            at 2.5s client 1 acquires lock 2 worker 4 wait 1s
            at 4s client 1 releases worker 3
            at 5s client 2 acquires lock 2 worker 2
            # A reentrant lock takes the second request for the first.
            at 5s client 1 acquires lock 3 worker 5
            at 6s client 1 acquires lock 3 worker 6
            """
        },
        judge: { run in
            try run.grant(to: 1, by: 0.9)
            if let time = run.grantTimes(of: 3).dropFirst().first, try run.request(of: 1, lock: 3).heldUntil > time {
                return Mistake(
                    "two requests of client 1 held the lock at once", lock: 3, at: time, breaking: Mistake.oneHolder)
            }
            let release = 4 * Format.second
            if let lock = try [1, 2].first(where: { try run.grantAfterDeletion(ofLock: $0) != nil }) {
                return Mistake("a late release deleted the key of another request of client 1", lock: lock, at: release)
            }
            try run.requireVisibleKeys()
            guard [1, 2].contains(where: { lock in run.grantTimes(of: lock).count { $0 < release } == 2 }) else {
                throw Finding(
                    .notApplicable, "the library granted no second request of a process before the first was released")
            }
            // A pass needs evidence too: the key of the second request must be what kept client 2 out.
            _ = try run.isBlocked(run.request(of: 2))
            return nil
        })

    /// A read-only node refuses every write, while a node that is out of memory lets some scripts through.
    private static let errorReply = Rule(
        name: "error-reply", summary: "an error reply must not count as a vote",
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 2
            locks 3
            duration 8s
            at 0s client 1 acquires lock 3
            at 0s client 2 acquires lock 2 ttl 4s
            at 1s client 1 releases
            at 1.5s fail node \(nodes.majority) with READONLY
            at 2.5s client 1 acquires
            """
        },
        judge: { run in
            try run.grant(to: 1, lock: 3, by: 0.9)
            if let time = try run.request(of: 1).grantedAt {
                return Mistake("the lock was granted although a majority had replied with an error", at: time)
            }
            let limit = 7 * Format.second
            guard try run.grant(to: 2, lock: 2, by: 0.9).heldUntil > limit else { return nil }
            return Mistake("client 2 still relied on its lock after a whole TTL of error replies", lock: 2, at: limit)
        })

    /// An error of 1 % is 600 ms in the grant of client 1, and 120 ms in a renewal. Client 3 also has to subtract the
    /// time of its renewals.
    private static let leaseEnd = Rule(
        name: "lease-end", summary: "the validity of a grant or a renewal must end before the keys expire",
        script: { nodes in
            """
            nodes \(nodes.count)
            locks 3
            ttl 60s
            duration 12s
            at 0s client 1 acquires
            at 0s client 2 acquires lock 2 ttl 12s
            at 0s client 3 acquires lock 3 ttl 12s
            at 2s delay client 3 by 150ms
            """
        },
        judge: { run in
            try run.requireValidity(of: run.grant(to: 1, by: 1.9))
            try run.grant(to: 2, lock: 2, by: 1.9)
            try run.requireVisibleKeys()
            for request in run.requests {
                for (index, promise) in request.promises.enumerated() {
                    guard let excess = try run.excess(of: promise, in: request) else { continue }
                    return Mistake(
                        "after a \(index == 0 ? "grant" : "renewal"), the validity outlasted the keys by \(Format.measured(excess))",
                        lock: request.lock, at: promise.madeAt)
                }
            }
            guard run.requests.contains(where: { $0.promises.count > 1 }) else {
                throw Finding(.notApplicable, "the validity of the grants was right, but the library did not renew")
            }
            return nil
        })

    /// One request meets the outage. Three follow it, because a connection from before the restart may fail one of
    /// them. Lock 3 then shows whether the script for a release is loaded again.
    private static let afterRestart = Rule(
        name: "after-restart", summary: "a free lock must be granted one TTL after a restart",
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 1
            workers 6
            locks 3
            ttl 3s
            # For this library: one TTL, as for Redlock's delayed restart. The default also covers a TTL of 30 s.
            quarantine 3s
            renew off
            duration 16s
            # This request waits as the later ones do, so that the restart is the only difference.
            at 0s client 1 acquires lock 2 wait 1s
            at 1s client 1 releases
            at 1.5s kill node all for 1s
            at 2s client 1 acquires lock 2
            at 6s client 1 acquires worker 2 wait 1s
            at 8s client 1 acquires worker 3 wait 1s
            at 10s client 1 acquires worker 4 wait 2s
            at 12s client 1 acquires lock 3 worker 5 ttl 30s
            at 13s client 1 releases worker 5
            at 14s client 1 acquires lock 3 worker 6 wait 1s
            """
        },
        judge: { run in
            try run.grant(to: 1, lock: 2, by: 0.9)
            guard !run.grantTimes(of: 1).isEmpty else {
                return Mistake(
                    "none of three requests was granted in the 10 s after a restart", at: try run.request(of: 1).askedAt
                )
            }
            try run.grant(to: 1, lock: 3, by: 12.9)
            guard let waiter = run.requests.last, try run.isBlocked(waiter) else { return nil }
            return Mistake("after a restart, a release no longer freed the lock", lock: 3, at: 13 * Format.second)
        })

    private static let afterCrash = Rule(
        name: "after-crash", summary: "a lock must be free one TTL after its holder has died",
        script: { nodes in
            """
            nodes \(nodes.count)
            clients 2
            ttl 4s
            duration 12s
            at 0s client 1 acquires
            at 4.4s kill client 1
            at 9s client 2 acquires wait 1s
            """
        },
        judge: { run in
            try run.grant(to: 1, by: 0.9)
            let waiter = try run.request(of: 2)
            guard try run.isBlockedByOldKey(waiter) else {
                try run.requireRenewal(before: 4.4)
                return nil
            }
            return Mistake("the key that client 1 had renewed outlived its TTL", at: waiter.askedAt)
        })
}
