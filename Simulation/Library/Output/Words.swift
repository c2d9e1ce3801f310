import RedlockCore

// Reasons in words, for traces and pages. The library has its own words for its users.

extension Refusal.Reason {
    var words: String {
        switch self {
        case .heldByAnother: "others hold it"
        case .unavailable: "too few nodes could be reached or could vote"
        case .expired: "the answers took longer than the validity"
        case .denied: "too many nodes refuse the user"
        case .cancelled: "it was cancelled"
        case .otherPermits(let count): "there are \(count) permits"
        case .shutDown: "the client was shut down"
        }
    }
}

extension ExtensionRefusal.Reason {
    var words: String {
        switch self {
        case .notExtended: "no quorum of nodes extended the lease"
        case .expired: "the validity of the lease was over"
        case .lost: "the lease was lost"
        case .released: "the lease was released"
        }
    }
}

extension Risk {
    var words: String {
        switch self {
        case .noSpareNode: "no spare node is left"
        case .notExtended: "the lease could not be extended so far"
        case .clockGained: "its wall clock gained, and the lease is checked again"
        }
    }
}

extension Loss.Reason {
    var words: String {
        switch self {
        case .notExtended: "the end of validity is near, and the lease was not extended"
        case .expired: "the validity is over"
        case .taken: "a quorum of nodes does not have its key any more"
        case .clockJumped: "the clock of a node that it needs was set forward"
        case .notReclaimed: "its key could not be restored within the quarantine"
        case .keyGone: "a node that it needs lost its key early"
        case .clockGained: "its wall clock gained, and no quorum confirmed the lease"
        case .maximumHold: "it was held for as long as it may be"
        case .shutDown: "the client was shut down"
        }
    }
}

extension Quarantine.Reason {
    var words: String {
        switch self {
        case .dataLoss: "it may have lost its data"
        case .recovering: "it is recovering, and not all nodes granted"
        case .clockJumped(let gain): "its clock gained \(Format.length(gain.count))"
        case .keyGone(let early): "a key was gone \(Format.length(early.count)) early"
        }
    }
}
