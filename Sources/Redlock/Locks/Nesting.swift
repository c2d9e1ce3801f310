internal import RedlockCore
internal import RedlockPlatform

/// The leases under which the current task runs, so that it does not wait for itself.
///
/// A body runs in a task of its own, which counts as its caller's task. Every other task inherits the task-local value too, but does
/// not own it: such a task waits for the lock like anybody else.
struct HeldLeases: Sendable {
    @TaskLocal private static var inherited: HeldLeases?

    /// Nil once the body has ended, because another task may then get the same address.
    private let task: Locked<Int?>
    private let leases: [Lease]

    private static var currentTask: Int? { unsafe withUnsafeCurrentTask { unsafe $0?.hashValue } }

    static var ofThisTask: [Lease] {
        guard let inherited, inherited.task.withLock({ $0 }) == currentTask else { return [] }
        return inherited.leases.filter { !$0.state.releaseBegun }
    }

    /// The lease of the resource, or of one of several, if the current task holds it by this instance.
    static func lease(of resource: Resource, by redlock: Redlock) -> Lease? {
        ofThisTask.last { $0.redlock === redlock && $0.resource.overlaps(resource) }
    }

    /// Runs `body` in the current task, which holds these leases.
    static func holding<Value>(
        _ leases: [Lease], isolation: isolated (any Actor)?, _ body: () async throws -> Value
    ) async throws -> Value {
        let held = HeldLeases(task: Locked(currentTask), leases: leases)
        defer { held.task.withLock { $0 = nil } }
        return try await $inherited.withValue(held) {
            // Without the capture, this closure leaves the actor, and so does `body`. The compiler does not notice.
            _ = isolation
            return try await body()
        }
    }
}

extension Redlock.Lease {
    /// Returns this lease for a reentrant call, if it gives all that the call asks for.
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
