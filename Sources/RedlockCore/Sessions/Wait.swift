/// The state machine of a pending request, from its arrival until it is granted or refused.
///
///                  behind another request           its deadline passes
///     arrival ─────────────────────────────▶ queued ────────────────────▶ overdue
///        │                                    │  ▲  ◀────────────────────    │
///        │ first for its resource    its turn │  │   a node comes or goes    │ its turn
///        │                                    │  │                           │
///        │    ┌───────────────────────────────┴──┼───────────────────────────┘
///        │    │                                  │ a companion's attempt fails
///        ▼    ▼      the nodes have capacity     │
///        capacity ─────────────────────────────▶ votes ────────▶ granted
///           ▲                                    │
///           │ a notification, or the timer       │ the attempt fails
///           └────────────── backoff ◀────────────┘
///
/// A request waits in `capacity` only while the nodes are busy. A timeout there counts as a failed attempt.
/// ``Companions`` are requests that make attempts in parallel with the head of the local queue. A request for several
/// resources may be `asleep` in place of a `backoff`. A ``Standby`` renews its queue entry in place of an attempt, and
/// goes straight back to `backoff`.
///
/// A failed attempt ends the request if no time or attempts are left. A request can also be refused without an attempt
/// of its own: in `queued` and `overdue` by a ``SharedRefusal``, and in `backoff` by a ``HolderLookup``. A cancellation
/// or a shutdown ends the request in any state.
///
/// Only Sessions+LocalQueue.swift, Sessions+Attempts.swift and Sessions+Waking.swift change the state. ``LocalQueues``
/// orders the requests for each resource, and the ``Backlog`` orders the requests that wait for capacity.
enum Wait: Hashable, Sendable {
    /// The session is in the local queue, behind other requests of this process.
    case queued
    /// The request's deadline has passed in the local queue. The request waits for the result of the next attempt on
    /// its resource, to learn whether the lock is available.
    case overdue
    /// The attempt is waiting in the ``Backlog``, and times out at the given instant.
    case capacity(until: Instant)
    /// An attempt is in flight, and the session is waiting for the nodes' votes.
    case votes
    /// The next attempt begins at the given instant, or earlier if a notification arrives.
    case backoff(until: Instant)
    /// The request is far back in its ``NameQueues``. Its next attempt begins when it has moved up, or at its deadline.
    case asleep

    /// Returns the time at which this state times out. The deadlines of an attempt in flight are kept by the
    /// ``LockMachine``.
    func end(for request: borrowing AcquireRequest) -> Instant {
        switch self {
        case .queued, .asleep: request.deadline
        case .capacity(let end), .backoff(let end): end
        case .overdue, .votes: .distantFuture
        }
    }

    mutating func shorten(to limit: Instant) {
        switch self {
        case .capacity(let end): self = .capacity(until: min(end, limit))
        case .backoff(let end): self = .backoff(until: min(end, limit))
        case .asleep: self = .backoff(until: limit)
        case .queued, .overdue, .votes: break
        }
    }
}
