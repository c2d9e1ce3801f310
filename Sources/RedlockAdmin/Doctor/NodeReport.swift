package import RedlockCore
package import RedlockIO
package import RedlockRedis

/// The report on one node.
package struct NodeReport: Sendable {
    /// The address of the node, without secrets.
    package var node: String
    /// The host that the node shares with other nodes; nil if it is unknown.
    package var host: String?
    package var outcome: Result<ServerReport, ProbeFailure>

    package var ignoredOptions: [String] = []

    /// The host for the loopback interface and for Unix sockets.
    package static let thisMachine = "this machine"

    package init(node: String, host: String?, outcome: Result<ServerReport, ProbeFailure>) {
        self.node = node
        self.host = host
        self.outcome = outcome
    }

    package var server: ServerReport? { try? outcome.get() }
}

/// The facts that a server reported. Nil means that the server did not report a fact: its version is too old, or the
/// user may not read it.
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
        /// `always`, `everysec` or `no`.
        package var fsync: String?
        /// Whether the server syncs nothing while a child process of it writes.
        package var pausesOnRewrite = false
        package var lastWriteFailed = false

        /// Whether every write is on the disk before it is answered.
        package var isDurable: Bool { keepsLog == true && fsync == "always" && !pausesOnRewrite && !lastWriteFailed }
    }

    package struct Memory: Hashable, Sendable {
        package var used: Int64?
        /// Zero means no limit.
        package var limit: Int64?
        package var policy: String?
        package var evictedKeys: Int64?
    }

    package struct LoopUse: Hashable, Sendable {
        /// The share of the time in which the event loop was busy.
        package var share: Double
        /// Whether the share covers only the last one or two seconds. Otherwise it covers the time since the start,
        /// by the CPU time of the loop's thread.
        package var isRecent: Bool
    }

    package enum Access: Hashable, Sendable {
        case withPassword
        /// Any client may, although the URL has a password.
        case withoutPassword
        /// Any client may; the URL has no password.
        case noPassword
    }

    package struct RoundTrip: Hashable, Sendable {
        package var median: Nanoseconds
        package var longest: Nanoseconds
    }

    /// How far the node's wall clock is ahead of this machine's: `offset`, plus or minus `uncertainty`.
    package struct ClockOffset: Hashable, Sendable {
        package var offset: Nanoseconds
        package var uncertainty: Nanoseconds

        /// The lower bound of the absolute offset.
        package var atLeast: Nanoseconds { max(Nanoseconds(abs(offset.count)) - uncertainty, .zero) }
    }

    /// A connection by TLS, and what is known of the server's certificates.
    package struct Security: Hashable, Sendable {
        package var peer: TLSPeer
        /// How long each certificate of the chain remains valid by this machine's clock. Not above zero: it has expired.
        package var timesLeft: [Nanoseconds]
        /// Where the server takes plain connections too; nil if it does not, or does not say.
        package var plainPort: Int64?

        /// The certificate that expires first.
        package var firstToExpire: (subject: String, left: Nanoseconds)? {
            zip(peer.chain, timesLeft).min { $0.1 < $1.1 }.map { ($0.0.subject, $0.1) }
        }
    }

    /// What kind of server it is. For SQL and etcd, most facts below are unknown.
    package var store = Store.redis
    package var version: Version?
    package var mode: Mode?
    /// Nil for a single server.
    package var topology: TopologyReport?
    package var isReplica: Bool?
    package var replicas: Int64?
    /// Whether it may have replicas that this user cannot see.
    package var hidesReplicas = false
    /// An address of each primary that the node's names lead to; empty if there is only one address.
    package var primaries: [String] = []
    /// Whether it refuses writes while it has too few replicas.
    package var needsReplicas = false
    /// The same for two names of one server, and for members of one cluster that share their keys.
    package var runID: String?
    /// Warnings that a SQL or etcd node reports about itself.
    package var remarks: [ServerInfo.Remark] = []
    package var uptime: Nanoseconds?
    /// Why the server is not ready; nil if it is ready.
    package var notReady: ServerInfoReader.NotReady?
    package var persistence = Persistence()
    package var memory = Memory()
    package var loop: LoopUse?
    package var roundTrip = RoundTrip(median: .zero, longest: .zero)
    package var clock: ClockOffset?
    /// The verdicts on the permissions, in the order of ``Permission/all``.
    package var permissions: [PermissionVerdict] = []
    /// The error for a script with the keys of a fenced lock.
    package var fencingError: String?
    /// Who may take and delete locks on the node.
    package var access: Access?
    /// The error for a command that sets a key, if it is not about a missing permission.
    package var refusal: String?
    /// The quarantine of a job that connected now, or else the recovery; nil after both.
    package var quarantine: Quarantine?
    /// The permission without which clients refuse the node, unless their quarantine is off.
    package var missingPermission: String?
    /// Whether it has a record for its present incarnation. If not, a quarantine begins with the first client.
    package var hasMarker = false
    /// The remaining time of the quarantine.
    package var quarantineLeft = Nanoseconds.zero
    /// Nil for a connection without TLS.
    package var security: Security?
    /// What clients cannot see of this server, and why.
    package var hidden: String?

    package init() {}

    /// The permissions that the user lacks.
    package var missingPermissions: [(permission: Permission, verdict: PermissionVerdict)] {
        zip(Permission.all, permissions).filter { $0.1 != .granted }.map { (permission: $0.0, verdict: $0.1) }
    }
}
