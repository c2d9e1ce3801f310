internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform

extension Redlock {
    /// A lock that is held until it is released or its validity ends.
    ///
    /// If a lease is deallocated without ``release()``, renewal stops and the client reports the event
    /// ``Redlock/Event/Kind/releaseFailed``. The lock then stays held until its TTL or its minimum hold ends, whichever
    /// is later.
    public class Lease: @unchecked Sendable {
        /// The locked resource.
        public let resource: Resource

        /// The number of the semaphore permit, counted from zero; nil if the lock is not a semaphore. No other holder
        /// has the same number.
        public var permit: Int? { if case .permit(let number, _) = mode { Int(number) } else { nil } }

        package var fencingTokenIfAny: Int64? { storedToken > 0 ? storedToken : nil }

        let redlock: Redlock
        let driver: Driver
        let ttl: Nanoseconds
        let state: LeaseState
        /// The ticket of an adopted lease. Set before the holder gets the lease, and never changed.
        @Boxed var ticket: LeaseTicket?
        /// The fencing token; zero if the lease has none.
        fileprivate var storedToken: Int64 { state.withLock { $0.fencingToken } }
        var session: SessionID { state.withLock { $0.session } }
        var mode: Mode { state.withLock { $0.mode } }

        required init(
            _ state: LeaseState, of resource: Resource, ttl: Nanoseconds, from redlock: Redlock, driver: Driver
        ) {
            self.state = state
            self.resource = resource
            self.redlock = redlock
            self.driver = driver
            self.ttl = ttl
        }

        /// Identifies the lease in events (``Redlock/Event/lease``) and in `redlock status`: the first 12 digits of its
        /// owner ID.
        public var id: String { Self.id(of: state.ownerID) }

        package static let idDigits = 12

        static func id(of ownerID: OwnerID) -> String { String(Substring(ownerID.description.utf8.prefix(idDigits))) }

        deinit {
            guard !state.releaseBegun else { return }
            state.stepDown(RedlockError(.lost, "the lease was deallocated without a release", resource: resource))
            driver.post(.drop(session))
        }
    }
}

extension Redlock {
    /// The lease of a ``LockKind/fenced`` lock.
    public final class FencedLease: Lease, @unchecked Sendable {
        /// The fencing token: a number that is higher than the tokens of all earlier leases of this resource. 1 to
        /// 2^53 - 1, with gaps.
        ///
        /// Send the token with each write. The protected resource must reject a token that is lower than the highest it
        /// has seen. This stops a holder that was paused until after its lease expired (Martin Kleppmann, "How to do
        /// distributed locking").
        public var fencingToken: Int64 { storedToken }
    }
}

// MARK: - Validity

extension Redlock.Lease {
    /// The time when the lease expires. Until then, no other client that follows the protocol holds the lock. Each
    /// renewal updates this time.
    ///
    /// A lease with a long TTL is valid only for the time that ``Redlock/Configuration/quarantine`` covers, by default
    /// about 30 s. Even without automatic renewal, the client then confirms the keys every 5 s, which moves this time
    /// forward until they expire.
    public var validUntil: ContinuousClock.Instant {
        driver.clock.time(of: state.validUntil)
    }

    /// Calls `handler` with ``validUntil``, now and after each renewal. The handler runs on the event loop, so it must
    /// not block or use the lease.
    package func trackValidity(_ handler: @escaping @Sendable (ContinuousClock.Instant) -> Void) {
        state.trackValidity { [clock = driver.clock] in handler(clock.time(of: $0)) }
    }

    /// The remaining validity; zero whenever ``isValid`` is false.
    public var remaining: Duration {
        let now = driver.clock.now()
        return Duration(state.withLock { $0.isValid(at: now) ? $0.validUntil - now : .zero })
    }

    /// Whether the lease is valid now: it has not expired or been released, and its holder has not been told to stop
    /// (``loss``).
    ///
    /// A sudden forward jump of the local wall clock can mean that the host was suspended, as can happen to a virtual
    /// machine. If the jump exceeds the remaining validity, the client renews the lease immediately. The lease is
    /// invalid until a quorum of nodes has confirmed that renewal.
    ///
    /// The result can become stale immediately, because a process can be paused at any point for any length of time.
    /// Compare ``remaining`` with the time that your next step takes, and have the protected resource check a fencing
    /// token if it can.
    public var isValid: Bool {
        let now = driver.clock.now()
        return state.withLock { $0.isValid(at: now) }
    }

    /// The reason why the holder must stop: an error with the code `lost`, `shutDown` or `timeLimitExceeded`; nil if
    /// the holder may continue.
    public var loss: RedlockError? {
        state.withLock { $0.loss }
    }

    /// Returns an error if the lease is lost or has expired; otherwise nil.
    ///
    /// The function may wait in two cases. After a clock jump, it waits for the renewal that shows whether the lock is
    /// still held. If the lease has just expired, it waits for the event loop to notice and to provide the reason.
    package func lossOrLapse() async -> RedlockError? {
        await waitForCheck()
        if let loss { return loss }
        guard isOver else { return nil }
        // The lease looks expired, but the event loop may have renewed it and not yet updated `state`. Wait for the
        // loop to handle its pending work, and then check again.
        await Suspension.wait(on: driver.time) { driver.post(.afterEarlier($0)) }
        guard isOver else { return loss }
        let promise = ReplyPromise<RedlockError?>()
        return await promise.wait(on: driver.time) { state.onLoss { promise.answer($0) } }
            ?? RedlockError(.lost, Loss.Reason.expired.message, resource: resource)
    }

    /// Returns ``isValid``. If a clock jump has put the lease in doubt, first waits for the renewal that shows whether
    /// the lock is still held.
    package func isValidAfterCheck() async -> Bool {
        if isValid { return true }
        await waitForCheck()
        return isValid
    }

    /// Waits for the renewal that shows whether the lock is still held after a clock jump. Returns immediately if no
    /// such renewal is pending.
    private func waitForCheck() async {
        guard state.withLock({ $0.needsCheck }) else { return }
        await Suspension.wait(on: driver.time) { if !state.awaitCheck($0) { $0.resumeHere() } }
    }

    var isOver: Bool { driver.clock.now() >= state.validUntil }

    /// Waits until the lease is lost, and returns the reason. Returns nil if the lease is released first, or if the
    /// waiting task is cancelled first.
    ///
    /// Unless this process is paused, the client reports a loss ahead of the lease's expiry.
    /// ``Redlock/Configuration/lossMargin`` sets how far ahead. A lost lease cannot be extended.
    ///
    /// A task that calls this function keeps the lease alive, and so renewed. To watch a lease in the background, use
    /// ``onLoss(_:)``.
    @discardableResult
    public func waitForLoss() async -> RedlockError? {
        let promise = ReplyPromise<RedlockError?>()
        let id = state.onLoss { promise.answer($0) }
        defer { state.removeLossHandler(id) }
        // If this task is cancelled, still return the `loss` if there is one. Losing a lease cancels the holder's task,
        // so the loss may be the cause of the cancellation.
        return await promise.waitCancellably(on: driver.time, or: { loss })
    }

    /// Calls `handler` in a new task if the lease is lost before it is released. See ``waitForLoss()`` for the timing.
    ///
    /// This does not keep the lease alive, unless `handler` captures it. So if your work throws and drops the lease,
    /// renewal stops and the lock expires. The handler is then called too, in case any work is still running.
    public func onLoss(_ handler: @escaping @Sendable (RedlockError) async -> Void) {
        state.onLoss { loss in
            guard let loss else { return }
            Task { @concurrent in await handler(loss) }
        }
    }
}

extension Redlock.Lease: CustomStringConvertible {
    /// One line for a log: the resource, the remaining validity, and the fencing token.
    public var description: String {
        let token = fencingTokenIfAny.map { ", fencing token \($0)" } ?? ""
        let left = Int((remaining / .milliseconds(1)).rounded(.down))
        let validity = isValid ? "valid for \(left) ms" : loss.map { "lost: \($0.message)" } ?? "over"
        return "lease of '\(resource)', \(validity)\(token)"
    }
}

// MARK: - Extend and release

extension Redlock.Lease {
    /// Extends the lease to a whole TTL from now, minus the allowance for clock drift. The validity never becomes
    /// shorter, and the lease is never held for longer than ``Redlock/Configuration/maximumHold``. For a long TTL, see
    /// ``validUntil``.
    ///
    /// - Parameter ttl: 10 ms to 24 hours; nil for the TTL that the lease was acquired with.
    /// - Returns: The new expiry time.
    /// - Throws: ``RedlockError`` with one of these codes:
    ///   - `notExtended`: no quorum extended the lease in time (3 s by default). The previous expiry still applies.
    ///   - `expired`: the lease had already expired.
    ///   - `lost` or `released`: the lease has ended.
    ///   - `invalidArgument`: the TTL is out of range.
    @discardableResult
    public func extend(ttl: Duration? = nil) async throws(RedlockError) -> ContinuousClock.Instant {
        if let ttl { try redlock.configuration.checkTTL(ttl, of: resource) }
        let ttl = ttl.map { Nanoseconds($0) } ?? self.ttl
        guard !state.releaseBegun else {
            throw RedlockError(.released, ExtensionRefusal.Reason.released.message, resource: resource)
        }
        let promise = ReplyPromise<Result<Instant, RedlockError>>()
        let outcome = await promise.wait(on: driver.time) {
            driver.post(.extend(session, resource, ttl, promise))
        }
        return driver.clock.time(of: try outcome.get())
    }

    /// Releases the lock on all nodes. You can call this function even if the lease has expired or was already
    /// released.
    ///
    /// The call waits until a quorum has confirmed the release or too many nodes have failed, for at most 3 s by
    /// default. Cancellation does not stop the call. A failed release is retried in the background; see
    /// ``Redlock/Event/Kind/releaseFailed``.
    ///
    /// If the lock's minimum hold time has not passed yet, the keys are set to expire at the end of that time. The
    /// client retries for up to one TTL, until a quorum confirms the new expiry.
    ///
    /// - Returns: True if the lock was held until now, and its holder was not told to stop. If false, another client
    ///   may have acquired the lock meanwhile; see ``loss``.
    @discardableResult
    public func release() async -> Bool {
        let lapse = isValid || state.releaseBegun ? nil : await lossOrLapse()
        await sendRelease()
        return lapse == nil && loss == nil
    }

    /// Starts the release unless it has already started, and waits until the release has finished.
    func sendRelease() async {
        await Suspension.wait(on: driver.time) { caller in
            switch state.beginRelease(of: caller) {
            case .begun: driver.post(.release(session))
            case .underWay: break
            case .over: caller.resumeHere()
            }
        }
        driver.callerContinues()
    }
}
