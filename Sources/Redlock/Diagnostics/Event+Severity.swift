extension Redlock.Event {
    /// The importance of an event to an operator. The cases are named after the log levels of swift-log, and are in
    /// ascending order.
    public enum Severity: Comparable, Hashable, Sendable {
        /// Ordinary locking, or a failure of a kind that was already reported. There can be many per second.
        case debug
        /// A run or a leader started or ended, or a problem was resolved.
        case info
        /// Something is wrong with a node, a lease or a schedule, but locking continues.
        case warning
        /// Work has failed or was stopped, or a request has failed for a reason other than contention.
        case error

        /// The name of the case, which is also the raw value of swift-log's `Logger.Level`.
        public var name: String {
            switch self {
            case .debug: "debug"
            case .info: "info"
            case .warning: "warning"
            case .error: "error"
            }
        }
    }

    /// The level at which to log the event. While the nodes are healthy, acquiring a lock or waiting to become the
    /// leader causes only ``Severity/debug`` events.
    ///
    /// During an outage, a refused request, a failed renewal or a failed release is a warning or an error only once in
    /// five minutes for each cause. The others are `debug`, and ``Kind/recovered`` counts them.
    public internal(set) var severity: Severity {
        get { assignedSeverity ?? severityOfKind }
        set { assignedSeverity = newValue }
    }

    private var severityOfKind: Severity {
        switch kind {
        case .queued, .attempt, .vote, .fencingTokenRaised, .retry, .acquired, .renewed, .repaired, .released: .debug
        case .refused: [.heldByAnother, .cancelled, .shutDown].contains(code) ? .debug : .error
        case .runSucceeded: code == nil ? .info : .error
        case .runStarted, .runDelayed, .runInterrupted, .startedLeading, .stoppedLeading: .info
        case .nodeConnected, .nodeResponsive, .nodeAvailable, .recovered: .info
        case .lost, .runFailed, .noProgress: .error
        default: .warning
        }
    }
}
