/// Adds attempts, leases and writes to the trace, from which timelines are drawn.
struct LeaseTracer: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.attempt(let client, _, _, _)):
            let number = Int32(run.attempts.count - 1)
            findings.addToTrace(
                TraceRecord(
                    .attempt, at: run.now, client: client, resource: run[attempt: number].resource, attempt: number))
        case .lease(.opened(let id, _)), .lease(.validityChanged(let id)):
            findings.addToTrace(.hold, of: run.leases[id])
        case .lease(.closed(let id)):
            findings.addToTrace(.holdEnd, of: run.leases[id], text: run.leases[id].ending?.words ?? "")
        case .after(.writeArrived(let id, _, isAccepted: true)):
            findings.addToTrace(.write, of: run.leases[id], text: "the resource accepted a write")
        default: break
        }
    }
}

extension ObservedLease.Ending {
    fileprivate var words: String {
        switch self {
        case .released, .lost, .expired: "\(self)"
        case .unconfirmed: "shortened after a clock jump"
        case .processEnded(let reason): reason
        }
    }
}
