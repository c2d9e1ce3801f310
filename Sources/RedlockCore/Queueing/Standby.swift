/// A waiter that keeps its place in the nodes' queues without making attempts, while one client holds the lock.
///
/// A standby may wait for days. An attempt every second would cost the nodes many times as much as the holder does. The
/// rule: *a waiter that knows when the holder's keys expire only renews its queue entry, and the nodes reply with the
/// holder's owner ID. It makes an attempt at that expiry, after a notification, or if a reply shows a change.*
///
/// | Reply of a node that has blocked the request | Next step |
/// | --- | --- |
/// | the holder whose expiry is known | wait |
/// | another holder, for the first time | wait: the queue is moving, and that holder will probably release soon |
/// | another holder, for the second time | attempt, to learn its expiry |
/// | a free lock that is kept for another waiter | as for another holder |
/// | `missing`, or an error | attempt |
///
/// A process renews many entries at the same instant, so that its transports can batch them.
struct Standby: Sendable {
    /// The holder that the last attempt has found.
    private let holder: OwnerID
    /// The time at which that holder's keys expire unless they are renewed; `distantFuture` if no node has said so.
    let expiry: Instant
    /// The holder that the nodes had named before the latest renewal.
    private var previous: OwnerID
    private var latest: OwnerID

    /// Returns nil if the holder's keys can expire sooner than the nodes have said, or if the replies to a renewal
    /// would not tell this holder from the next.
    init?(behind holder: OwnerID, expiry: Instant) {
        guard holder != .anonymous, holder != .foreign, !holder.hasHoldMark else { return nil }
        self.holder = holder
        self.expiry = expiry
        previous = holder
        latest = holder
    }

    /// Returns the time of the next renewal or attempt.
    func wakeUp(at context: borrowing Context) -> Instant { min(expiry, Self.nextRenewal(at: context)) }

    /// Renewals are 1 to 1.5 fallback delays apart, and fall on multiples of half that delay.
    static func nextRenewal(at context: borrowing Context) -> Instant {
        let step = max(context.policy.fallbackDelay.count / 2, 1)
        return Instant(nanoseconds: (context.now.nanoseconds / step + 3) * step)
    }

    mutating func beginRenewal() { previous = latest }

    /// Records a node's reply to a renewal, and returns whether the request must make an attempt.
    mutating func needsAttempt(after answer: Answer?) -> Bool {
        guard case .refused(_, _, let owner, _) = answer else { return true }
        latest = owner
        return owner == previous && (owner != holder || expiry == .distantFuture)
    }
}

extension LockSession {
    /// Whether the request may become a ``Standby``. One that is about to end, by its deadline or its number of
    /// attempts, goes on with attempts.
    func mayStandBy(at context: borrowing Context) -> Bool {
        request.mode == .exclusive && request.maximumAttempts == nil && queue?.hasEntries == true
            && request.deadline - context.now >= context.policy.fallbackDelay * 2
    }

    /// Renews the queue entry in place of an attempt, and returns the time of the next step. Returns nil if the request
    /// must make an attempt.
    mutating func keepPlace(effects: inout Effects) -> Instant? {
        guard let standby = refusals.standby, effects.now < standby.expiry, mayStandBy(at: effects.context) else {
            return nil
        }
        refusals.standby?.beginRenewal()
        let command = Command(.keepPlace, key: request.key, ownerID: .anonymous, entry: queue?.entry)
        let failures = effects.send(command, to: effects.nodes.all, purpose: .standby(id)).failed
        guard !failures.contains(where: { refusals.needsAttempt(after: nil, from: $0.node) }) else { return nil }
        return standby.wakeUp(at: effects.context)
    }
}
