internal import RedlockCore
internal import RedlockPlatform

extension Redlock {
    /// Reads who leads now. The caller need not be a candidate, and takes no place in the queue.
    ///
    /// The call takes one round trip to a quorum, or two if it must wait for an earlier read. If the nodes are silent, it
    /// returns `unknown` within 6 s by default. To route many requests, keep the latest element of ``leaders(of:)``
    /// instead.
    ///
    /// ```swift
    /// if let url = try await redlock.leader(of: "scheduler").leader?.value { print("the leader is at \(url)") }
    /// ```
    ///
    /// - Throws: `CancellationError`, or ``RedlockError`` with the code `shutDown`, or with `invalidArgument` if the
    ///   name is empty, too long or reserved, or if several names are given.
    public func leader(of resource: some ResourceConvertible) async throws -> Leadership {
        let resource = resource.lockResource
        let key = try configuration.key(of: resource)
        let driver = driver(for: key)
        let promise = ReplyPromise<Leadership>()
        let leadership = await promise.waitCancellably(on: driver.time, or: { .unknown }) {
            driver.post(.readLeader(ResourceKey(bytes: key), promise))
        }
        try Task.checkCancellation()
        guard !driver.isShuttingDown.withLock({ $0 }) else {
            throw RedlockError(.shutDown, Loss.Reason.shutDown.message, resource: resource)
        }
        return leadership
    }

    /// Returns a sequence of who leads: first the present state, and then each change.
    ///
    /// ```swift
    /// for await leadership in try redlock.leaders(of: "scheduler") { print("the leader is now: \(leadership)") }
    /// ```
    ///
    /// A follower is notified when a leader that announces a value begins or steps down; on MySQL and behind a pooler,
    /// it polls each second. It notices a crash when the lease expires, and other changes within 1.5 s. It never goes
    /// back to an older term. A slow reader skips to the latest state.
    ///
    /// All followers of one lock in a client share their reads.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if the name is empty, too long or reserved, or if
    ///   several names are given.
    public func leaders(of resource: some ResourceConvertible) throws(RedlockError) -> Leaders {
        Leaders(key: try configuration.key(of: resource.lockResource), redlock: self)
    }

    /// The changes of a lock's leader; see ``leaders(of:)``. Each loop over the sequence follows the leader until the
    /// loop ends.
    ///
    /// The sequence ends when the task is cancelled, ``withWaitsEnding(when:isolation:_:)`` signals a graceful
    /// shutdown, or the client shuts down.
    public struct Leaders: AsyncSequence, Sendable {
        /// The iterator of the changes.
        public struct AsyncIterator: AsyncIteratorProtocol {
            fileprivate let subscription: Subscription

            /// Waits for the next change; returns nil at the end of the sequence.
            public mutating func next(isolation actor: isolated (any Actor)?) async -> Leadership? {
                await subscription.mailbox.next(on: subscription.driver.time)
            }

            /// Waits for the next change; returns nil at the end of the sequence.
            public mutating func next() async -> Leadership? { await next(isolation: nil) }
        }

        /// Follows the leader for as long as the iterator exists.
        fileprivate final class Subscription: Sendable {
            /// Kept, because a client shuts down when it is deallocated.
            private let redlock: Redlock
            let driver: Driver
            let mailbox: LeaderMailbox

            init(to key: [UInt8], of redlock: Redlock) {
                self.redlock = redlock
                driver = redlock.driver(for: key)
                mailbox = LeaderMailbox(for: ResourceKey(bytes: key))
                driver.post(.follow(mailbox))
            }

            deinit { driver.post(.unfollow(mailbox)) }
        }

        fileprivate let key: [UInt8]
        fileprivate let redlock: Redlock

        /// Begins to follow the leader.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(subscription: Subscription(to: key, of: redlock))
        }
    }
}
