import RedlockCore

// Descriptions of the engine's reasons, for the simulator's traces and web pages. The library has separate messages for
// its users.

extension Refusal.Reason {
    var words: String {
        switch self {
        case .heldByAnother: "another client holds the lock"
        case .unavailable: "no quorum is available"
        case .expired: "the lease expired before a quorum had answered"
        case .denied: "access is denied"
        case .cancelled: "it was cancelled"
        case .shutDown: "the client was shut down"
        }
    }
}

extension ExtensionRefusal.Reason {
    var words: String {
        switch self {
        case .notExtended: "no quorum is available"
        case .expired: "the lease had expired"
        case .lost: "the lease was lost"
        case .released: "the lease was released"
        }
    }
}

extension Loss.Reason {
    var words: String {
        switch self {
        case .notExtended: "the lease was not renewed in time"
        case .expired: "the lease expired"
        case .taken: "too many nodes no longer have its key"
        case .notReclaimed: "its key could not be restored within the quarantine"
        case .keyGone: "a node lost its key before it expired"
        case .clockGained: "its wall clock jumped, and no quorum confirmed the lease"
        case .maximumHold: "the maximum hold time was exceeded"
        case .shutDown: "the client was shut down"
        }
    }
}

extension Quarantine.Reason {
    var words: String {
        switch self {
        case .dataLoss: "restart, failover or flush"
        case .eviction: "eviction"
        case .clockJumped: "its clock jumped forward"
        }
    }
}
