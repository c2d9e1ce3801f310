import RedlockCore

/// Without faults, waiters do not poll a held lock.
///
/// Each may ask a few times: at first, to learn for how long the lock is held, when its subscription is complete, when it woke too late,
/// when the keys could have expired, and at each fallback.
struct NoPolling: Monitor {
    /// For each open lease, the number of requests in the run before its grant.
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
