internal import RedlockCore

/// The leases whose bodies run around the current code: the task that asks, and those that it was started from.
///
/// Tasks inherit them. A task that outlives the body has them too, so a released lease does not count.
enum HeldLeases {
    @TaskLocal static var ofThisTask: [Lease] = []

    /// Returns the lease of the resource, or of one of several, if the current task holds it by this instance; otherwise nil.
    static func lease(of resource: Resource, by redlock: Redlock) -> Lease? {
        ofThisTask.last { $0.redlock === redlock && $0.resource.overlaps(resource) && !$0.state.releaseBegun }
    }
}

extension Redlock {
    /// Fails if the current task holds the resource: it would wait for itself.
    func checkNotHeldHere(_ resource: Resource) throws(RedlockError) {
        guard HeldLeases.lease(of: resource, by: self) != nil else { return }
        throw RedlockError(
            .alreadyHeld,
            "this task holds it already: use the lease that the body got, or ask for it with `reentrant: true`",
            resource: resource)
    }

    /// Runs `body` under a lease that the current task holds already. The lease is not released.
    func join<Value: Sendable>(
        _ lease: Lease, for resource: Resource, _ kind: LockKind, _ body: @Sendable (Lease) async throws -> Value
    ) async throws -> Value {
        try kind.check(resource)
        guard kind.isCovered(by: lease.mode) else {
            throw RedlockError(
                .alreadyHeld,
                "this task holds it as \(lease.mode.name), and has to release that before it can have this kind of lock",
                resource: lease.resource)
        }
        guard lease.resource.includes(resource) else {
            throw RedlockError(
                .alreadyHeld,
                "this task holds only '\(lease.resource)' of it, and has to release that before it can have all",
                resource: resource)
        }
        if let loss = await lease.lossOrLapse() { throw loss }
        let outcome: Result<Value, any Error>
        do { outcome = .success(try await body(lease)) } catch { outcome = .failure(error) }
        if let loss = await lease.lossOrLapse() { throw loss }
        return try outcome.get()
    }
}
