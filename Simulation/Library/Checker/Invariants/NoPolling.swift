import RedlockCore

/// Checks that, in a run without faults, waiters do not poll a lock that is held.
///
/// Each waiter may make a few attempts: the first attempt, one to learn for how long the lock is held, one when its
/// subscription is ready, one if it woke up too late, one whenever the keys could have expired, and one after each
/// fallback delay.
struct NoPolling: Monitor {
    /// For each open lease, the number of requests that had been made in the run when the lease was granted.
    private var earlierRequests: [Int: Int] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard case .lease(let change) = event, run.faults.isEmpty, run.options.rollout == nil, !run.options.scripted,
            run.options.lyingQueues == 0
        else { return }
        switch change {
        case .opened(let id, _) where run.options.use(of: run.leases[id].resource) == .plain:
            earlierRequests[id] = run.requestCount
        case .closed(let id):
            guard let earlier = earlierRequests.removeValue(forKey: id) else { return }
            let options = run.options
            let lease = run.leases[id]
            let length = run.now - lease.grantedAt
            let requests = Int64(run.callers.count { $0.ticket > 0 } + run.requestCount - earlier)
            let expiries = length * 3 / max(options.shortestTTL / 2, 1) + 1
            let fallbacks = length / min(options.shortestFallback, options.retryDelay * 32) + 1
            let attempts = run.attempts.reversed().prefix { $0.start > lease.grantedAt }.count {
                $0.resource == lease.resource
            }
            findings.expect(
                attempts <= 5 * requests + Int64(options.clients) * (expiries + fallbacks), .polling,
                else:
                    "while \(lease.holder) held \(lease.lock) for \(Format.length(length)), others tried \(attempts) times"
            )
        default: break
        }
    }
}
