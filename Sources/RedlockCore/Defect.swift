/// A safeguard that the simulator takes away, to check that its check notices.
///
/// Nothing that ships sets one. Each raw value is the name of a mutant, which `redlock-sim mutants` runs.
package enum Defect: String, Sendable, CaseIterable {
    // Votes and validity
    case quorumHalf = "quorum-half"
    case majorityOfUnion = "majority-of-union"
    case extensionWithoutQuorum = "extension-without-quorum"
    case validityIgnoresElapsed = "validity-ignores-elapsed"
    case startAfterReplies = "start-after-replies"
    case startALittleLate = "start-a-little-late"
    case noDrift = "no-drift"
    case lapsedLeaseExtended = "lapsed-lease-extended"

    // Owner IDs and releases
    case oneToken = "one-token"
    case noReleaseOnFailure = "no-release-on-failure"
    case releaseWhereGranted = "release-where-granted"
    case repairedNotReleased = "repaired-not-released"

    // Waiting
    case noJitter = "no-jitter"
    case splitCountsAsHeld = "split-counts-as-held"
    case noFallback = "no-fallback"
    case fallbackPolls = "fallback-polls"
    case noCheckAfterSubscribing = "no-check-after-subscribing"
    case lastComeFirstServed = "last-come-first-served"
    case overdueWaitersStay = "overdue-waiters-stay"

    // Wait queues
    case orderOfLatestAttempt = "order-of-latest-attempt"
    case entryOutlivesRequest = "entry-outlives-request"

    // Repair, risk and deadlines
    case repairWinsExtension = "repair-wins-extension"
    case repairAfterLoss = "repair-after-loss"
    case repairWhileFailing = "repair-while-failing"
    case repairWithWholeTTL = "repair-with-whole-ttl"
    case withoutRepair = "without-repair"
    case staleDeadline = "stale-deadline"
    case retryInThePast = "retry-in-the-past"

    // Load
    case noInFlightLimit = "no-window"
    case noSpreading = "no-spreading"
    case acquiresFirst = "acquires-first"
    case extensionsFirst = "extensions-first"
    case extensionsNeverUrgent = "extensions-never-urgent"

    // Fencing tokens
    case maximumOfCounters = "fencing-max-of-counters"
    case numberEqualIsAcceptance = "number-equal-is-acceptance"
    case oneAcceptanceIsEnough = "one-acceptance-is-enough"
    case fencingFromClock = "fencing-from-clock"
    case anyNumberIsBelieved = "any-number-is-believed"

    // Minimum holds, and work that is done once
    case completionRecordWithoutQuorum = "marker-without-quorum"
    case completionRecordLivesForTTL = "marker-lives-for-ttl"
    case minimumHoldIgnored = "minimum-hold-ignored"
    case minimumHoldWithoutWork = "minimum-hold-without-work"
    case interruptedIsDone = "interrupted-is-done"
    case completionRecordSentOnce = "marker-sent-once"
    case nearestSlot = "nearest-slot"

    // Quarantine
    case quarantineOff = "quarantine-off"
    case quarantineTooShort = "quarantine-too-short"
    case quarantineOmitsConfirmation = "quarantine-omits-confirmation"
    case serversForgotten = "servers-forgotten"
    case promotionBelieved = "promotion-believed"
    case recordNotShared = "record-not-shared"
    case lostRecordIgnored = "lost-record-ignored"
    case recordedTTLIgnored = "recorded-ttl-ignored"
    case withoutConfirmation = "without-confirmation"

    // Reclaim
    case renewalsQuarantined = "renewals-quarantined"
    case withoutReclaim = "without-reclaim"
    case reclaimAnywhere = "reclaim-anywhere"
    case reclaimWithoutLoss = "reclaim-without-loss"

    // Nodes' clocks
    case clockWatchOff = "guard-off"
    case lostKeyIgnored = "lost-key-ignored"
    case jumpSparesVotes = "jump-spares-votes"
    case missingStillGuards = "missing-still-guards"
}
