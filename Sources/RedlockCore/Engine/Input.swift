/// An input of the engine. The driver passes it in, with the time.
package enum Input: Sendable {
    /// Dial the nodes.
    case start
    case acquire(SessionID, AcquireRequest)
    /// Make the lease valid for this TTL from now.
    case extend(SessionID, ExtensionID, ttl: Nanoseconds)
    /// Make a lease of keys that are on the nodes already, by extending them. Like the other large cases it is on the heap,
    /// because each answer of a node is an input too, and is copied.
    indirect case adopt(SessionID, AcquireRequest, Adoption)
    /// Forget a lease, and leave its keys to whoever adopts it.
    case detach(SessionID)
    /// Nobody refers to the lease any more. Its work may go on, so its keys are left to expire.
    case drop(SessionID)
    /// The holder releases. A second release has no effect.
    case release(SessionID)
    /// The holder begins its work. Only then does a minimum hold apply.
    case beginWork(SessionID)
    /// The caller of acquire stops waiting. No effect once it has its answer.
    case cancel(SessionID)
    /// Ask all nodes something that no lock request needs.
    case adminRequest(AdminRequestID, AdminRequest)
    /// The node is dialled, authenticated and identified.
    indirect case connected(node: Int, ConnectionID, Handshake)
    /// The node answered a part of the handshake with an error. That may be why it never answers the rest.
    case handshakeError(node: Int, ConnectionID, String)
    /// The connection ended, or could not be made.
    case disconnected(node: Int, ConnectionID, reason: String, kind: Outage = .unreachable)
    /// The answers to the oldest unanswered commands on this connection, as many as have come together.
    case answers(node: Int, ConnectionID, [Answer])
    /// A message or an answer on a subscription connection.
    case pushed(node: Int, ConnectionID, Push)
    /// ``Engine/nextDeadline`` has come. `receivedUntil`: the driver has passed in the answers that arrived by this instant.
    /// It may have been delayed since, so no command times out whose deadline is later.
    case timer(receivedUntil: Instant = .distantFuture)
    /// Refuse requests that wait, inform holders, and close once every lease is released or over.
    case shutdown
    /// The answer to ``Directive/awaitVotes``.
    case votesEnded
}

/// What the engine asks the driver to do, in this order.
package enum Directive: Sendable {
    /// Open a connection, and identify its server. See ``Dialer``.
    case dial(node: Int, ConnectionID)
    /// Close a dial, whether or not it has been answered.
    case endDial(node: Int, ConnectionID)
    /// From now on, send the node's commands on this dial, which has been answered.
    case select(node: Int, ConnectionID)
    /// Close the connection. `discardUnsent`: drop bytes that have not left this machine. If they were sent later, they
    /// could set again what the next connection releases.
    case disconnect(node: Int, ConnectionID, discardUnsent: Bool)
    /// Send to these nodes now. The broadcast is over when the part of each awaited node is over.
    case broadcast(Command, to: NodeSet, id: BroadcastID, awaiting: NodeSet)
    case send(Command, to: Int)
    /// Subscribe to the channel of this key on the subscription connection.
    case subscribe(key: [UInt8], node: Int)
    case unsubscribe(key: [UInt8], node: Int)
    /// Parts of broadcasts are over: the nodes answered, failed or timed out.
    case endParts([BroadcastPart])
    case answer(CallerAnswer)
    case report(Report)
    /// Pass ``Input/votesEnded`` as soon as all parts of all broadcasts are over. The driver keeps the only record of them.
    case awaitVotes
    /// The engine is shut down, and nothing follows.
    case closed
}

/// One node's part in one broadcast.
package struct BroadcastPart: Sendable {
    package var broadcast: BroadcastID
    package var node: Int
}

/// An answer to a caller.
package enum CallerAnswer: Sendable {
    case granted(SessionID, Grant, OwnerID)
    case refused(SessionID, Refusal)
    /// The lease is extended. There are no callers if it was renewed.
    case extended(SessionID, validUntil: Instant, callers: [ExtensionID])
    case notExtended(SessionID, ExtensionRefusal, callers: [ExtensionID])
    /// The client's wall clock gained on its boot clock, so the lease is checked again. Until it is extended or lost,
    /// it is valid only until this instant, which may have come.
    case validityReduced(SessionID, validUntil: Instant)
    case lost(SessionID, Loss)
    /// The release has found that a quorum lacks the key, although the lease was valid. ``released(_:)`` follows.
    case foundGone(SessionID, Loss)
    /// The client is shutting down, so the holder is to end its work and release. The lease stays held.
    case stepsDown(SessionID)
    /// No quorum is known to have the rest of the minimum hold. ``released(_:)`` follows.
    case minimumHoldNotKept(SessionID)
    /// A quorum confirmed the release, or the result of every node is known. The request is over.
    case released(SessionID)
    /// Whether the lease is forgotten; if not, it was not held any more.
    case detached(SessionID, wasHeld: Bool)
    /// What each node answered.
    case adminAnswered(AdminRequestID, [AdminRequest.Answers])
}

/// A report to observers. Decisions never depend on it.
package enum Report: Sendable {
    case attempt(SessionID, number: Int)
    case vote(SessionID, node: Int, Vote)
    /// A fencing token was too low; this one is offered to these nodes.
    case raised(SessionID, number: Int64, nodes: NodeSet)
    /// This many requests are ahead, counting the holder: in this process, or in the nodes' wait queues.
    case queued(SessionID, behind: Int)
    /// `waited`: the time since the request.
    case refused(SessionID, Refusal, retryAt: Instant?, waited: Nanoseconds)
    /// An attempt of a request without a deadline has failed. No error will tell its caller why.
    case stillWaiting(SessionID, Refusal)
    case granted(SessionID, Grant, OwnerID, waited: Nanoseconds)
    case extended(SessionID, validUntil: Instant, votes: [Vote])
    case notExtended(SessionID, ExtensionRefusal)
    case repaired(SessionID, node: Int)
    /// `held`: the time since the grant.
    case lost(SessionID, Loss, held: Nanoseconds)
    case released(SessionID, held: Nanoseconds)
    /// No quorum has confirmed the release. It is repeated; see ``Outbox``.
    case releaseFailed(SessionID, held: Nanoseconds)
    case connected(node: Int)
    /// Once for each outage, and once more for each change of its kind.
    case disconnected(node: Int, reason: String, retryAt: Instant)
    case stalled(node: Int)
    case answersAgain(node: Int)
    case quarantined(node: Int, Quarantine)
    case quarantineOver(node: Int)
    /// The node's clock has gained on ours, or it lacks a key that should have lasted this much longer. Together at most once in
    /// ``Limits/warningInterval`` for each node.
    case clockGained(node: Int, by: Nanoseconds)
    case keyVanished(node: Int, early: Nanoseconds)
    /// The node is the same server as another node, which has the server's vote. Once, until the pair changes.
    case sameServer(node: Int, as: Int)
    /// A fact that should be known about a node cannot be found out, and why. Once for each node and fact.
    case unverified(node: Int, String)
    /// The node evicts keys by this policy when its memory is full. Once for each node.
    case evicts(node: Int, policy: String)
    /// ``Outbox/capacity`` was reached, so a key is left to its TTL.
    case releaseDropped(node: Int)
    /// A request was refused, or a lease was lost, while it waited for capacity at the nodes. Once, until nothing waits.
    case overloaded
    /// The node's user may not subscribe, or may not publish. Once.
    case notificationsDenied(node: Int, reason: String)
}

/// Why a node has no connection. The kinds differ in what an operator should do.
///
/// An outage is reported once, and again when its kind changes. A node that is down is dialled every second, perhaps
/// for days. The error messages differ (closed, reset, refused, no route) while nothing changes.
package enum Outage: Hashable, Sendable {
    /// The node does not answer: no address, refused, lost, silent.
    case unreachable
    /// The node answers, but gives this client no locks. It has too many clients, speaks another protocol, or is a replica.
    case turnedAway
    /// The client's settings do not fit the node; see ``Denial``.
    case denied
    /// The node answers that it cannot serve yet.
    case notReady
    /// The machine answers, but no process listens on the port. Reported as ``unreachable``.
    case refused

    var reported: Outage { self == .refused ? .unreachable : self }
}
