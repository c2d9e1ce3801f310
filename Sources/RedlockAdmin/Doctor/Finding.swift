package import RedlockCore

/// A fact about the nodes that an operator should know: what was seen, the risk, and what to change.
package struct Finding: Hashable, Sendable {
    package enum Severity: String, Hashable, Sendable, CaseIterable {
        /// The lock does not work as it should: a vote is missing, or may be wrong.
        case problem
        /// A problem may follow.
        case warning
        /// The node hides something that the lock depends on.
        case unknown
        /// Good to know, but no reason to act.
        case note
    }

    /// The code of a finding, for programs.
    package enum Code: String, Hashable, Sendable, CaseIterable {
        // The node cannot be asked.
        case nameUnknown, refused, unreachable, timedOut, hung, turnedAway, signIn, database, connectionLost, notRedis
        // TLS: why no secure connection comes about.
        case tlsName, tlsAuthority, tlsExpired, tlsClient, tlsPlain, tlsNeeded, tlsFailed
        // What a TLS connection shows: a certificate that expires soon, and a port without TLS.
        case tlsExpires, plainPort
        // Its URL.
        case ignoredOptions
        // What a node is.
        case replica, topology, noPrimary, noReplica, failoverTime, slowFailover, partlyDown, proxy, sentinel,
            hasReplicas, hiddenReplicas, severalPrimaries,
            oldVersion, loading,
            scriptRuns, notServing, unidentified
        // The durability of its data.
        case inQuarantine, recovering, shortQuarantine, notDurable, forgetsRuns
        // Its memory.
        case evicts, evictionUnknown, wouldEvict, evicted, memoryNearlyFull, refusesWrites
        // Its speed and its clock.
        case slow, slowForTimeout, busy, clockOff, clockUnclear
        // The permissions of the lock's user.
        case permissionsMissing, permissionsWanted, otherNames, noFencing
        // Warnings that a SQL or etcd node reports about itself.
        case storeRemark
        // The access of other clients.
        case passwordNotNeeded, noPassword
        // The set of nodes.
        case noQuorum, noSpare, sameServer, sameHost, evenNumber, ownClockOff
    }

    package var severity: Severity
    package var code: Code
    /// The nodes that the finding is about; empty if it is about the set.
    package var nodes: [String]
    /// What was seen, as a clause about one node.
    package var seen: String
    package var risk: String
    /// What to change.
    package var change: String
    /// Whether the node's vote does not count because of this.
    package var costsVote: Bool

    package init(
        _ severity: Severity, code: Code, seen: String, risk: String, change: String, costsVote: Bool = false,
        nodes: [String] = []
    ) {
        self.severity = severity
        self.code = code
        self.nodes = nodes
        self.seen = seen
        self.risk = risk
        self.change = change
        self.costsVote = costsVote
    }
}

/// The settings of the lock's clients, which the findings depend on.
package struct Expectations: Sendable {
    package var policy = Policy(stores: [.redis])
    package var ttl = Settings.defaultTTL
    /// How long a node had for all of its answers.
    package var timeout = Nanoseconds.seconds(3)
    /// The key that the permissions were tried on, for display.
    package var key = ""
    /// Whether the clients' prefix was given. If so, the key starts with it.
    package var knowsPrefix = false

    /// The largest offset of a wall clock that NTP keeps.
    package static let clockOffset = Nanoseconds.milliseconds(100)
    /// If the node timeout is at least this many round trips, the round trip is short enough.
    package static let roundTripsPerTimeout: Int64 = 5
    /// Above this share of busy time, the event loop delays commands.
    package static let loopShare = 0.7
    /// Above this share of its limit, memory is nearly full.
    package static let memoryShare = 0.9
    /// If a certificate expires within this time, it is to be renewed.
    package static let certificateLeft = Nanoseconds.seconds(30 * 86_400)
    /// The oldest version with users that have permissions of their own.
    package static let oldestRedis = [6, 0]

    package init() {}
}
