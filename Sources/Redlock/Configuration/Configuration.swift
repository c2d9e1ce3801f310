package import RedlockCore
package import RedlockIO
internal import RedlockRedis

extension Redlock {
    /// The settings of a ``Redlock``. The defaults suit nodes that are up to 150 ms away, and critical sections that
    /// take seconds.
    public struct Configuration: Sendable {
        /// The time after which a lock expires if its holder dies, unless a call passes its own `ttl`. Default 30 s;
        /// 10 ms (on etcd 5 s) to 24 hours.
        ///
        /// Long work does not need a long TTL, because the lock is renewed. With the defaults, a holder survives an
        /// outage of about 20 s. To survive a longer one, raise both the TTL and the ``quarantine``.
        public var ttl = Duration(Settings.defaultTTL)

        /// The time for which a node grants no new locks after a possible data loss. Default 36 s. All clients of the
        /// nodes need the same value.
        ///
        /// The quarantine begins when the first client detects a restart, a failover, a `FLUSHALL`, an eviction, or a
        /// new server. That client records the time under the key `redlock:node` (after the ``keyPrefix``). Holders
        /// restore their keys meanwhile, and keep working. After a restart of a Redis whose URL has `?durable=true`,
        /// the quarantine lasts 3 s.
        ///
        /// If too few other nodes remain, calls throw `unavailable`, with ``RedlockError/retryAfter``. Jobs and leaders
        /// wait for the end instead. So does one call at a time, if the client has had no grant yet and the quarantine
        /// began after the client's start.
        ///
        /// Whatever its TTL, a lease is valid for at most (quarantine - 5 s) / 1.01 after its last grant or renewal, so
        /// that it ends before the quarantine does. docs/quarantine.md has the choices and their risks.
        ///
        /// An attempt to acquire a lock fails if it takes 3 s, plus the time by which the quarantine exceeds 36 s.
        public var quarantine = Quarantine.automatic

        /// Whether this client watches the wall clocks of the nodes and of this machine. Default true.
        ///
        /// A node whose clock is set forward, or runs too fast, expires its keys early. So the client reads each node's
        /// clock (`TIME`) at most once a second, while it sends other commands or holds a lease.
        ///
        /// If a node's clock moves ahead of the client's clock, holders renew at once. If it moves ahead by more than
        /// 3 s, this client also applies the ``quarantine`` to that node.
        ///
        /// If a node loses a lease's key, the client restores the key. If no quorum has the key any more, the lease is
        /// lost at once instead.
        ///
        /// If this machine's wall clock jumps ahead of its monotonic clock, held leases are renewed immediately. A
        /// lease that may have expired is invalid until it has been renewed.
        ///
        /// If this setting is false:
        ///
        /// - Clock jumps go unnoticed.
        /// - A missing key ends a lease at once only if a quorum reports the key as missing.
        /// - The order of waiters may be off by the difference between the nodes' clocks.
        ///
        /// docs/guarantees.md says how long the client takes to notice a jump.
        public var watchesClocks = Settings.standard.watchesClocks

        /// The time that a node has to answer a command before the node is considered late. Default 500 ms; 1 ms to 1
        /// minute.
        ///
        /// A late node gets no new attempts until it has caught up, but its replies still count. A call waits up to six
        /// times this timeout for late replies, limited to `max(3 s, nodeTimeout)`. Automatic renewals wait as long as
        /// the lease is valid.
        ///
        /// The timeout covers one round trip. If the node list has a SQL server, a command may take three times as
        /// long, because it waits for the transaction in progress. With etcd it may take four times as long.
        ///
        /// The *silence timeout* is the longest of 30 s, ten times this timeout, and the ``connectTimeout``. If a node
        /// leaves a command unanswered for that long, the client closes the connection and reconnects. The old
        /// connection is closed sooner if the node answers on a new connection.
        public var nodeTimeout = Duration(Settings.standard.nodeTimeout)

        /// The time allowed for connecting and authenticating. After this time, another connection attempt starts in
        /// parallel. Default 2 s; 1 ms to 1 minute.
        ///
        /// On SQL and etcd, an attempt times out only after 10 s, and the first attempt of a process runs alone.
        ///
        /// A new client's requests wait for its first connection attempt; the ``nodeTimeout`` starts after that.
        ///
        /// During an outage, `waitingUpTo` is extended by up to the time for one connection attempt and one late reply:
        /// 5 s by default, and 13 s on SQL and etcd. Once the outage has lasted for two connect timeouts and two late
        /// replies, 10 s by default on every store, requests get no extra time.
        ///
        /// Keep this timeout below the ``quarantine``. After a failover, a holder must restore its key on the new
        /// primary within the quarantine, and cannot do so while a connection attempt hangs.
        public var connectTimeout = Duration(Settings.standard.connectTimeout)

        /// The allowed clock drift between this machine and the nodes, as a fraction of the TTL. Default 0.01; 0 to
        /// 0.5. A lease is valid for TTL × (1 - `driftFactor`) - 2 ms.
        public var driftFactor = Double(Settings.standard.driftPartsPerMillion) / 1_000_000

        /// The delay before retrying when too few nodes responded. Default 100 ms; 1 ms to 1 minute. Up to 100 ms of
        /// jitter is added.
        ///
        /// A waiting caller also polls at this interval if the holder uses another library, or if this client cannot
        /// subscribe to release notifications.
        public var retryDelay = Duration(Settings.standard.retryDelay)

        /// The maximum random time that is added to ``retryDelay``. Default 100 ms; 0 to 1 minute.
        package var retryJitter = Duration(Settings.standard.retryJitter)

        /// The interval at which a waiting caller polls, in case a release notification is lost. Default 1 s; 1 ms to 1
        /// hour. Up to 50% of jitter is added.
        ///
        /// Each poll also renews the caller's place in the nodes' wait queues. A dead waiter keeps its place for twice
        /// this interval plus 0.5 s, and on etcd a few seconds longer.
        public var fallbackDelay = Duration(Settings.standard.fallbackDelay)

        /// The maximum number of attempts per request; nil for no limit. Used by `redlock-sim live`, whose scenarios
        /// must end after a given number of attempts.
        package var maximumAttempts: Int?

        /// The time that a holder gets to stop its work. A lease that was not renewed is reported as lost this long
        /// before it expires. Default nil: a tenth of the TTL. 0 to 24 hours, but capped at half of the TTL.
        ///
        /// If ``maximumHold`` or the time that the ``quarantine`` covers is shorter than the TTL, these fractions apply
        /// to that time instead.
        public var lossMargin: Duration?

        /// The longest time that a lease may be held, renewals included; at least 10 ms. Default nil: no limit, so a
        /// body that hangs blocks all other clients until its process exits. Measured on the client's monotonic clock.
        public var maximumHold: Duration?

        /// The prefix that is added to a resource's name to form its key. Default empty: the key is the name. 0 to
        /// 1,023 bytes.
        public var keyPrefix: String {
            get { String(decoding: keyPrefixBytes, as: UTF8.self) }
            set { keyPrefixBytes = [UInt8](newValue.utf8) }
        }

        /// The key prefix as bytes, because the `redlock` command accepts prefixes that are not valid UTF-8.
        package var keyPrefixBytes: [UInt8] = []

        /// The number of partitions that locks are distributed over on a Redis Cluster. Default 1: all locks are on one
        /// shard. 1 to 256.
        ///
        /// Each partition has a hash slot of its own, and the slots are spread evenly, so choose a multiple of the
        /// number of shards to balance the load. A failover delays only the partitions of its shard. A partition costs
        /// a thread, and a connection to each node once it is used.
        ///
        /// A cluster rejects clients whose partition count differs from that of its first client. Resources that are
        /// locked together need the same hash tag, such as `{order:7}:items` and `{order:7}:total`. The ``keyPrefix``
        /// must not contain a hash tag.
        public var partitions = 1

        /// Whether the client only reads locks. Such a client must not write anything to a node when it connects.
        package var isReadOnly = false

        /// Whether every request waits until a quarantine ends, as a job does. The `redlock` command sets this.
        package var waitsOutQuarantine = false

        /// Whether warnings are written to standard error until somebody reads the events.
        package var logsWarnings = true

        /// Whether every exclusive lock gets a fencing token, as for `redlock run --fencing`.
        package var fencing = false

        /// The label that identifies this client on the nodes. Default ``Holder/process``: the host name, process ID
        /// and start time. `.process(adding:)` adds up to 40 bytes of printable ASCII, and `.anonymous` stores no
        /// label.
        ///
        /// The label follows the owner ID in each lock, and names the connections (`CLIENT SETNAME`).
        ///
        /// `redlock status` prints this label, and anyone with read access to the nodes can see it. It is informational
        /// only: clients with different settings still exclude each other.
        public var holder = Holder.process

        /// The TLS certificate and key files for all Redis, SQL and etcd nodes. A URL may name its own files instead.
        /// Setting any file here enables TLS. The client then rejects any URL that disables TLS or names a Unix socket.
        ///
        /// TLS to Redis needs the package trait `TLS`. Default: the system's CA certificates, no client certificate.
        public var tls = TLS()

        /// Provides a node's credentials if they change at run time, such as cloud tokens or passwords from a vault.
        /// Default nil: use the credentials in the URLs.
        ///
        /// The argument is an element of ``Redlock/nodes``. Return nil to use the credentials in that node's URL. If
        /// the URL has the option `password-file`, the client reads that file instead of calling the closure.
        ///
        /// The closure is called once a minute per node. An open Redis connection authenticates again with the new
        /// credentials. SQL and etcd connections keep their sessions.
        ///
        /// The closure is also called on each reconnect, but the client tries the previous credentials first. Cache
        /// your tokens, because the client may reconnect several times a second.
        ///
        /// If the closure throws, the previous result stays in use, and you get the event
        /// ``Event/Kind/nodeMisconfigured``. If there is no previous result, the connection fails with the error's
        /// text. If a call hangs for 2 s, a reconnect may start a second call in parallel. A call is cancelled after a
        /// minute.
        public var credentials: (@Sendable (_ node: String) async throws -> Credentials?)?

        package private(set) var observers: [@Sendable (Event) -> Void] = []

        /// Adds an observer that runs on the event loop, and so must not block.
        package mutating func observe(_ observer: @escaping @Sendable (Event) -> Void) { observers.append(observer) }

        /// Creates a configuration with the settings that services change most often. All others have their defaults.
        /// If `ttl` is nil, the default of 30 s applies.
        public init(
            keyPrefix: String = "", ttl: Duration? = nil, quarantine: Quarantine = .automatic,
            maximumHold: Duration? = nil
        ) {
            self.keyPrefix = keyPrefix
            self.ttl = ttl ?? self.ttl
            self.quarantine = quarantine
            self.maximumHold = maximumHold
        }
    }
}

extension Redlock.Configuration {
    /// Settings for TLS connections (version 1.2 or later).
    ///
    /// Certificates can be rotated without a restart: each new connection triggers a reload of the files, which takes
    /// effect for the following connection. A server's certificate must match the host name or IP address in its URL.
    public struct TLS: Hashable, Sendable {
        /// The path of a PEM file with trusted CA certificates. Default nil: the system's CA certificates.
        public var authorities: String?
        /// The path of a PEM file with the client certificate and its chain. Default nil: none. Requires ``key``.
        public var certificate: String?
        /// The path of a PEM file with the private key of ``certificate``, without a passphrase.
        public var key: String?

        /// Creates settings from the paths of PEM files.
        public init(authorities: String? = nil, certificate: String? = nil, key: String? = nil) {
            self.authorities = authorities
            self.certificate = certificate
            self.key = key
        }

        package var settings: TLSSettings {
            var settings = TLSSettings()
            settings.authorities = authorities
            settings.certificate = certificate
            settings.key = key
            return settings
        }
    }
}

// MARK: - Checking

extension Redlock.Configuration {
    package static let ttlLimits = Duration.milliseconds(10)...Duration(Limits.longestTTL)
    package static let nodeTimeoutLimits: ClosedRange<Duration> = .milliseconds(1) ... .seconds(60)
    package static let shortestMaximumHold = Duration.milliseconds(10)

    /// The configuration converted to the engine's types and units. Call ``checkRanges()`` first.
    package var settings: Settings {
        var settings = Settings.standard
        settings.nodeTimeout = Nanoseconds(nodeTimeout)
        settings.connectTimeout = Nanoseconds(connectTimeout)
        settings.driftPartsPerMillion = Int64((driftFactor * 1_000_000).rounded(.up))
        settings.retryDelay = Nanoseconds(retryDelay)
        settings.retryJitter = Nanoseconds(retryJitter)
        settings.fallbackDelay = Nanoseconds(fallbackDelay)
        settings.lossMargin = lossMargin.map { Nanoseconds($0) }
        settings.watchesClocks = watchesClocks
        settings.quarantines = quarantine != .off
        settings.quarantineLength = quarantineLength
        return settings
    }

    /// Checks that each setting is within its own range.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument`. The message names the first invalid setting.
    func checkRanges() throws(RedlockError) {
        let minute = Duration.seconds(60)
        try check("ttl", value: ttl, in: Self.ttlLimits)
        try check("nodeTimeout", value: nodeTimeout, in: Self.nodeTimeoutLimits)
        try check("connectTimeout", value: connectTimeout, in: .milliseconds(1)...minute)
        try check("retryDelay", value: retryDelay, in: .milliseconds(1)...minute)
        try check("retryJitter", value: retryJitter, in: .zero...minute)
        try check("fallbackDelay", value: fallbackDelay, in: .milliseconds(1)...Duration.seconds(3_600))
        guard driftFactor >= 0, driftFactor <= 0.5 else {
            throw RedlockError(.invalidArgument, "driftFactor is \(driftFactor); it must be from 0 to 0.5")
        }

        if case .fixed(let length) = quarantine { try check("quarantine", value: length, in: Self.quarantineLimits) }
        if let lossMargin { try check("lossMargin", value: lossMargin, in: .zero...Self.ttlLimits.upperBound) }
        if let maximumHold, maximumHold < Self.shortestMaximumHold {
            throw RedlockError(.invalidArgument, "maximumHold is \(maximumHold); it must be at least 10 ms, or nil")
        }
        try holder.check()
        try refuseURL(keyPrefixBytes, as: "keyPrefix")
        try checkPartitions()
        guard keyPrefixBytes.count < Limits.resourceBytes else {
            throw RedlockError(
                .invalidArgument,
                "keyPrefix has \(keyPrefixBytes.count) bytes; the limit for prefix and name together is \(Limits.resourceBytes)"
            )
        }
    }

    /// Returns the Redis key of a resource: the key prefix followed by the resource name.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if the resource name is empty, reserved or a node's
    ///   URL, if the key is too long, or if `resource` is a group of several resources.
    package func key(of resource: Resource) throws(RedlockError) -> [UInt8] {
        guard !resource.isSeveral else {
            throw RedlockError(.invalidArgument, "expected one resource, but got several", resource: resource)
        }
        guard !resource.bytes.isEmpty else {
            throw RedlockError(
                .invalidArgument, "the resource name is empty; it must have 1 to \(Limits.resourceBytes) bytes")
        }
        guard !resource.bytes.elementsEqual(DataLossMarker.name.utf8),
            !resource.bytes.elementsEqual(Partition.countKey.utf8)
        else {
            throw RedlockError(
                .invalidArgument, "\(resource) is reserved for internal use; use another name")
        }
        try refuseURL(resource.bytes, as: "the resource name")
        // Avoid a copy if there is no prefix.
        let key = keyPrefixBytes.isEmpty ? resource.bytes : keyPrefixBytes + resource.bytes
        guard key.count <= Limits.resourceBytes else {
            throw RedlockError(
                .invalidArgument,
                "the resource name is \(key.count) bytes including the key prefix; at most \(Limits.resourceBytes) are allowed"
            )
        }
        return key
    }

    func checkTTL(_ ttl: Duration, of resource: Resource) throws(RedlockError) {
        guard Self.ttlLimits.contains(ttl) else {
            throw RedlockError(
                .invalidArgument, "the ttl is \(ttl); it must be from 10 ms to 24 hours", resource: resource)
        }
    }

    private func check(
        _ name: String, value: Duration, in range: ClosedRange<Duration>
    ) throws(RedlockError) {
        guard range.contains(value) else {
            throw RedlockError(
                .invalidArgument, "\(name) is \(value); it must be from \(range.lowerBound) to \(range.upperBound)")
        }
    }
}

/// Throws if `name` looks like a node URL. Names are stored on the nodes and printed, so a URL passed by mistake would
/// leak its password.
func refuseURL(_ name: [UInt8], as role: String) throws(RedlockError) {
    guard let scheme = name.nodeScheme else { return }
    throw RedlockError(.invalidArgument, "\(role) is a node URL; choose a name that does not begin with \(scheme)://")
}

// MARK: - Units

extension Nanoseconds {
    /// Converts a duration, rounding down to nanoseconds. Durations are capped at 146 years.
    package init(_ duration: Duration) {
        let limit = Int128(Nanoseconds.forever.count)
        self.init(Int64(min(max(duration.attoseconds / 1_000_000_000, -limit), limit)))
    }
}

extension Duration {
    package init(_ nanoseconds: Nanoseconds) {
        self = .nanoseconds(nanoseconds.count)
    }
}
