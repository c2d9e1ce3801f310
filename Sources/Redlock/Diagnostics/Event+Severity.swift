extension Redlock.Event {
    /// The importance of an event to an operator. The cases are named after the log levels of swift-log, and are in
    /// ascending order.
    public enum Severity: Comparable, Hashable, Sendable {
        /// A step of ordinary locking or waiting. There can be many per second.
        case debug
        /// A job run started or ended normally, or a problem was resolved.
        case info
        /// Something is wrong with a node, a lease or a schedule, but locking continues.
        case warning
        /// Work has failed or was stopped, or a request has failed for a reason other than contention.
        case error
    }

    /// The level at which to log the event. While the nodes are healthy, acquiring a lock or waiting to become the
    /// leader causes only ``Severity/debug`` events.
    public var severity: Severity {
        switch kind {
        case .queued, .attempt, .vote, .fencingTokenRaised, .retry, .acquired, .renewed, .repaired, .released: .debug
        case .refused: [.heldByAnother, .cancelled, .shutDown].contains(code) ? .debug : .error
        case .runSucceeded: code == nil ? .info : .error
        case .runStarted, .runDelayed, .runInterrupted, .nodeConnected, .nodeResponsive: .info
        case .lost, .runFailed, .noProgress: .error
        default: .warning
        }
    }
}
