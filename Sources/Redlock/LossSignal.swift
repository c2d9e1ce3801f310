internal import RedlockCore

/// Tells a task of the user that its lease is lost, whatever other code of the user does.
///
/// Cancelling a task runs its cancellation handlers, and resuming a task waits for them. So neither happens on the
/// coordinator's thread. And observers and tasks can block that thread, so ``Watchdog`` reports a loss that the coordinator
/// did not report in time.
final class LossSignal: Sendable {
    private let state: LeaseState
    private let resource: Resource
    /// Half of the lease's loss margin. The coordinator has the other half to be first.
    private let margin: Nanoseconds
    private let handler: @Sendable (RedlockError?) -> Void

    fileprivate init(of lease: Lease, _ handler: @escaping @Sendable (RedlockError?) -> Void) {
        let configuration = lease.redlock.configuration
        state = lease.state
        resource = lease.resource
        margin =
            Rules.lossMargin(
                configuration.lossMargin.map { Nanoseconds($0) }, ttl: lease.ttl,
                maximumHold: configuration.maximumHold.map { Nanoseconds($0) }) / 2
        self.handler = handler
    }

    /// When the coordinator must have extended the lease, or reported its loss.
    var deadline: Instant { state.validUntil - margin }

    /// Reports the loss if the deadline has passed.
    ///
    /// - Returns: The next deadline; nil if the lease is lost or released.
    func check(at now: Instant) -> Instant? {
        state.giveUp(unlessValidAfter: now + margin) {
            RedlockError(
                .lost,
                "it was not extended in time: this process did not run, or an observer or a task blocks the coordinator",
                resource: resource)
        }
        let (loss, releaseBegun) = state.withLock { ($0.loss, $0.releaseBegun) }
        if let loss { tell(loss) }
        return loss == nil && !releaseBegun ? deadline : nil
    }

    fileprivate func tell(_ loss: RedlockError?) {
        Watchdog.remove(self)
        if let loss { SideThreads.run { self.handler(loss) } } else { handler(nil) }
    }
}

extension Lease {
    /// Calls a handler with the loss, on a thread that it may block, or with nil at the release. A loss may come twice.
    ///
    /// - Returns: A function that removes the handler.
    @discardableResult
    func signalLoss(to handler: @escaping @Sendable (RedlockError?) -> Void) -> () -> Void {
        let signal = LossSignal(of: self, handler)
        // A manual clock waits for the coordinator.
        if !redlock.driver.clock.isManual { Watchdog.add(signal, at: signal.deadline) }
        let id = state.onLoss { signal.tell($0) }
        return { [state] in
            state.removeLossHandler(id)
            Watchdog.remove(signal)
        }
    }
}
