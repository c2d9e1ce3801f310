import RedlockCore

/// Reports as violations the failures that the simulator detected during the run and wrote to the history.
struct ReportedFailures: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.failure(let oracle, let message)): findings.violate(oracle, message: message)
        case .end: findings.countCheck(.progress)
        default: break
        }
    }
}
