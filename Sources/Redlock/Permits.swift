internal import RedlockCore

extension Redlock {
    /// Runs `body` while it holds one of a number of permits, otherwise like ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    ///
    /// There are never more holders than permits. ``Lease/permit`` is the number of the permit.
    ///
    /// ```swift
    /// try await redlock.withPermit("licences", of: 10, ttl: .seconds(10), waitingUpTo: .seconds(60)) { lease in
    ///     try await simulate(licence: lease.permit)
    /// }
    /// ```
    ///
    /// - Parameters:
    ///   - resource: The name of the pool.
    ///   - count: The number of permits, 1 to 256. All clients must name the same number. While somebody holds a permit,
    ///     another number is an error that names the right one.
    ///   - ttl: How long a permit outlives a client that dies: within ``Configuration/ttlLimits``. Default 10 s.
    ///   - wait: How long to wait for a permit; zero or more. Default zero: it fails if none is free.
    ///   - reentrant: What happens if the calling task holds a permit of this pool already. If true, `body` runs under that
    ///     permit. If false, the default, the function throws `alreadyHeld`.
    ///   - isolation: The actor that `body` runs on. Default: the caller's.
    ///   - body: The work that needs the permit. Its argument is the lease.
    /// - Returns: The value that `body` returned.
    /// - Throws: The same as ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    public func withPermit<Value>(
        _ resource: some ResourceConvertible, of count: Int, ttl: Duration = .seconds(10),
        waitingUpTo wait: Duration = .zero, reentrant: Bool = false, isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        try await withLock(resource, .permit(of: count), ttl: ttl, waitingUpTo: wait, reentrant: reentrant, body)
    }
}

extension Lease {
    /// The number of the permit, counted from zero; nil for a lock without permits. No other holder has the same number.
    public var permit: Int? {
        if case .permit(let number, _) = mode { Int(number) } else { nil }
    }
}
