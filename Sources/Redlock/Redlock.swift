package import RedlockCore
package import RedlockIO
internal import RedlockRedis

/// A client for distributed locks on independent Redis, Valkey, PostgreSQL, MySQL or etcd nodes. The client holds a
/// lock when a majority of the nodes have granted it.
///
/// Create one instance per process. The instance connects to every node once, and any number of tasks may use it.
///
/// ```swift
/// try await Redlock.withClient(nodes: ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"]) { redlock in
///     // Waits up to 30 s for the lock.
///     try await redlock.withLock("invoice:42", waitingUpTo: .seconds(30)) { lease in
///         // The lock is renewed while this runs. If it is lost, this task is cancelled before the lock expires.
///         try await charge()
///     }
/// }
/// ```
///
/// The client writes warnings and errors to standard error, until you read its ``events(bufferingNewest:)``.
///
/// The algorithm is from the Redis documentation, "Distributed locks with Redis". The nodes must be independent of each
/// other. A primary with its replicas, a set of Sentinels or a whole cluster is one node. With one node, the algorithm
/// is the plain lock on a single server.
public final class Redlock: Sendable {
    /// The settings that the instance was created with.
    public let configuration: Configuration
    /// The endpoints of the nodes, in the order given, without user names and passwords. A node that is in both the old
    /// and the new list appears once.
    public let nodes: [String]
    /// The number of votes in a quorum: more than half of the nodes. With an old and a new node list, this is the
    /// smallest number of nodes that includes a majority of each list.
    package let quorum: Int

    /// The database that holds the keys on each node, identified by the endpoint and the database's number or name.
    package let databases: [String]
    /// The addresses of the nodes, for `RedlockAdmin`; empty for nodes in memory. A closure keeps their passwords out
    /// of `dump`.
    package let addresses: @Sendable () -> [NodeAddress]

    /// The node indices of the old and the new list while nodes are being replaced; see `Quorum.init(nodes:lists:)`.
    package let lists: [NodeSet]
    /// The capabilities of each node's store; nil if all nodes support all lock modes.
    private let stores: [Capabilities]?
    /// Whether a password can change while the instance runs.
    private let hasChangingCredentials: Bool
    /// The template for all acquire requests, with the options that come from the configuration.
    let plainRequest: AcquireRequest
    /// The drivers, one for each partition.
    let drivers: [Driver]

    /// Creates a client: validates the arguments and starts to connect.
    ///
    /// An unreachable node is not an error here: the client keeps reconnecting in the background.
    ///
    /// - Parameters:
    ///   - nodes: 1 to 15 URLs, each for a different server. A list may mix stores.
    ///     - Redis: `redis://[[user]:password@]host[:port][/database]`, or the same with `valkey://`.
    ///     - Redis over TLS (package trait `TLS`): `rediss://` or `valkeys://`. See ``Configuration/tls``.
    ///     - A Redis that keeps every write: add `?durable=true`; see ``Configuration/quarantine``.
    ///     - Unix socket: `unix://[[user]:password@]/path[?db=database]`.
    ///     - Sentinels: `redis+sentinel://[[user]:password@]a:26379,b:26379,c:26379/NAME[/database]`.
    ///     - Redis Cluster: the URL of any member, or `redis+cluster://a,b,c`.
    ///     - PostgreSQL (trait `PostgreSQL`): `postgres://[user[:password]@]host[:port]/database`.
    ///     - MySQL (trait `MySQL`): the same with `mysql://`.
    ///     - The Unix socket of a SQL server: `postgres:///database?host=FOLDER` or `mysql:///database?socket=PATH`.
    ///     - etcd (trait `Etcd`): `etcd://[user:password@]host[:port]`.
    ///   - configuration: The client's settings. A value out of range is an error.
    /// - Throws: ``RedlockError`` with the code `invalidArgument`, or with `system` if the process may not open another
    ///   file descriptor.
    public convenience init(
        nodes: [String], configuration: Configuration = Configuration()
    ) throws(RedlockError) {
        try self.init(nodes: NodeList(nodes), configuration: configuration)
    }

    /// Creates a client from a ``NodeList``, which supports replacing nodes. Otherwise the same as the initializer that
    /// takes URLs.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument` or `system`.
    public convenience init(nodes: NodeList, configuration: Configuration = Configuration()) throws(RedlockError) {
        let given: NodeLists
        do throws(NodeAddress.ParseError) {
            given = try NodeLists(nodes.urls, replacing: nodes.oldURLs, tls: configuration.tls.settings)
        } catch {
            throw RedlockError(.invalidArgument, error.description)
        }
        let addresses = given.addresses
        for address in addresses {
            if let failure = TransportFactory.prepare(address) {
                throw RedlockError(.invalidArgument, "the node \(address): \(failure)")
            }
        }
        try self.init(
            nodes: addresses.map(\.description), databases: addresses.map(\.databaseDescription), lists: given.lists,
            addresses: addresses,
            stores: addresses.map(\.store.capabilities),
            hasChangingCredentials: addresses.contains { configuration.source(of: $0) != nil },
            configuration: configuration
        ) {
            TransportFactory.make(
                to: addresses, loop: $0, configuration: configuration,
                partition: Partition($1, of: configuration.partitions))
        }
    }

    /// Creates a client that uses the given transport, for any kind of store.
    ///
    /// - Parameters:
    ///   - nodes: The node names, as shown in errors and events.
    ///   - databases: See ``databases``.
    ///   - lists: The node indices of the old and the new list, while nodes are being replaced.
    ///   - stores: The capabilities of each node's store; nil for in-memory nodes.
    ///   - time: The source of the client's clocks.
    ///   - makeTransport: Creates the transport for one partition, with the nodes in the order of `nodes`.
    package init(
        nodes: [String], databases: [String], lists: [NodeSet] = [], addresses: [NodeAddress] = [],
        stores: [Capabilities]? = nil,
        hasChangingCredentials: Bool = false,
        configuration: Configuration,
        time: any TimeSource = MachineTime(),
        makeTransport: (EventLoop, _ partition: Int) -> any Transport
    ) throws(RedlockError) {
        try configuration.checkRanges()
        var settings = configuration.settings
        settings.awaitsOutboxes = time.timing.awaitsOutboxes
        let stores = stores ?? nodes.map { _ in .memory }
        let policy = Policy(settings, stores: stores, lists: lists)
        self.lists = lists
        self.hasChangingCredentials = hasChangingCredentials
        self.stores = stores.allSatisfy(\.hasAllModes) ? nil : stores
        quorum = policy.quorum.least
        self.configuration = configuration
        self.nodes = nodes
        self.databases = databases
        self.addresses = { addresses }
        plainRequest = AcquireRequest(
            key: [], ttl: .zero, deadline: .distantFuture, maximumAttempts: configuration.maximumAttempts,
            maximumHold: configuration.maximumHold.map { Nanoseconds($0) },
            waitsOutQuarantine: configuration.waitsOutQuarantine)
        let observers = Observers(configuration.observers, log: configuration.logsWarnings ? .standardError : nil)
        let isPartitioned = configuration.partitions > 1
        var drivers: [Driver] = []
        do throws(EventLoop.SystemError) {
            for partition in 0..<configuration.partitions {
                let loop = try EventLoop(time: time)
                let transport = makeTransport(loop, partition)
                let names = isPartitioned ? nodes.map { "\($0)#\(partition)" } : nodes
                let driver = Driver(transport, nodes: names, loop: loop, policy: policy, observers: observers)
                try driver.start(connectingOnDemand: isPartitioned)
                drivers.append(driver)
            }
        } catch {
            for driver in drivers { driver.post(.shutdown(nil)) }
            throw RedlockError(.system, error.description)
        }
        self.drivers = drivers
    }

    package var eventLoops: [EventLoop] { drivers.map(\.loop) }

    /// Blocks until each event loop has finished all work that is currently due.
    package func waitForEventLoops() {
        for loop in eventLoops { loop.blockUntilIterationEnds() }
    }

    deinit {
        for driver in drivers { driver.post(.shutdown(nil)) }
    }
}

// MARK: - Locking

/// Whether a lease is renewed automatically, and until when.
package enum AutoRenewal {
    case off
    /// The lease is renewed until it is released or the client shuts down.
    case on
    /// The lease is renewed until it is released, even during a shutdown. Use this only if the caller always releases
    /// the lease when its work has stopped.
    case scoped
}

extension Redlock {
    /// Acquires the lock, runs `body` while the lock is renewed, and releases it.
    ///
    /// If the lease cannot be kept, `body` is cancelled ``Configuration/lossMargin`` before the lease expires, so
    /// `body` must respond to cancellation. The function then throws `lost`, whatever `body` returned or threw. It also
    /// throws `lost` if the release finds that the lock is gone.
    ///
    /// ``shutdown()`` also cancels `body`. If `body` still returns under a valid lock, the function returns its value.
    /// If `body` throws, the function throws `shutDown`. Both `lost` and `shutDown` carry the outcome of `body` in
    /// ``RedlockError/bodyResult``.
    ///
    /// The call can outlast `wait` while nodes are slow, reconnecting or in quarantine. Cancellation still interrupts
    /// the call. On Redis with the default settings, the extra time is up to 11 s: 5 s for unreachable nodes, 3 s of
    /// ``Configuration/quarantine``, and 3 s for a final attempt. Overloaded nodes can add another 2 s. Once an outage
    /// has lasted 10 s, or if a quarantine has more time left, calls fail at the end of `wait`. If the client has had
    /// no grant yet and the quarantine began after its start, one call at a time waits for all of it instead.
    ///
    /// `body` runs on the caller's actor, with the caller's task-local values, priority and executor preference (which
    /// on macOS requires 26.4). If the lease expires before `body` can start, because this process was paused, the
    /// function waits for the lock again until the same deadline.
    ///
    /// - Parameters:
    ///   - resource: The resource to lock, or several: `["a", "b"]` (see ``Resource``).
    ///   - kind: The kind of lock, such as `.fenced` or `.shared`.
    ///   - ttl: The time after which the lock expires if its holder dies: 10 ms (on etcd 5 s) to 24 hours. Default:
    ///     ``Configuration/ttl``, 30 s.
    ///   - wait: How long to wait while another client holds the lock, or too few nodes can be reached. This is not a
    ///     limit for the whole call. With zero or less, the call does not wait for a holder. If competing clients split
    ///     the votes so that none has a quorum, the call retries even after this time, at most ten times and for 5 s
    ///     (on SQL and etcd, 13 s).
    ///   - reentrant: Whether the call may be nested in the body of another call for this lock. If true, `body` runs
    ///     immediately under the outer lease, which must satisfy `kind`; a minimum hold is rejected. If false, the
    ///     default, the function throws `alreadyHeld`. Other tasks wait for the lock, even if they were started in that
    ///     body.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - body: The work that needs the lock. Receives the lease as its argument.
    /// - Returns: The value that `body` returned.
    /// - Throws: The error that `body` threw; `CancellationError` if the task was cancelled before it had the lock; or
    ///   ``RedlockError`` with the code `heldByAnother`, `alreadyHeld`, `unavailable`, `accessDenied`, `expired`,
    ///   `lost`, `shutDown` or `invalidArgument`.
    public func withLock<Held, Value>(
        _ resource: some ResourceConvertible, _ kind: LockKind<Held>, ttl: Duration? = nil,
        waitingUpTo wait: Duration, reentrant: Bool = false, isolation: isolated (any Actor)? = #isolation,
        _ body: (Held) async throws -> Value
    ) async throws -> Value {
        let resource = resource.lockResource
        if reentrant, let outer = HeldLeases.lease(of: resource, by: self) {
            let lease = try outer.covering(resource, kind: kind)
            if let loss = await lease.lossOrLapse() { throw loss }
            return try await body(lease)
        }
        return try await acquireAndUse(resource, kind, ttl: ttl, waitingUpTo: wait, renewal: .scoped) { lease in
            try await run(body, under: lease, kind: kind, isolation: isolation)
        }
    }

    /// Runs `body` under the lock if no other client holds it. Does not wait for a holder, and otherwise behaves like
    /// ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    ///
    /// - Returns: The value that `body` returned; nil if another client holds the lock.
    /// - Throws: The same errors as `withLock`, except `heldByAnother`. If too few nodes are reachable, the call throws
    ///   instead of returning nil.
    public func withLockIfAvailable<Held, Value>(
        _ resource: some ResourceConvertible, _ kind: LockKind<Held>, ttl: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation, _ body: (Held) async throws -> Value
    ) async throws -> Value? {
        var hasBegun = false
        do {
            return try await withLock(resource, kind, ttl: ttl, waitingUpTo: .zero) {
                hasBegun = true
                return try await body($0)
            }
        } catch RedlockError.heldByAnother where !hasBegun {
            return nil
        }
    }

    /// Acquires the lock, for callers that cannot put their work into a closure. The caller must keep a reference to
    /// the lease, and release it when the work is done.
    ///
    /// The function checks that the lease is valid just before returning it. If the task is cancelled, no key is
    /// left behind.
    ///
    /// - Parameters:
    ///   - resource: The resource to lock, or several: `["a", "b"]` (see ``Resource``).
    ///   - kind: The kind of lock. Default: exclusive, without a fencing token.
    ///   - ttl: How long the lock lasts unless it is renewed: 10 ms (on etcd 5 s) to 24 hours. Default:
    ///     ``Configuration/ttl``, 30 s.
    ///   - wait: As in ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    ///   - autoRenew: Whether the lease is renewed automatically: after a third of its TTL, and at least every 5 s.
    ///     Default true. If false, call ``Lease/extend(ttl:)``.
    /// - Throws: `CancellationError`; or ``RedlockError`` with the code `heldByAnother`, `alreadyHeld`, `unavailable`,
    ///   `expired`, `shutDown`, `accessDenied` or `invalidArgument`.
    public func acquire<Held>(
        _ resource: some ResourceConvertible, _ kind: LockKind<Held> = .exclusive, ttl: Duration? = nil,
        waitingUpTo wait: Duration, autoRenew: Bool = true
    ) async throws -> Held {
        let resource = resource.lockResource
        let renewal: AutoRenewal = autoRenew ? .on : .off
        return try await acquireAndUse(resource, kind, ttl: ttl, waitingUpTo: wait, renewal: renewal) { lease in
            guard await lease.isValidAfterCheck() else { return nil }
            lease.keepMinimumHold(kind)
            return lease
        }
    }

    /// Acquires the lock if no other client holds it. Does not wait for a holder, and otherwise behaves like
    /// ``acquire(_:_:ttl:waitingUpTo:autoRenew:)``.
    ///
    /// - Returns: The lease; nil if another client holds the lock.
    /// - Throws: The same errors as `acquire`, except `heldByAnother`. If too few nodes are reachable, the call throws
    ///   instead of returning nil.
    public func tryAcquire<Held>(
        _ resource: some ResourceConvertible, _ kind: LockKind<Held> = .exclusive, ttl: Duration? = nil,
        autoRenew: Bool = true
    ) async throws -> Held? {
        do {
            return try await acquire(resource, kind, ttl: ttl, waitingUpTo: .zero, autoRenew: autoRenew)
        } catch RedlockError.heldByAnother {
            return nil
        }
    }

    /// Acquires the lock, and returns what `use` makes of the lease.
    ///
    /// A lease can expire before its work starts, for example while this process is paused. So `use` must check the
    /// lease, and return nil if it is invalid. The function then releases that lease, and acquires the lock again
    /// within the original `wait`. If `use` returns a value or throws, `use` is responsible for the release.
    ///
    /// - Throws: The errors of `use`, and those of ``acquire(_:_:ttl:waitingUpTo:autoRenew:)``.
    package func acquireAndUse<Held, Value>(
        _ resource: Resource, _ kind: LockKind<Held>, ttl: Duration?, waitingUpTo wait: Duration,
        renewal: AutoRenewal, _ use: (Held) async throws -> Value?
    ) async throws -> Value {
        let deadline = self.deadline(after: wait)
        while true {
            let lease = try await acquire(resource, kind, ttl: ttl, until: deadline, renewal: renewal)
            if let value = try await use(lease) { return value }
            try await giveUp(lease, until: deadline)
        }
    }

    /// Acquires the lock. The returned lease may already have expired by the time this task resumes.
    package func acquire<Held>(
        _ resource: Resource, _ kind: LockKind<Held> = .exclusive, ttl: Duration?, until deadline: Instant,
        renewal: AutoRenewal
    ) async throws -> Held {
        let ttl = ttl ?? configuration.ttl
        let details = try makeRequest(for: resource, kind: kind, ttl: ttl, until: deadline, renewal: renewal)
        guard details.minimumHold != nil else { return try await acquire(resource, as: details) }
        return try await acquire(holding: details) { try await acquire(resource, as: details) }
    }

    private func acquire<Held: Lease>(_ resource: Resource, as details: AcquireRequest) async throws -> Held {
        let driver = try driver(for: details, of: resource)
        try WaitScope.check()
        let request = LockRequest()
        driver.post(.acquire(request, resource, details))
        await WaitScope.suspend(on: driver.time, interrupt: { request.cancel(at: driver) }) { request.suspend($0) }
        let lease: Held
        do {
            lease = try request.takeLease(Held.self, of: resource, ttl: details.ttl, from: self, driver: driver)
        } catch {
            guard error.code == .cancelled else { throw error }
            try WaitScope.check()
            throw CancellationError()
        }
        if details.announcedText != nil { await announce(lease) }
        do { try WaitScope.check() } catch {
            await lease.release()
            throw error
        }
        return lease
    }

    /// Releases a lease that expired or was lost before the holder's work started. If the function returns, the caller
    /// can try to acquire the lock again.
    ///
    /// - Throws: ``RedlockError`` with the code `expired` if the deadline has passed, or `shutDown` if the client is
    ///   shutting down.
    private func giveUp(_ lease: Lease, until deadline: Instant) async throws(RedlockError) {
        let loss = await lease.lossOrLapse()
        await lease.release()
        if let loss, loss.code == .shutDown { throw loss }
        guard driver.clock.now() >= deadline else { return }
        let reason = loss.map { ": \($0.message)" } ?? ""
        throw RedlockError(
            .expired, "the lease ended before the work could start\(reason)", resource: lease.resource,
            votes: loss?.votes ?? [])
    }

    /// Returns the deadline for a wait that starts now. A negative `wait` is treated as zero.
    package func deadline(after wait: Duration) -> Instant { driver.clock.now() + Nanoseconds(max(wait, .zero)) }

    /// Validates the arguments, and builds the acquire request for the engine.
    private func makeRequest(
        for resource: Resource, kind: LockKind<some Lease>, ttl: Duration, until deadline: Instant, renewal: AutoRenewal
    ) throws -> AcquireRequest {
        let isSeveral = resource.isSeveral
        let key = try isSeveral ? configuration.listKey(of: resource) : configuration.key(of: resource)
        try configuration.checkTTL(ttl, of: resource)
        var details = plainRequest
        details.key = key
        details.ttl = Nanoseconds(ttl)
        details.deadline = deadline
        details.autoRenew = renewal != .off
        details.isScoped = renewal == .scoped
        details.mode = isSeveral ? .several : .exclusive
        details.endsIfDenied = !hasChangingCredentials
        var hasFencing = kind.isFenced || configuration.fencing
        try kind.apply(to: &details, hasFencing: &hasFencing, resource: resource)
        if hasFencing { details.wallClock = WallClockReading(microseconds: driver.clock.wall, at: driver.clock.now()) }
        if let problem = stores?.problem(with: details, lists: lists) {
            throw RedlockError(.invalidArgument, problem, resource: resource)
        }
        guard HeldLeases.lease(of: resource, by: self) == nil else {
            throw RedlockError(
                .alreadyHeld,
                "this task already holds the lock; use the existing lease, or call `withLock` with `reentrant: true`",
                resource: resource)
        }
        return details
    }

    /// Shuts the client down: waiting calls fail, holders are told to stop, and the connections are closed. No `lost`
    /// event is reported.
    ///
    /// The client cancels the `body` closure of each lock, job and leader. It renews each lock until the body stops,
    /// however long that takes. If the body of `withLock` still returns under a valid lock, the call returns its value.
    /// In all other cases, the call that ran the body throws `shutDown`.
    ///
    /// A lease from ``acquire(_:_:ttl:waitingUpTo:autoRenew:)`` is not renewed any more: release it, or the function
    /// waits until it expires.
    ///
    /// The function waits until all leases have ended. It then waits up to 3 s for the nodes to confirm the releases.
    /// Retries can add 5 s for a release (13 s on SQL and etcd), or one TTL for storing a run's success or a minimum
    /// hold. A call from a running body, or from a task that the body has started, only starts the shutdown and returns
    /// at once, because the body may be waiting for it. A detached task waits as any other caller does.
    ///
    /// If you never call this function, the client shuts down in the background once it and its leases are deallocated.
    public func shutdown() async {
        for driver in drivers { driver.post(.shutdown(nil)) }
        guard !HeldLeases.ofEnclosingBodies.contains(where: { $0.redlock === self }) else { return }
        for driver in drivers { await Suspension.wait(on: driver.time) { driver.post(.shutdown($0)) } }
        await OpenHandshakes.finish()
    }
}
