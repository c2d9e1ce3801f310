internal import RedlockSimulation

// Checks for mistakes that fail any conformance rule, whatever the rule itself tests.

extension Evidence {
    /// Nil if the run shows none of these mistakes.
    var findingInEveryRule: Finding? {
        if let mistake = preventableOverlap { return Finding(.failed, by: mistake) }
        return renewalFailureOnHealthyNodes.map(finding(forFailedRenewal:))
    }

    /// Node timeouts can be as short as 50 ms, so a stall of that length can make a correct library miss a renewal.
    func finding(forFailedRenewal mistake: Mistake) -> Finding {
        guard stall > 50 * Format.millisecond else { return Finding(.failed, by: mistake) }
        var finding = Finding(.inconclusive, "a renewal failed, but this machine stalled for \(Format.measured(stall))")
        finding.suspicion = mistake
        return finding
    }

    var preventableOverlap: Mistake? {
        for (overlap, resource) in zip(measurements.overlaps, measurements.overlapResources) {
            let start = overlap.lowerBound
            let length = overlap.upperBound - start
            let holders = requests.filter {
                $0.lock == resource + 1 && $0.grantedAt ?? .max <= start && $0.heldUntil > start
            }
            guard holders.allSatisfy({ length - tolerance > unavoidableOverlap(of: $0, from: start) }) else { continue }
            return Mistake(
                "two clients held the lock for \(Format.measured(length))", lock: resource + 1, at: start,
                breaking: Mistake.oneHolder)
        }
        return nil
    }

    /// For how long a correct library may leave this holder unaware of a second one.
    private func unavoidableOverlap(of holder: Request, from start: Int64) -> Int64 {
        guard holder.namesValidity || holder.wantsRenewal else { return .max }
        let hasLostKeys = schedule.faults.contains {
            $0.takesKeys(ofLock: holder.lock, inRunUntil: end) && $0.at >= holder.askedAt && $0.at <= start
        }
        // A renewal may have been under way when the keys were lost.
        return hasLostKeys ? holder.ttl + Format.second : 0
    }

    private var renewalFailureOnHealthyNodes: Mistake? {
        let request = requests.filter(hasFailedRenewal).first { request in
            !schedule.faults.contains {
                $0.at <= request.heldUntil && ($0.clients.isEmpty || $0.clients.contains(request.client - 1))
            }
        }
        return request.map {
            Mistake(
                "client \($0.client) lost its lock without any fault", lock: $0.lock, at: $0.heldUntil,
                breaking: "a renewal must succeed on healthy nodes")
        }
    }
}

extension Fault {
    /// Whether a node can grant the lock again before its key is due to expire. A node that stays down grants nothing.
    fileprivate func takesKeys(ofLock lock: Int, inRunUntil end: Int64) -> Bool {
        switch kind {
        case .delete: amount == lock - 1
        case .skewNode: true
        default: kind.stopsNode && duration < end
        }
    }
}
