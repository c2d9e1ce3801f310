package import RedlockCore

extension Redlock {
    /// Runs `body` once for a slot, in one of the processes that call this.
    ///
    /// When `body` has returned, the nodes remember for a time that the slot is done, and every other call for the slot
    /// returns nil. If too few nodes answer at that moment, the function keeps trying for one ttl, even if it is cancelled.
    ///
    /// The slot is not done if `body` throws, if its process dies, or if `body` returns after it was cancelled: by a loss, a
    /// shutdown or the caller. Nor is it done if the lease is not valid when `body` returns, because `body` may have stopped for
    /// that reason. Then the next process that asks runs it; one that waits does so within the ttl.
    ///
    /// Only `body` decides. The error of a reentrant body goes to its own caller, which may handle it. If a `Task` does a part
    /// of the work, await its value in `body`; otherwise the slot is done even if that task throws.
    ///
    /// ```swift
    /// // Twenty machines start this at three o'clock.
    /// let slot = try Slot.due(every: .seconds(86_400), offset: .seconds(3 * 3_600))
    /// try await redlock.once("nightly", slot: slot, ttl: .seconds(15), waitingUpTo: .seconds(3_600)) { lease in
    ///     try await report()
    /// }
    /// ```
    ///
    /// The lock's key is the name of the resource, an `@`, and the slot. Different slots can run at the same time. There is
    /// no fencing token, because each slot has a key of its own.
    ///
    /// The slot is done once as long as more than half of the nodes remember it. Nodes that are restarted without their
    /// data forget it: see "Work that is done once" in docs/algorithm.md.
    ///
    /// - Parameters:
    ///   - resource: The name of the job.
    ///   - slot: Which run of the job it is.
    ///   - ttl: How long the lock outlives a process that dies: within ``Configuration/ttlLimits``. Default 10 s.
    ///   - wait: How long to wait while another process runs the slot, to take over if it fails; zero or more. Default zero.
    ///   - memory: For how long the nodes remember that the slot is done: 1 s to 366 days. Default: one day. It must be
    ///     longer than the time between the first and the last process that ask for the slot. The slot of a schedule is
    ///     remembered at least until the next one is due.
    ///   - isolation: The actor that `body` runs on. Default: the caller's.
    ///   - body: The work. It must heed cancellation, as in ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    /// - Returns: The value that `body` returned; nil if the slot was done already.
    /// - Throws: The same as ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``, and ``RedlockError`` with the code `notRemembered`
    ///   if `body` returned but no quorum took the marker. `CancellationError` if `body` returned after the caller was
    ///   cancelled.
    @discardableResult
    public func once<Value>(
        _ resource: some ResourceConvertible, slot: Slot, ttl: Duration = .seconds(10),
        waitingUpTo wait: Duration = .zero, rememberedFor memory: Duration = .seconds(86_400),
        isolation: isolated (any Actor)? = #isolation, _ body: (Lease) async throws -> Value
    ) async throws -> Value? {
        let resource = resource.lockResource
        guard (.seconds(1)...LockKind.longest).contains(memory) else {
            throw RedlockError(
                .invalidArgument, "the slot is to be remembered for \(memory); it must be from 1 second to 366 days",
                resource: resource)
        }
        guard !slot.name.isEmpty else {
            throw RedlockError(.invalidArgument, "the name of the slot is empty", resource: resource)
        }
        let name = slot.lock(of: resource)
        do {
            return try await withLock(
                name, .once(rememberedFor: slot.memory(atLeast: memory)), ttl: ttl, waitingUpTo: wait, body)
        } catch let error as RedlockError where error.code == .alreadyDone && error.resource == name {
            return nil
        }
    }
}

extension Slot {
    /// What is locked for this slot of a job.
    package func lock(of resource: Resource) -> Resource {
        // Refused when it is to be locked.
        guard !resource.bytes.isEmpty, !resource.isSeveral else { return resource }
        return Resource(bytes: resource.bytes + [UInt8(ascii: "@")] + [UInt8](name.utf8))
    }
}

extension Lease {
    /// Notes that the work begins, so that a minimum hold applies.
    package func beginWork(_ kind: LockKind) {
        guard kind.hasMinimumHold else { return }
        state.withLock { $0.hasMinimumHold = true }
        driver.post(.beginWork(lock))
    }

    /// Releases the lock after its work.
    ///
    /// - Throws: Unless a quorum took the marker: the loss of the lease, or else `notRemembered` if the work is done.
    package func finish(_ end: WorkEnd, _ kind: LockKind) async throws(RedlockError) {
        let memory = kind.memory
        let loss = await lossOrLapse()
        await release(by: memory.map { .finish(lock, end, Nanoseconds($0)) } ?? .release(lock))
        if memory != nil, state.withLock({ $0.remembered?.isQuorum }) == true { return }
        if let loss { throw loss }
        guard memory != nil, end == .succeeded else { return }
        throw RedlockError(
            .notRemembered,
            "the work is done, but only \(tooFewRemembering ?? 0) of \(redlock.nodes.count) nodes are known to remember it: "
                + "another process may do it again",
            resource: resource)
    }

    /// How many nodes keep what the release left, if they are no quorum; otherwise nil.
    package var tooFewRemembering: Int? {
        state.withLock { $0.remembered }.flatMap { $0.isQuorum ? nil : Int($0.count) }
    }
}
