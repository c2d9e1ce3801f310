internal import RedlockCore
internal import RedlockPlatform

/// The leases that the current task holds. Used to detect a nested request for the same lock, which would deadlock.
///
/// The body of `withLock` also holds its caller's leases. If the body starts a new task, that task holds none of them,
/// and waits for the lock like any other caller.
struct HeldLeases: Sendable {
    @TaskLocal private static var inherited: HeldLeases?

    /// The address of the task that holds the leases. Set to nil when the body finishes, because another task may then
    /// reuse the address.
    private let task: Locked<Int?>
    private let leases: [Lease]
    /// The leases of the bodies from which this task descends, even through other tasks.
    private let enclosing: [Lease]

    private static var currentTask: Int? { unsafe withUnsafeCurrentTask { unsafe $0?.hashValue } }

    static var ofThisTask: [Lease] {
        guard let inherited, inherited.task.withLock({ $0 }) == currentTask else { return [] }
        return inherited.leases.filter { !$0.state.releaseBegun }
    }

    /// The leases of the bodies that are still running, and in which the current task runs or was started.
    static var ofEnclosingBodies: [Lease] {
        guard let inherited else { return [] }
        return (inherited.enclosing + inherited.leases).filter { !$0.state.withLock { $0.hasBodyEnded } }
    }

    /// Returns the current task's lease from `redlock` that has at least one resource in common with `resource`; nil if
    /// there is none.
    static func lease(of resource: Resource, by redlock: Redlock) -> Lease? {
        ofThisTask.last { $0.redlock === redlock && $0.resource.overlaps(resource) }
    }

    /// Runs `body` in the current task, and records that this task holds `leases` meanwhile.
    static func holding(_ leases: [Lease], isolation: isolated (any Actor)?, _ body: () async throws -> Void)
        async throws
    {
        let held = HeldLeases(task: Locked(currentTask), leases: leases, enclosing: ofEnclosingBodies)
        defer { held.task.withLock { $0 = nil } }
        try await $inherited.withValue(held) {
            // Capture `isolation`, or this closure and `body` would run off the caller's actor. The compiler does
            // not warn about that.
            _ = isolation
            try await body()
        }
    }
}

extension Redlock.Lease {
    /// Returns this lease for use by a reentrant call. Throws `alreadyHeld` if the lease does not cover the requested
    /// resources and kind of lock.
    func covering<Held>(_ wanted: Resource, kind: LockKind<Held>) throws(RedlockError) -> Held {
        try kind.check(wanted)
        guard kind.isCovered(by: mode), let lease = self as? Held else {
            throw RedlockError(
                .alreadyHeld,
                "this task holds it as \(mode.name); release it before acquiring a different kind of lock",
                resource: resource)
        }
        guard resource.includes(wanted) else {
            throw RedlockError(
                .alreadyHeld,
                "this task holds only '\(resource)'; release that lock before acquiring all the resources together",
                resource: wanted)
        }
        return lease
    }
}
