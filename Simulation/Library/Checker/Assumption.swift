/// The algorithm's assumptions about its environment.
package enum Assumption: String, Hashable, Sendable, CaseIterable {
    /// A node keeps a key until it expires.
    case memory = "keys-kept"
    /// A node's record shows when it lost its data. A server that hides its identity can keep its record through a restart, and a
    /// clock that jumps makes the record look older.
    case record = "data-loss-visible"
    case clockSteps = "no-clock-jump"
    case clockRates = "bounded-drift"
    case promptWrites = "no-pause-before-write"
    /// Nodes keep their fencing counters, or no client's wall clock is behind the lost ones.
    case fencingCounters = "fencing-counters-kept"
    case oneNodeList = "same-nodes"
    case reclaim = "reclaim-in-time"
    /// A client's boot clock goes on while its machine is stopped.
    case bootClocks = "client-clock-runs"

    /// What has happened if the assumption is broken, and what prevents it.
    package var breachDescription: String {
        switch self {
        case .memory:
            "A node lost a key before it expired, in a restart or a failover without the quarantine, or by an eviction."
        case .record:
            "A node lost its data, and clients could not tell when: its clock jumped, or it hides its identity."
        case .clockSteps:
            "A node's clock jumped forward, so keys expired early. Only a fencing token makes this harmless."
        case .clockRates: "Clock rates differed by more than the drift factor allows."
        case .promptWrites: "The holder was paused between its check and its write. Only a fencing token prevents this."
        case .fencingCounters: "Nodes lost their fencing counters, and a client's wall clock was behind the last token."
        case .oneNodeList: "Clients used different servers for the same lock."
        case .reclaim:
            "Nodes lost the holder's key, and the holder did not restore it within the quarantine. A quarantine of the "
                + "TTL plus 1 % and 5 s prevents this."
        case .bootClocks: "The holder's clock stood still while its virtual machine was stopped."
        }
    }

    /// Whether a breach of the assumption can cause a failure of this oracle.
    package func canExplain(_ oracle: Oracle) -> Bool {
        switch oracle {
        case .overlap, .quorumMargin, .permits: self != .promptWrites && self != .fencingCounters
        case .fencingOvertaken: self != .promptWrites
        case .staleWrite: self != .fencingCounters
        case .fencingOrder, .outOfOrderWrite: self == .fencingCounters || self == .oneNodeList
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
    /// The latest time at which it broke.
    package var latest: Int64
}
