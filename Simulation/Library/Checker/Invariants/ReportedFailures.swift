import RedlockCore

/// The failures that the run itself has found, and put into its history.
struct ReportedFailures: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.failure(let oracle, let message)): findings.violate(oracle, message: message)
        case .end: findings.countCheck(.progress)
        default: break
        }
    }
}
