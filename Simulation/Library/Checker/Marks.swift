/// A situation that a sweep (a series of random runs) should reach at least once. The sweep reports the situations that
/// it never reached.
package enum Mark: Int, Hashable, Sendable, CaseIterable {
    case quorumExactly
    case allNodesGranted
    case lateGrant
    case answersTogether
    case refusedThenGranted
    case expiredWhileAcquiring
    case unavailable
    case cancelled
    case lateSetAfterRelease
    case setOnOldConnection
    case extended
    case extensionFailed
    case lossTold
    case lossByExpiry
    case lossByTaken
    case repaired
    case unknownScript
    case errorReply
    case connectionReset
    case keyExpired
    case keyOutlivedByLease
    case shutdown
    case clientCrashedHolding
    case clientPausedHolding
    case nodeRestartedWithKeys
    case writeRefusedByCheck
    case fencingTokenRaised
    case counterExpired
    case writeFenced
    case releaseReceived
    case handedOver
    case subscriptionLost
    case quarantined
    case outOfMemory
    case evicted
    case validityReduced
    case lossByMaximumHold
    case attemptsSpent
    case askedAgain
    case adopted
    case adoptedAgain

    package var words: String {
        switch self {
        case .quorumExactly: "quorum reached exactly"
        case .allNodesGranted: "all nodes granted at the decision"
        case .lateGrant: "a grant after the decision"
        case .answersTogether: "answers of a node read together"
        case .refusedThenGranted: "granted after a refused attempt"
        case .expiredWhileAcquiring: "lease expired while acquiring"
        case .unavailable: "no quorum could be reached"
        case .cancelled: "cancelled while acquiring"
        case .lateSetAfterRelease: "a SET executed after its attempt was over"
        case .setOnOldConnection: "a SET executed from a connection that the client had given up"
        case .extended: "a lease extended"
        case .extensionFailed: "an extension failed"
        case .lossTold: "a loss reported before the lease expired"
        case .lossByExpiry: "a loss reported after the lease expired"
        case .lossByTaken: "a loss because a quorum had lost the key"
        case .repaired: "a node repaired"
        case .unknownScript: "a script unknown to a node"
        case .errorReply: "an error reply"
        case .connectionReset: "a connection reset"
        case .keyExpired: "a lease that expired while it was held"
        case .keyOutlivedByLease: "a margin of one node"
        case .shutdown: "a client shut down"
        case .clientCrashedHolding: "a client crashed while holding"
        case .clientPausedHolding: "a client paused while holding"
        case .nodeRestartedWithKeys: "a node restarted with its keys"
        case .releaseReceived: "a release received on a channel"
        case .handedOver: "a lock handed over inside a process"
        case .subscriptionLost: "a subscription connection reset"
        case .quarantined: "a node quarantined from voting"
        case .outOfMemory: "a node out of memory"
        case .evicted: "a key evicted"
        case .validityReduced: "a lease shortened: the client's wall clock gained on its boot clock"
        case .lossByMaximumHold: "a lease that reached its maximum hold time"
        case .attemptsSpent: "a refusal at the attempt limit"
        case .askedAgain: "a lease that ended before its body began, and was requested again"
        case .adopted: "a ticket adopted"
        case .adoptedAgain: "a ticket adopted after an earlier adopter's lease had ended"
        case .writeRefusedByCheck: "a holder that found its lease invalid before a write"
        case .fencingTokenRaised: "a fencing counter raised"
        case .counterExpired: "a fencing counter expired"
        case .writeFenced: "a late write refused for its fencing token"
        }
    }
}

/// The set of ``Mark``s that a run or a sweep has reached.
package struct Marks: Hashable, Sendable {
    private var bits: UInt64 = 0

    package init() {}

    package mutating func insert(_ mark: Mark) { bits |= 1 << UInt64(mark.rawValue) }
    mutating func formUnion(_ other: Marks) { bits |= other.bits }
    package func contains(_ mark: Mark) -> Bool { bits & (1 << UInt64(mark.rawValue)) != 0 }

    /// Returns the situations that a sweep with this fault profile should have reached, but did not.
    package func missing(in profile: Profile) -> [Mark] {
        Mark.allCases.filter { mark in
            switch mark {
            // The `restarts` profile has few kinds of faults, so no mark is required of it.
            case _ where contains(mark) || profile == .restarts: false
            // Do not expect this mark in the `tolerated` profile. Its nodes keep their keys, so a quorum cannot lose a
            // valid key.
            case .lossByTaken: profile != .tolerated
            // A counter expires only after a minute, so only runs whose clocks leap ahead are sure to get there.
            case .counterExpired: profile == .fencing
            case .adopted, .adoptedAgain: profile == .tickets
            default: true
            }
        }
    }
}
