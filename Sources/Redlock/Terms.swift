package import RedlockCore

/// What a request asks for beside a resource and its times.
package struct Terms: Sendable {
    package var mode: Mode = .exclusive
    /// See ``Redlock/withLock(_:ttl:waitingUpTo:holdingAtLeast:_:)``.
    package var minimumHold: Duration?
    /// Whether the lease is a leader's: with a fencing token and without a maximum hold, whatever the configuration says.
    package var isLeading = false

    package init(mode: Mode = .exclusive, minimumHold: Duration? = nil, isLeading: Bool = false) {
        self.mode = mode
        self.minimumHold = minimumHold
        self.isLeading = isLeading
    }

    /// The numbers of permits that a resource may have.
    package static let permits = 1...Limits.permits

    /// For a reader, beside others.
    package static let shared = Terms(mode: .shared)

    /// For one of several holders.
    package static func permit(of count: Int) throws(RedlockError) -> Terms {
        guard permits.contains(count) else {
            throw RedlockError(
                .invalidArgument, "the number of permits is \(count); it must be from 1 to \(Limits.permits)")
        }
        return Terms(mode: .permit(slot: 0, of: UInt16(count)))
    }

    /// For the work of a slot: see ``Redlock/once(_:slot:ttl:waitingUpTo:rememberedFor:_:)``.
    package static let once = Terms(mode: .once)

    /// The longest minimum hold, and the longest time for which nodes remember that work is done: 366 days.
    package static let longest = Duration.seconds(366 * 86_400)

    func check(_ resource: Resource) throws(RedlockError) {
        guard let minimumHold, !(.zero...Self.longest).contains(minimumHold) else { return }
        throw RedlockError(
            .invalidArgument, "the minimum hold is \(minimumHold); it must be from zero to 366 days", resource: resource
        )
    }
}

extension Redlock {
    /// Acquires the lock by the terms and runs `body`, as ``withLock(_:ttl:waitingUpTo:reentrant:_:)`` does.
    ///
    /// - Parameter remembered: See ``run(_:under:_:remembered:)``.
    func withLock<Value: Sendable>(
        _ resource: Resource, ttl: Duration, waitingUpTo wait: Duration, _ terms: Terms, remembered: Duration? = nil,
        _ body: @escaping @Sendable (Lease) async throws -> Value
    ) async throws -> Value {
        var wait = try self.wait(upTo: wait, for: resource)
        while true {
            let lease: Lease
            do throws(RedlockError) {
                lease = try await acquire(resource, ttl: ttl, &wait, extendingItself: true, terms)
            } catch {
                throw error.code == .cancelled ? CancellationError() : error as any Error
            }
            if let value = try await run(body, under: lease, terms, remembered: remembered) { return value }
            try await giveUp(lease, &wait)
        }
    }
}

// MARK: - Minimum hold

extension Redlock {
    /// Runs `body` under the lock, as ``withLock(_:ttl:waitingUpTo:reentrant:_:)`` does, and keeps other clients out for a
    /// minimum time, even if `body` ends earlier.
    ///
    /// The release leaves the rest of the time on the nodes in place of deleting the keys. So a job that several machines
    /// start at about the same time runs once, even if it takes a second and a clock is minutes late:
    ///
    /// ```swift
    /// try await redlock.withLock("report", ttl: .seconds(10), holdingAtLeast: .seconds(840)) { _ in
    ///     try await report()
    /// }
    /// ```
    ///
    /// The minimum applies once `body` has begun, even if it throws. Choose it shorter than the job's period: with the same
    /// length, the next run finds the lock still held.
    ///
    /// If this process dies, the lock expires with its ttl. Nodes that are restarted without their data forget the rest of
    /// the time: see "Work that is done once" in docs/algorithm.md.
    ///
    /// - Parameters:
    ///   - resource: The name to lock.
    ///   - ttl: How long the lock outlives a client that dies: within ``Configuration/ttlLimits``.
    ///   - wait: How long to wait while another client holds the lock; zero or more. Default zero.
    ///   - minimum: For how long nobody else gets the lock, from its acquisition: zero to 366 days.
    ///   - body: The work that needs the lock. Its argument is the lease.
    /// - Returns: The value that `body` returned.
    /// - Throws: The same as ``withLock(_:ttl:waitingUpTo:reentrant:_:)``.
    public func withLock<Value: Sendable>(
        _ resource: Resource, ttl: Duration, waitingUpTo wait: Duration = .zero, holdingAtLeast minimum: Duration,
        _ body: @escaping @Sendable (Lease) async throws -> Value
    ) async throws -> Value {
        try await withLock(resource, ttl: ttl, waitingUpTo: wait, Terms(minimumHold: minimum), body)
    }
}
