import RedlockCore

/// One item of the doctor's output: an observation about the nodes, the risk, and the recommended change.
struct Finding: Hashable, Sendable {
    enum Severity: String, Hashable, Sendable, CaseIterable {
        /// Locking is impaired now: a node's vote is missing, or may be wrong.
        case problem
        /// Locking is at risk, or some locks or features are already impaired.
        case warning
        /// The check was not possible, because the node hides information that locking depends on.
        case unknown
        /// For information only; no action is needed.
        case note
    }

    /// The machine-readable identifier of a finding.
    enum Code: String, Hashable, Sendable, CaseIterable {
        // The node cannot be queried.
        case nameUnknown, refused, unreachable, timedOut, hung, turnedAway, signIn, database, connectionLost, notRedis
        // The TLS connection cannot be established.
        case tlsName, tlsAuthority, tlsExpired, tlsClient, tlsPlain, tlsNeeded, tlsFailed
        // TLS works, but a certificate expires soon, or the server also has a port without TLS.
        case tlsExpires, plainPort
        // Findings about the node's URL.
        case ignoredOptions
        // The node's role, topology, version and readiness.
        case replica, topology, noPrimary, noReplica, failoverTime, slowFailover, partlyDown, proxy, sentinel,
            hasReplicas, hiddenReplicas, severalPrimaries,
            oldVersion, loading,
            scriptRuns, notServing, unidentified
        // Data loss and durability.
        case inQuarantine, shortQuarantine, uncoveredTTL, notDurable, couldBeDurable, forgetsRuns
        // Memory and eviction.
        case evicts, evictionUnknown, wouldEvict, evicted, memoryNearlyFull, refusesWrites
        // Latency, load and clock offset.
        case slow, slowForTimeout, busy, clockOff, clockUnclear
        // The ACL permissions of the user in the URL.
        case permissionsMissing, permissionsWanted, otherNames, noFencing
        // Warnings that a SQL or etcd node reports about itself.
        case storeRemark
        // Access by clients without a password.
        case passwordNotNeeded, noPassword
        // Findings about the nodes as a set.
        case noQuorum, noSpare, sameServer, sameHost, evenNumber, ownClockOff
    }

    var severity: Severity
    var code: Code
    /// The nodes that the finding is about; empty if it is about the node list as a whole.
    var nodes: [String]
    /// The observation, as a clause such as "the server is a replica".
    var seen: String
    var risk: String
    /// The change that the operator should make.
    var change: String
    /// Whether this finding prevents the node from voting.
    var costsVote: Bool

    init(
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

/// The client settings and the thresholds against which the doctor checks the nodes.
struct Expectations: Sendable {
    var policy = Policy(stores: [.redis])
    var ttl = Settings.defaultTTL
    /// The total time that each node had to answer the doctor's commands.
    var timeout = Nanoseconds.seconds(3)
    /// The key on which the permissions were tested, for display.
    var key = ""
    /// The clients' key prefix, for display; nil if the operator has specified none. ``key`` starts with it.
    var keyPrefix: String?

    /// The maximum offset expected of an NTP-synchronized wall clock. The doctor warns about a larger offset.
    static let clockOffset = Nanoseconds.milliseconds(100)
    /// A node is reported as slow if fewer than this many round trips fit into the node timeout.
    static let roundTripsPerTimeout: Int64 = 5
    /// A server is reported as busy if its event loop works for more than this fraction of the time.
    static let loopShare = 0.7
    /// Memory is reported as nearly full once its usage reaches this fraction of `maxmemory`.
    static let memoryShare = 0.9
    /// The doctor warns about a certificate that expires within this time.
    static let certificateLeft = Nanoseconds.seconds(30 * 86_400)
    /// The first Redis version with ACL users.
    static let oldestRedis = [6, 0]

    init() {}
}
