/// The algorithm's assumptions about the run in which it runs.
package enum Assumption: String, Hashable, Sendable, CaseIterable {
    case memory = "a node keeps a lock until its expiry"
    /// A server that hides its identity can keep its record through a restart, and a clock that jumps makes the record look older.
    case record = "a node's record shows when it lost its data"
    case clockSteps = "a node's wall clock does not jump forward"
    case clockRates = "clocks run at rates that differ by less than the drift allowed for"
    case promptWrites = "no pause between the holder's check and its write (or the resource checks a fencing token)"
    case numbers = "nodes keep their fencing counters, or no client's wall clock is behind those lost"
    case oneNodeList = "all clients use the same nodes"
    case reclaim = "a holder restores its lost keys within the quarantine"
    case bootClocks = "a client's boot clock goes on while its machine is stopped"

    /// Whether a breach of the assumption can cause a failure of this oracle.
    package func explanations(_ oracle: Oracle) -> Bool {
        switch oracle {
        case .overlap, .quorumMargin, .permits: self != .promptWrites && self != .numbers
        case .fencingOvertaken: self != .promptWrites
        case .staleWrite: self != .numbers
        case .fencingOrder, .outOfOrderWrite: self == .numbers || self == .oneNodeList
        // A holder that relied on a node that lost its data lacks its key too.
        case .clockWatch: self == .memory || self == .record
        case .limits, .quarantine, .fencingRange, .ownership, .repair, .ownerIDReuse, .resurrection, .answers,
            .durations,
            .orphanKey,
            .liveness, .livelock, .lostWakeUp, .polling, .order, .overtaking, .idle, .winner, .minimumHold, .once,
            .work,
            .allOrNone, .passing, .falseAlarm, .load, .progress, .retention, .recovery, .canary:
            false
        }
    }
}

/// An assumption that a fault broke.
package struct Breach: Hashable, Sendable {
    package let assumption: Assumption
    package let at: Int64
    /// The latest time at which the assumption broke again.
    package var latest: Int64
    /// What broke the assumption first and last, for example `node 2`.
    package let subject: String
    package var latestSubject: String

    package init(assumption: Assumption, at: Int64, latest: Int64, subject: String, latestSubject: String) {
        self.assumption = assumption
        self.at = at
        self.latest = latest
        self.subject = subject
        self.latestSubject = latestSubject
    }
}
