package import RedlockCore
package import RedlockIO
package import RedlockRedis

/// The doctor's result for one node: the server's report, or the reason why the node could not be queried.
package struct NodeReport: Sendable {
    /// The address of the node, without secrets.
    package var node: String
    /// The node's host, used to find nodes that run on the same machine; nil if unknown.
    package var host: String?
    package var outcome: Result<ServerReport, ProbeFailure>

    package var ignoredOptions: [String] = []

    /// The value of ``host`` for loopback addresses and Unix sockets.
    package static let thisMachine = "this machine"

    init(node: String, host: String?, outcome: Result<ServerReport, ProbeFailure>) {
        self.node = node
        self.host = host
        self.outcome = outcome
    }

    package var server: ServerReport? { try? outcome.get() }
}

/// The state and configuration that a server reported. A property is nil if the server did not report it, because the
/// server is too old or the user lacks the permission.
package struct ServerReport: Sendable {
    package struct Version: Hashable, Sendable {
        package var product = "Redis"
        package var numbers: [Int] = []
    }

    package enum Mode: String, Sendable {
        case standalone
        case cluster
        case sentinel
    }

    package struct Persistence: Hashable, Sendable {
        package var keepsLog: Bool?
        /// The `appendfsync` setting: `always`, `everysec` or `no`.
        package var fsync: String?
        /// Whether `no-appendfsync-on-rewrite` is on, so that the server skips fsync while one of its child processes
        /// writes.
        var pausesOnRewrite = false
        var lastWriteFailed = false

        /// Whether every write is on disk before the server replies.
        package var isDurable: Bool { keepsLog == true && fsync == "always" && !pausesOnRewrite && !lastWriteFailed }
    }

    package struct Memory: Hashable, Sendable {
        package var used: Int64?
        /// The `maxmemory` setting, in bytes. Zero means no limit.
        package var limit: Int64?
        package var policy: String?
        package var evictedKeys: Int64?
    }

    package struct LoopUse: Hashable, Sendable {
        /// The fraction of time for which the event loop was busy.
        package var share: Double
        /// Whether ``share`` covers only the last one or two seconds, rather than the server's whole uptime.
        package var isRecent: Bool
    }

    package enum Access: Hashable, Sendable {
        case withPassword
        /// The URL has a password, but the server also lets clients without a password acquire and delete locks.
        case withoutPassword
        /// Any client can acquire and delete locks, and the URL has no password.
        case noPassword
    }

    package struct RoundTrip: Hashable, Sendable {
        package var median: Nanoseconds
        package var longest: Nanoseconds
    }

    /// The amount by which the node's wall clock is ahead of this machine's: `offset`, plus or minus `uncertainty`.
    package struct ClockOffset: Hashable, Sendable {
        package var offset: Nanoseconds
        package var uncertainty: Nanoseconds

        /// The smallest absolute offset that is possible, given the uncertainty.
        package var atLeast: Nanoseconds { max(Nanoseconds(abs(offset.count)) - uncertainty, .zero) }
    }

    /// The details of a TLS connection, including the server's certificates.
    package struct Security: Hashable, Sendable {
        package var peer: TLSPeer
        /// The remaining validity of each certificate in the chain, by this machine's clock. Zero or negative if the
        /// certificate has expired.
        package var timesLeft: [Nanoseconds]
        /// The port on which the server also accepts connections without TLS; nil if there is none, or if it is
        /// unknown.
        package var plainPort: Int64?

        /// The certificate that expires first.
        package var firstToExpire: (subject: String, left: Nanoseconds)? {
            zip(peer.chain, timesLeft).min { $0.1 < $1.1 }.map { ($0.0.subject, $0.1) }
        }
    }

    /// The kind of server. For SQL and etcd, most of the properties below are unknown.
    package var store = Store.redis
    package var version: Version?
    package var mode: Mode?
    /// The servers behind a Sentinel set or a cluster; nil for a single server.
    package var topology: TopologyReport?
    package var isReplica: Bool?
    package var replicas: Int64?
    /// Whether the server may have replicas that this user cannot see.
    package var hidesReplicas = false
    /// One address for each primary server behind the node's host names. Empty if DNS returns only one address.
    package var primaries: [String] = []
    /// Whether the server rejects writes while it has too few replicas (`min-replicas-to-write`).
    package var needsReplicas = false
    /// The server's identity. Two nodes have the same ID if they are the same server, or use the same keys in one
    /// cluster.
    package var runID: String?
    /// Warnings that a SQL or etcd node reports about itself.
    package var remarks: [ServerInfo.Remark] = []
    package var uptime: Nanoseconds?
    /// The reason why the server cannot serve commands now; nil if the server is ready.
    package var notReady: ServerInfoReader.NotReady?
    package var persistence = Persistence()
    /// Whether a restart of this Redis would keep every key, by the checks that `durable=true` causes.
    package var durability: ServerInfo.Durability?
    package var isDeclaredDurable = false
    package var memory = Memory()
    package var loop: LoopUse?
    package var roundTrip = RoundTrip(median: .zero, longest: .zero)
    package var clock: ClockOffset?
    /// The result of each permission test, in the order of ``Permission/all``.
    package var permissions: [PermissionVerdict] = []
    /// The error from a test script that uses the keys of a fenced lock; nil if the script succeeded.
    package var fencingError: String?
    /// Whether clients need a password to acquire and delete locks on this node; nil if unknown.
    package var access: Access?
    /// The error with which the server rejected a test `SET`, unless the cause was a missing permission.
    package var refusal: String?
    /// The node's current quarantine, as a new client would apply it; nil if there is none.
    package var quarantine: Quarantine?
    /// The reason why clients cannot identify the server, if any. They then refuse to use the node, unless their
    /// quarantine is off.
    package var identityProblem: String?
    /// Whether the server has a valid ``DataLossMarker``, the key in which clients record the server's last data loss.
    /// If not, a quarantine begins when the first client connects. A marker becomes invalid when the server may have
    /// lost writes (see ``ServerInfo/incarnation``).
    package var hasMarker = false
    /// The remaining time of the quarantine.
    package var quarantineLeft = Nanoseconds.zero
    /// The details of the TLS connection; nil for a connection without TLS.
    package var security: Security?
    /// The reason why clients cannot read the server's clock or its ``DataLossMarker``, if any.
    package var clockProblem: String?

    init() {}

    /// The permissions that the user lacks.
    package var missingPermissions: [(permission: Permission, verdict: PermissionVerdict)] {
        zip(Permission.all, permissions).filter { $0.1 != .granted }.map { (permission: $0.0, verdict: $0.1) }
    }
}
