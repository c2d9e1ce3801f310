package import NodeLinks
package import RedlockCore
internal import RedlockRedis

/// A lock over several independent Redis (or Valkey) nodes. A client holds it when more than half of the nodes granted
/// it.
///
/// One instance serves a process. It connects to every node once, and any number of tasks may use it.
///
/// ```swift
/// let redlock = try Redlock(nodes: ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"])
///
/// // Waits up to 30 s for the lock. Without `waitingUpTo` it does not wait.
/// let receipt = try await redlock.withLock("invoice:42", ttl: .seconds(10), waitingUpTo: .seconds(30)) { lease in
///     // The lock is extended while this runs. If it is lost, this task is cancelled before the lock expires.
///     try await charge()
/// }
///
/// await redlock.shutdown()
/// ```
///
/// The algorithm is from the Redis documentation, "Distributed locks with Redis". The nodes must be independent of
/// each other. A primary with its replicas, a set of Sentinels or a whole cluster is one node. With one node, it is the plain lock on a single server.
public final class Redlock: Sendable {
    /// The settings that the instance was created with.
    public let configuration: Configuration
    /// The endpoints of the nodes, in the order given; without users and passwords. A node of two lists is here once.
    public let nodes: [String]
    /// The number of votes that make a quorum: more than half of the nodes. For two lists, it is the least number of
    /// nodes that are more than half of each list.
    public let quorum: Int

    /// The databases that hold the keys, one for each node: its endpoint and the number or name of the database.
    package let databases: [String]

    /// See `Parameters.lists`.
    let lists: [NodeSet]
    /// What each node can do; nil if all can do everything.
    private let stores: [Capabilities]?
    var hasRedisNode: Bool { stores?.contains(.redis) ?? true }
    /// What all requests begin with, so that they share its options.
    let plainRequest: AcquireRequest
    /// One for each partition.
    let drivers: [Driver]
    /// The drivers of the instance that this one follows after a change of the nodes.
    let previous: [Driver]
    let lineage: Lineage

    /// Checks the arguments and starts to connect.
    ///
    /// An unreachable node is no error here: the instance tries to connect to it for as long as it lives.
    ///
    /// - Parameters:
    ///   - nodes: 1 to 15 URLs, each of another server: `redis://[[user]:password@]host[:port][/database]`, the
    ///     same with `rediss://` if the package trait `TLS` is on (``Configuration/tls``), or
    ///     `unix://[[user]:password@]/path[?db=database]`. With the package trait `PostgreSQL`, nodes may
    ///     also be `postgres://[user[:password]@]host[:port]/database`, with the trait `MySQL` the same with `mysql://`, and
    ///     with the trait `Etcd` `etcd://[user:password@]host[:port]`. One lock may have nodes of all stores.
    ///     Sentinels are `redis+sentinel://[[user]:password@]a:26379,b:26379,c:26379/NAME[/database]`. A cluster is the
    ///     URL of any member, or `redis+cluster://a,b,c`. `valkey://` and `valkeys://` mean the same as `redis://` and `rediss://`.
    ///   - old: The list that `nodes` replaces, while clients change from one to the other. Then every lock needs more
    ///     than half of the nodes of each list, and both have at most 15 nodes together. Default nil: the list does not
    ///     change. The project's docs/operations.md has the steps. A result of ``nodes(inList:named:)`` that has both
    ///     lists needs no `old`.
    ///   - configuration: Times, limits and observers. A value out of its range is an error.
    /// - Throws: ``RedlockError`` with the code `invalidArgument`, or with `system` if the process may not open another
    ///   file descriptor.
    public convenience init(
        nodes: [String], replacing old: [String]? = nil, configuration: Configuration = Configuration()
    ) throws(RedlockError) {
        try self.init(nodes: Self.entries(of: nodes, after: old), configuration: configuration, defect: nil)
    }

    /// - Parameters:
    ///   - defect: A safeguard that is turned off, for tests.
    ///   - previous: The instance that this one follows.
    convenience init(
        nodes: [String], configuration: Configuration, defect: Defect?, after previous: Redlock? = nil
    ) throws(RedlockError) {
        let given: NodeLists
        do throws(NodeAddress.ParseError) {
            given = try NodeLists(nodes, tls: configuration.tls.settings)
        } catch {
            throw RedlockError(.invalidArgument, error.description)
        }
        let addresses = given.addresses
        for address in addresses {
            if let failure = StoreLinks.prepare(address) {
                throw RedlockError(.invalidArgument, "the node \(address): \(failure)")
            }
        }
        try self.init(
            nodes: addresses.map(\.description), databases: addresses.map(\.databaseDescription), lists: given.lists,
            stores: addresses.map(\.store.capabilities),
            configuration: configuration, defect: defect, after: previous
        ) { StoreLinks.make(to: addresses, loop: $0, configuration, Partition($1, of: configuration.partitions)) }
    }

    /// Creates an instance on the nodes of any store.
    ///
    /// - Parameters:
    ///   - nodes: The nodes' names in messages.
    ///   - databases: See ``databases``.
    ///   - lists: The places of the nodes of the old and of the new list, while the list changes.
    ///   - stores: What each node can do.
    ///   - previous: The instance that this one follows.
    ///   - time: The clocks of the instance.
    ///   - links: Makes the links to the nodes, in the order of their names.
    package init(
        nodes: [String], databases: [String], lists: [NodeSet] = [], stores: [Capabilities] = [],
        configuration: Configuration,
        defect: Defect? = nil, after previous: Redlock? = nil, time: TimeSource = .machine,
        links: (EventLoop, _ partition: Int) -> ClientLinks
    ) throws(RedlockError) {
        var parameters = try configuration.parameters(nodes: nodes.count)
        parameters.lists = lists
        parameters.adapt(to: stores)
        self.lists = lists
        self.stores = stores.allSatisfy { $0 == .redis } ? nil : stores
        self.previous = previous?.drivers ?? []
        lineage = previous?.lineage ?? Lineage()
        quorum = parameters.quorum
        self.configuration = configuration
        self.nodes = nodes
        self.databases = databases
        plainRequest = AcquireRequest(
            key: [], ttl: .zero, deadline: .distantFuture, maximumAttempts: configuration.maximumAttempts,
            maximumHold: configuration.maximumHold.map { Nanoseconds($0) })
        let observers = previous?.driver.observers ?? Observers(configuration.observers)
        let isPartitioned = configuration.partitions > 1
        var drivers: [Driver] = []
        do throws(EventLoop.SystemError) {
            for partition in 0..<configuration.partitions {
                let loop = try EventLoop(time: time)
                let links = links(loop, partition)
                if links.confirmations == nil { parameters.confirmed = NodeSet() }
                let names = isPartitioned ? nodes.map { "\($0)#\(partition)" } : nodes
                let driver = Driver(links, nodes: names, loop: loop, parameters, defect: defect, observers: observers)
                try driver.start(connectingOnDemand: isPartitioned)
                drivers.append(driver)
            }
        } catch {
            for driver in drivers { driver.post(.shutdown(nil), here: false) }
            throw RedlockError(.system, error.description)
        }
        self.drivers = drivers
    }

    deinit {
        for driver in drivers { driver.post(.shutdown(nil), here: false) }
    }

    /// An executor that runs tasks on the coordinator's own thread, for tasks that lock often and do little else.
    ///
    /// ```swift
    /// try await withTaskExecutorPreference(redlock.taskExecutor) {
    ///     let lease = try await redlock.acquire("invoice:42", ttl: .seconds(10), waitingUpTo: .seconds(30))
    ///     await lease.release()
    /// }
    /// ```
    ///
    /// Such a task sends its commands and gets its answers without waking another thread. So a cycle takes less time
    /// and less CPU (docs/performance.md has figures). **The task must neither block nor compute for long**: meanwhile
    /// the coordinator receives no answers, extends no leases and reports no losses.
    /// The body of ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)`` is a
    /// task of its own, and runs elsewhere. So does all code of actors: a task leaves the thread while it is on an actor.
    /// After ``shutdown()`` the tasks run on the global executor.
    public var taskExecutor: any TaskExecutor { driver.loop }
}

// MARK: - Locking

extension Redlock {
    /// Acquires the lock, runs `body` while extending the lock, and releases it at the end.
    ///
    /// The function reads the clock right before `body` starts. If the lease is over by then, because this process was
    /// paused after the grant, `body` does not start. The lease is released, and the function waits for the lock again
    /// until the same deadline.
    ///
    /// If the lease cannot be kept, the task that runs `body` is cancelled before the validity ends,
    /// ``Configuration/lossMargin`` ahead. When `body` has returned, the function throws an error with the code `lost`,
    /// whatever `body` returned or threw. So `body` must heed cancellation. It runs in a task of its own, with the
    /// task-local values and the priority of the caller. If the caller is cancelled, that task is cancelled too.
    ///
    /// `body` runs on the caller's actor. So it may change the actor's properties, and use and return values that are not
    /// `Sendable`.
    ///
    /// - Parameters:
    ///   - resource: The name to lock, or several: `["a", "b"]` (see ``Resource``).
    ///   - kind: What the lock excludes. Default: every other holder.
    ///   - ttl: How long the lock outlives a client that dies: within ``Configuration/ttlLimits``. Default 10 s.
    ///   - wait: How long to wait while another client holds the lock, or too few nodes can be reached; zero or more.
    ///     The default, zero, does not wait for a holder. After this time the request asks again only while contenders
    ///     split the votes, ten times at most. An overloaded process throws `unavailable` at once if this time will not be enough.
    ///   - reentrant: What happens if the calling task holds the lock already, because it runs in the body of another call. If
    ///     true, `body` runs at once under that lease, which the outer call releases. That lease must be of the same kind, or
    ///     exclusive for a reader; the inner call can have no minimum hold. If false, the default, the function throws
    ///     `alreadyHeld` at once, because the task would wait for itself.
    ///
    ///     A task that was started in the outer body counts as running in it. The outer call keeps the lock until the inner
    ///     `body` has ended too. It cancels the inner `body` if the lock is lost, or if it fails or is cancelled itself.
    ///     **Bodies under one lease do not exclude each other**: those of two such tasks run at the same time.
    ///   - isolation: The actor that `body` runs on. Default: the caller's.
    ///   - body: The work that needs the lock. Its argument is the lease.
    /// - Returns: The value that `body` returned.
    /// - Throws: The error that `body` threw; `CancellationError` if the task was cancelled before it had the lock;
    ///   or ``RedlockError`` with the code `heldByAnother`, `alreadyHeld`, `unavailable`, `expired`, `lost`, `shutDown` or
    ///   `invalidArgument`. A reentrant call throws `released` if the lease was released by hand while `body` ran.
    public func withLock<Value>(
        _ resource: some ResourceConvertible, _ kind: LockKind = .exclusive, ttl: Duration = .seconds(10),
        waitingUpTo wait: Duration = .zero, reentrant: Bool = false, isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        let resource = resource.lockResource
        if reentrant, let lease = HeldLeases.lease(of: resource, by: self),
            let value = try await lease.join(for: resource, kind, isolation: isolation, body)
        {
            return value
        }
        var wait = try self.wait(upTo: wait, for: resource)
        while true {
            let lease: Lease
            do throws(RedlockError) {
                lease = try await acquire(resource, kind, ttl: ttl, &wait, extendingItself: true)
            } catch {
                // Throw what `body` would have thrown, so that callers have one error to catch for one cancellation.
                throw error.code == .cancelled ? CancellationError() : error as any Error
            }
            if let value = try await run(body, under: lease, kind, isolation: isolation) { return value }
            try await giveUp(lease, &wait)
        }
    }

    /// Runs `body` under the lock if no other client holds it, as ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)`` does, and does not wait
    /// for it.
    ///
    /// - Returns: What `body` returned; nil if another client holds the lock.
    /// - Throws: The same as ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``, except `heldByAnother`.
    public func withLockIfAvailable<Value>(
        _ resource: some ResourceConvertible, _ kind: LockKind = .exclusive, ttl: Duration = .seconds(10),
        isolation: isolated (any Actor)? = #isolation, _ body: (Lease) async throws -> Value
    ) async throws -> Value? {
        let resource = resource.lockResource
        var wait = try self.wait(upTo: .zero, for: resource)
        let lease: Lease
        do throws(RedlockError) {
            // Not by `tryLock`, because a minimum hold must apply only once `body` begins.
            lease = try await acquire(resource, kind, ttl: ttl, &wait, extendingItself: true)
        } catch {
            if error.code == .heldByAnother { return nil }
            throw error.code == .cancelled ? CancellationError() : error as any Error
        }
        if let value = try await run(body, under: lease, kind, isolation: isolation) { return value }
        try await giveUp(lease, &wait)
        return nil
    }

    /// Acquires the lock, for callers that cannot put their work into a closure. The caller releases the lease.
    ///
    /// The lease is valid when the function returns, as far as a process can know. If the lease was over before this
    /// task continued, it is released, and the function waits for the lock again until the same deadline.
    ///
    /// If the task is cancelled, the function throws, and no key is left behind.
    ///
    /// - Parameters:
    ///   - resource: The name to lock, or several: `["a", "b"]` (see ``Resource``).
    ///   - kind: What the lock excludes. Default: every other holder.
    ///   - ttl: How long the lock lasts unless it is extended: within ``Configuration/ttlLimits``.
    ///   - wait: How long to wait while another client holds the lock, or too few nodes can be reached; zero or more.
    ///     The default, zero, does not wait for a holder. After this time the request asks again only while contenders
    ///     split the votes, ten times at most. An overloaded process throws `unavailable` at once if this time will not be enough.
    ///   - extendingItself: Whether the lease is extended by itself, at every third of its ttl, until it is released,
    ///     lost, or held for ``Configuration/maximumHold``. Default false: call ``Lease/extend(ttl:)``.
    /// - Throws: ``RedlockError`` with the code `heldByAnother`, `alreadyHeld`, `unavailable`, `expired`, `cancelled`, `shutDown`
    ///   or `invalidArgument`.
    public func acquire(
        _ resource: some ResourceConvertible, _ kind: LockKind = .exclusive, ttl: Duration,
        waitingUpTo wait: Duration = .zero, extendingItself: Bool = false
    ) async throws(RedlockError) -> Lease {
        let resource = resource.lockResource
        var wait = try self.wait(upTo: wait, for: resource)
        while true {
            let lease = try await acquire(resource, kind, ttl: ttl, &wait, extendingItself: extendingItself)
            if await lease.isValidAfterCheck() {
                lease.beginWork(kind)
                return lease
            }
            try await giveUp(lease, &wait)
        }
    }

    /// Acquires the lock if no other client holds it, and does not wait for it. The caller releases the lease.
    ///
    /// - Parameters:
    ///   - resource: What to lock.
    ///   - kind: What the lock excludes. Default: every other holder.
    ///   - ttl: How long the lock lasts unless it is extended: within ``Configuration/ttlLimits``.
    ///   - extendingItself: Whether the lease is extended by itself, as ``acquire(_:_:ttl:waitingUpTo:extendingItself:)`` has it.
    /// - Returns: Nil if another client holds the lock.
    /// - Throws: The same as ``acquire(_:_:ttl:waitingUpTo:extendingItself:)``, except `heldByAnother`.
    public func tryLock(
        _ resource: some ResourceConvertible, _ kind: LockKind = .exclusive, ttl: Duration,
        extendingItself: Bool = false
    ) async throws(RedlockError) -> Lease? {
        do throws(RedlockError) {
            return try await acquire(resource, kind, ttl: ttl, extendingItself: extendingItself)
        } catch {
            guard error.code == .heldByAnother else { throw error }
            return nil
        }
    }

    /// Acquires the lock, and returns a lease that may be over before this task continues.
    ///
    /// If the work must not begin on such a lease, the caller checks the lease and calls ``giveUp(_:_:)``.
    @inline(__always)
    package func acquire(
        _ resource: Resource, _ kind: LockKind = .exclusive, ttl: Duration, _ wait: inout Wait, extendingItself: Bool
    ) async throws(RedlockError) -> Lease {
        let (request, driver) = try post(resource, kind, ttl: ttl, wait, extendingItself: extendingItself)
        await withTaskCancellationHandler {
            await Suspension.wait { request.suspend($0) }
        } onCancel: {
            request.cancel(at: driver)
        }
        return try lease(request, from: driver, of: resource, ttl: ttl, &wait)
    }

    /// Releases a lease that was over, or lost, before its holder began.
    ///
    /// - Throws: ``RedlockError`` with the code `expired` if no time or no attempt is left to acquire the lock again.
    package func giveUp(_ lease: Lease, _ wait: inout Wait) async throws(RedlockError) {
        let loss = await lease.lossOrLapse()
        await lease.release()
        let isSpent = wait.attemptsLeft.map { $0 <= 0 } ?? false
        guard isSpent || driver.clock.now() >= wait.deadline else { return }
        let reason = loss.map { ": \($0.message)" } ?? ""
        throw RedlockError(
            .expired, "the lease ended before its holder could begin\(reason)", resource: lease.resource,
            votes: loss?.votes ?? [])
    }

    /// Checks the arguments and posts the request. The answer may come before the function returns.
    ///
    /// It is not inlined, and neither is ``lease(_:from:of:ttl:_:)``. Otherwise its local variables would take space in the frame
    /// of each waiting task.
    @inline(never)
    private func post(
        _ resource: Resource, _ kind: LockKind, ttl: Duration, _ wait: Wait, extendingItself: Bool
    ) throws(RedlockError) -> (LockRequest, Driver) {
        let isSeveral = resource.isSeveral
        let key = try isSeveral ? configuration.listKey(of: resource) : configuration.key(of: resource)
        try configuration.checkTTL(ttl, resource)
        var details = plainRequest
        (details.key, details.ttl, details.deadline) = (key, Nanoseconds(ttl), wait.deadline)
        (details.extendsItself, details.mode) = (extendingItself, isSeveral ? .several : .exclusive)
        if details.maximumAttempts != wait.attemptsLeft { details.maximumAttempts = wait.attemptsLeft }
        var hasFencing = configuration.fencing
        try kind.apply(to: &details, hasFencing: &hasFencing, resource)
        if hasFencing { details.wallClock = WallClockReading(microseconds: driver.clock.wall, at: driver.clock.now()) }
        if let objection = stores?.objection(to: details, lists: lists) {
            throw RedlockError(.invalidArgument, objection, resource: resource)
        }
        try checkNotHeldHere(resource)
        guard !Task.isCancelled else { throw cancelled(resource) }
        let (request, driver) = (LockRequest(), try driver(for: details, of: resource))
        driver.post(.acquire(request, resource, details))
        return (request, driver)
    }

    @inline(never)
    private func lease(
        _ request: LockRequest, from driver: Driver, of resource: Resource, ttl: Duration, _ wait: inout Wait
    ) throws(RedlockError) -> Lease {
        let (lease, attempts) = try request.takeLease(of: resource, ttl: Nanoseconds(ttl), from: self, driver)
        wait.attemptsLeft? -= attempts
        // The lock was granted, but the task was cancelled before it continued. The lease is released because nothing
        // refers to it.
        guard !Task.isCancelled else { throw cancelled(resource) }
        return lease
    }

    func cancelled(_ resource: Resource) -> RedlockError {
        RedlockError(.cancelled, Refusal.Reason.cancelled.message, resource: resource)
    }

    /// Shuts down: waiting callers are refused, holders learn that their leases are lost, and the connections are
    /// closed.
    ///
    /// A lease keeps its keys until its holder releases it or its validity is over: the bodies of
    /// ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)`` are cancelled, and finish under the lock. The function returns when all
    /// leases have ended, and the nodes have confirmed the releases or the node timeout has passed. So release the
    /// leases that you got from ``acquire(_:_:ttl:waitingUpTo:extendingItself:)``; otherwise the function waits until
    /// they expire. A marker or a minimum hold that the nodes do not confirm can add one ttl.
    ///
    /// If nobody calls it, the same happens in the background when the instance and its leases no longer exist.
    public func shutdown() async {
        for driver in drivers.dropFirst() { driver.post(.shutdown(nil)) }
        for driver in drivers { await Suspension.wait { driver.post(.shutdown($0)) } }
    }
}
