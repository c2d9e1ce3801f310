import RedlockCore
import RedlockIO
import RedlockRedis

/// The doctor's result for one node: the server's report, or the reason why the node could not be queried.
struct NodeReport: Sendable {
    /// The address of the node, without secrets.
    var node: String
    /// The node's host, used to find nodes that run on the same machine; nil if unknown.
    var host: String?
    var outcome: Result<ServerReport, ProbeFailure>

    var ignoredOptions: [String] = []

    /// The value of ``host`` for loopback addresses and Unix sockets.
    static let thisMachine = "this machine"

    init(node: String, host: String?, outcome: Result<ServerReport, ProbeFailure>) {
        self.node = node
        self.host = host
        self.outcome = outcome
    }

    var server: ServerReport? { try? outcome.get() }
}

/// The state and configuration that a server reported. A property is nil if the server did not report it, because the
/// server is too old or the user lacks the permission.
struct ServerReport: Sendable {
    struct Version: Hashable, Sendable {
        var product = "Redis"
        var numbers: [Int] = []
    }

    enum Mode: String, Sendable {
        case standalone
        case cluster
        case sentinel
    }

    struct Persistence: Hashable, Sendable {
        var keepsLog: Bool?
        /// The `appendfsync` setting: `always`, `everysec` or `no`.
        var fsync: String?
        /// Whether `no-appendfsync-on-rewrite` is on, so that the server skips fsync while one of its child processes
        /// writes.
        var pausesOnRewrite = false
        var lastWriteFailed = false

        /// Whether every write is on disk before the server replies.
        var isDurable: Bool { keepsLog == true && fsync == "always" && !pausesOnRewrite && !lastWriteFailed }
    }

    struct Memory: Hashable, Sendable {
        var used: Int64?
        /// The `maxmemory` setting, in bytes. Zero means no limit.
        var limit: Int64?
        var policy: String?
        var evictedKeys: Int64?
    }

    struct LoopUse: Hashable, Sendable {
        /// The fraction of time for which the event loop was busy.
        var share: Double
        /// Whether ``share`` covers only the last one or two seconds, rather than the server's whole uptime.
        var isRecent: Bool
    }

    enum Access: Hashable, Sendable {
        case withPassword
        /// The URL has a password, but the server also lets clients without a password acquire and delete locks.
        case withoutPassword
        /// Any client can acquire and delete locks, and the URL has no password.
        case noPassword
    }

    struct RoundTrip: Hashable, Sendable {
        var median: Nanoseconds
        var longest: Nanoseconds
    }

    /// The amount by which the node's wall clock is ahead of this machine's: `offset`, plus or minus `uncertainty`.
    struct ClockOffset: Hashable, Sendable {
        var offset: Nanoseconds
        var uncertainty: Nanoseconds

        /// The smallest absolute offset that is possible, given the uncertainty.
        var atLeast: Nanoseconds { max(Nanoseconds(abs(offset.count)) - uncertainty, .zero) }
    }

    /// The details of a TLS connection, including the server's certificates.
    struct Security: Hashable, Sendable {
        var peer: TLSPeer
        /// The remaining validity of each certificate in the chain, by this machine's clock. Zero or negative if the
        /// certificate has expired.
        var timesLeft: [Nanoseconds]
        /// The port on which the server also accepts connections without TLS; nil if there is none, or if it is
        /// unknown.
        var plainPort: Int64?

        /// The certificate that expires first.
        var firstToExpire: (subject: String, left: Nanoseconds)? {
            zip(peer.chain, timesLeft).min { $0.1 < $1.1 }.map { ($0.0.subject, $0.1) }
        }
    }

    /// The kind of server. For SQL and etcd, most of the properties below are unknown.
    var store = Store.redis
    var version: Version?
    var mode: Mode?
    /// The servers behind a Sentinel set or a cluster; nil for a single server.
    var topology: TopologyReport?
    var isReplica: Bool?
    var replicas: Int64?
    /// Whether the server may have replicas that this user cannot see.
    var hidesReplicas = false
    /// One address for each primary server behind the node's host names. Empty if DNS returns only one address.
    var primaries: [String] = []
    /// Whether the server rejects writes while it has too few replicas (`min-replicas-to-write`).
    var needsReplicas = false
    /// The server's identity. Two nodes have the same ID if they are the same server, or use the same keys in one
    /// cluster.
    var runID: String?
    /// Warnings that a SQL or etcd node reports about itself.
    var remarks: [ServerInfo.Remark] = []
    var uptime: Nanoseconds?
    /// The reason why the server cannot serve commands now; nil if the server is ready.
    var notReady: ServerInfoReader.NotReady?
    var persistence = Persistence()
    /// Whether a restart of this Redis would keep every key, by the checks that `durable=true` causes.
    var durability: ServerInfo.Durability?
    var isDeclaredDurable = false
    var memory = Memory()
    var loop: LoopUse?
    var roundTrip = RoundTrip(median: .zero, longest: .zero)
    var clock: ClockOffset?
    /// The result of each permission test, in the order of ``Permission/all``.
    var permissions: [PermissionVerdict] = []
    /// The error from a test script that uses the keys of a fenced lock; nil if the script succeeded.
    var fencingError: String?
    /// Whether clients need a password to acquire and delete locks on this node; nil if unknown.
    var access: Access?
    /// The error with which the server rejected a test `SET`, unless the cause was a missing permission.
    var refusal: String?
    /// The node's current quarantine, as a new client would apply it; nil if there is none.
    var quarantine: Quarantine?
    /// The reason why clients cannot identify the server, if any. They then refuse to use the node, unless their
    /// quarantine is off.
    var identityProblem: String?
    /// Whether the server has a valid ``DataLossMarker``, the key in which clients record the server's last data loss.
    /// If not, a quarantine begins when the first client connects. A marker becomes invalid when the server may have
    /// lost writes (see ``ServerInfo/incarnation``).
    var hasMarker = false
    /// The remaining time of the quarantine.
    var quarantineLeft = Nanoseconds.zero
    /// The details of the TLS connection; nil for a connection without TLS.
    var security: Security?
    /// The reason why clients cannot read the server's clock or its ``DataLossMarker``, if any.
    var clockProblem: String?

    init() {}

    /// The permissions that the user lacks.
    var missingPermissions: [(permission: Permission, verdict: PermissionVerdict)] {
        zip(Permission.all, permissions).filter { $0.1 != .granted }.map { (permission: $0.0, verdict: $0.1) }
    }
}
