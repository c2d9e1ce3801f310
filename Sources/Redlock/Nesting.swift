internal import RedlockCore

/// The leases whose bodies run around the current code: the task that asks, and those that it was started from.
///
/// Tasks inherit them. A task that outlives the body has them too, so a lease whose bodies have ended does not
/// count.
enum HeldLeases {
    @TaskLocal static var ofThisTask: [Lease] = []

    /// Returns the lease of the resource, or of one of several, if the current task holds it by an instance of the same
    /// lineage; otherwise nil.
    static func lease(of resource: Resource, by redlock: Redlock) -> Lease? {
        ofThisTask.last { lease in
            lease.redlock.lineage === redlock.lineage && lease.resource.overlaps(resource)
                && lease.state.withLock { $0.canBeJoined }
        }
    }
}

extension Redlock {
    /// Fails if the current task holds the resource: it would wait for itself.
    func checkNotHeldHere(_ resource: Resource) throws(RedlockError) {
        guard HeldLeases.lease(of: resource, by: self) != nil else { return }
        throw RedlockError(
            .alreadyHeld,
            "this task holds it already: use the lease that the body got, or call `withLock` or `withPermit` with "
                + "`reentrant: true`",
            resource: resource)
    }
}

// MARK: - The outer body

extension Lease {
    /// Runs the body that the lease was acquired for. Returns when it has ended, and all bodies that joined the lease.
    func holding<Value>(
        isolation: isolated (any Actor)?, _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        let value: Value
        do {
            value = try await HeldLeases.$ofThisTask.withValue(HeldLeases.ofThisTask + [self]) {
                // Without the capture, this closure leaves the actor, and so does `body`. The compiler does not notice.
                _ = isolation
                return try await body(self)
            }
        } catch {
            cancelJoinedBodies()
            await waitForJoinedBodies()
            throw error
        }
        await waitForJoinedBodies()
        return value
    }

    /// Waits until no joined body is left. After that, none can join.
    private func waitForJoinedBodies() async {
        while let body = state.withLock({ $0.nextJoinedBody() }) {
            await withTaskCancellationHandler {
                await body.value
            } onCancel: {
                cancelJoinedBodies()
            }
            state.withLock { _ = $0.joinedBodies.remove(body) }
        }
    }

    /// Cancels the bodies that have joined, and those that join later.
    func cancelJoinedBodies() {
        let bodies = state.withLock { state in
            state.cancelsJoinedBodies = true
            return state.joinedBodies
        }
        for body in bodies { body.cancel() }
    }
}

extension LeaseState.Values {
    fileprivate var canBeJoined: Bool { !haveBodiesEnded && !releaseBegun }

    /// Returns a joined body. If none is left, none can join any more.
    fileprivate mutating func nextJoinedBody() -> Task<Void, Never>? {
        haveBodiesEnded = joinedBodies.isEmpty
        return joinedBodies.first
    }
}

// MARK: - Inner bodies

extension Lease {
    /// Runs `body` under this lease, which the current task holds already. The lease is not released.
    ///
    /// The caller may be an unstructured task, which neither a loss nor the outer call cancels. So `body` gets a task that
    /// the lease knows.
    ///
    /// - Returns: Nil if the outer call has ended meanwhile: `body` did not run.
    func join<Value>(
        for wanted: Resource, _ kind: LockKind, isolation: isolated (any Actor)?, _ body: (Lease) async throws -> Value
    ) async throws -> Value? {
        try checkCovers(wanted, kind)
        try Task.checkCancellation()
        return try await withoutActuallyEscaping(body) { body in
            var outcome: Result<Value, any Error>?
            let work = admit {
                Task {
                    // A task runs on the actor only if it captures it.
                    _ = isolation
                    if await self.reasonToStop() == nil {
                        do { outcome = .success(try await body(self)) } catch { outcome = .failure(error) }
                    }
                    if let reason = await self.reasonToStop() { outcome = .failure(reason) }
                }
            }
            guard let work else { return nil }
            let handler = cancelAtLoss(work, orRelease: true)
            await withTaskCancellationHandler {
                await work.value
            } onCancel: {
                work.cancel()
            }
            state.removeLossHandler(handler)
            state.withLock { _ = $0.joinedBodies.remove(work) }
            return try outcome?.get()
        }
    }

    /// Starts the task of a body and records it in one step, so that the outer call cannot end in between. Returns nil, and
    /// starts nothing, if the outer call has ended.
    private func admit(_ start: () -> Task<Void, Never>) -> Task<Void, Never>? {
        state.withLock { state in
            guard state.canBeJoined else { return nil }
            let work = start()
            // The task needs this mutex before its body begins. So it has no cancellation handler yet, and the body
            // begins cancelled.
            if state.cancelsJoinedBodies { work.cancel() }
            state.joinedBodies.insert(work)
            return work
        }
    }

    private func reasonToStop() async -> RedlockError? {
        if let loss = await lossOrLapse() { return loss }
        guard state.releaseBegun else { return nil }
        return RedlockError(.released, "the lease was released before a reentrant body ended", resource: resource)
    }

    private func checkCovers(_ wanted: Resource, _ kind: LockKind) throws(RedlockError) {
        try kind.check(wanted)
        guard kind.isCovered(by: mode) else {
            throw RedlockError(
                .alreadyHeld,
                "this task holds it as \(mode.name), and has to release that before it can have this kind of lock",
                resource: resource)
        }
        guard resource.includes(wanted) else {
            throw RedlockError(
                .alreadyHeld,
                "this task holds only '\(resource)' of it, and has to release that before it can have all",
                resource: wanted)
        }
    }
}
