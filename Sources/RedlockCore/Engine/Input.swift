/// An event or a call that the driver passes to the engine, together with the current time.
package enum Input: Sendable {
    /// Connect to the nodes.
    case start
    case acquire(SessionID, AcquireRequest)
    /// Make the lease valid for this TTL from now.
    case extend(SessionID, ExtensionID, ttl: Nanoseconds)
    /// Take over an existing lease by extending its keys on the nodes.
    ///
    /// Large cases like this one are `indirect` to keep `Input` small. The size matters, because an `Input` is copied
    /// for every answer from a node.
    indirect case adopt(SessionID, AcquireRequest, Adoption)
    /// Stop managing a lease without releasing its keys, so that another process can adopt the lease.
    case detach(SessionID)
    /// The application no longer references the lease. The holder's work may still be running, so the keys are left to
    /// expire.
    case drop(SessionID)
    /// The holder releases the lease. A second release has no effect.
    case release(SessionID)
    /// The holder begins its work. The minimum hold time applies only if the work has begun.
    case keepMinimumHold(SessionID)
    /// The caller cancels a pending acquire. This input has no effect once the lock has been granted or refused.
    case cancel(SessionID)
    /// Send administrative commands to the nodes. These commands belong to no session.
    case adminRequest(AdminRequestID, AdminRequest)
    /// Read who leads now, and answer with ``CallerAnswer/leadership(_:of:callers:)``.
    case readLeader(AdminRequestID, ResourceKey)
    /// Report who leads, and then each change, until ``unfollow(_:)``.
    case follow(ResourceKey)
    case unfollow(ResourceKey)
    /// A new connection is open and authenticated, and the server has identified itself.
    indirect case connected(node: Int, ConnectionID, Handshake)
    /// The node answered a command of the handshake with an error. If the handshake then times out, this error may be
    /// the reason.
    case handshakeError(node: Int, ConnectionID, String)
    /// The connection was closed, or could not be established.
    case disconnected(node: Int, ConnectionID, reason: String, kind: Outage = .unreachable)
    /// One or more answers that were received together. The first answer is for the oldest unanswered command on this
    /// connection, and the others follow in order.
    case answers(node: Int, ConnectionID, [Answer])
    /// A message or an answer on a subscription connection.
    case pushed(node: Int, ConnectionID, Push)
    /// ``Engine/nextDeadline`` has been reached.
    ///
    /// The driver has delivered all answers that arrived up to `receivedUntil`. A command with a later deadline does
    /// not time out yet, because its answer may have arrived but still be unread.
    case timer(receivedUntil: Instant = .distantFuture)
    /// Refuse the waiting requests, notify the holders, and close the connections once every lease is released or has
    /// expired.
    case shutdown
    /// All broadcasts have finished: each node has answered, failed or timed out. The driver passes this input during
    /// the shutdown, in response to ``Directive/awaitVotes``.
    case votesEnded
}

/// An action that the engine asks the driver to carry out. The driver must carry out the directives in order.
package enum Directive: Sendable {
    /// Open a connection, and identify its server. See ``Dialer``.
    case dial(node: Int, ConnectionID)
    /// Close a connection that ``dial(node:_:)`` opened, even if its handshake is still in progress.
    case endDial(node: Int, ConnectionID)
    /// From now on, send the node's commands on this connection, whose handshake has completed.
    case select(node: Int, ConnectionID)
    /// Close the connection. If `discardUnsent` is true, also discard the bytes that have not left this machine. If
    /// those bytes arrived late, they could set a key that was already released over a new connection.
    case disconnect(node: Int, ConnectionID, discardUnsent: Bool)
    /// Send the command to the nodes in `to` now. The driver tracks the broadcast until ``endParts(_:)`` reports that
    /// all nodes in `awaiting` have finished.
    case broadcast(Command, to: NodeSet, id: BroadcastID, awaiting: NodeSet)
    case send(Command, to: Int)
    /// Subscribe to the channel of this key on the subscription connection.
    case subscribe(key: [UInt8], node: Int, topic: Channel.Topic = .turns)
    case unsubscribe(key: [UInt8], node: Int, topic: Channel.Topic = .turns)
    /// The commands in this list have finished: the node has answered, failed or timed out. Each element identifies one
    /// node's command within a broadcast.
    case endParts([BroadcastPart])
    case answer(CallerAnswer)
    case report(Report)
    /// Pass ``Input/votesEnded`` to the engine as soon as all broadcasts have finished. Only the driver tracks the
    /// unfinished broadcasts.
    case awaitVotes
    /// The engine has shut down. This is the last directive.
    case closed
}

/// Identifies one node's command within one broadcast.
package struct BroadcastPart: Sendable {
    package var broadcast: BroadcastID
    package var node: Int
}

/// An answer to a caller.
package enum CallerAnswer: Sendable {
    case granted(SessionID, Grant, OwnerID)
    case refused(SessionID, Refusal)
    /// The lease was extended. `callers` is empty for an automatic renewal.
    case extended(SessionID, validUntil: Instant, callers: [ExtensionID])
    case notExtended(SessionID, ExtensionRefusal, callers: [ExtensionID])
    /// The lease's validity was shortened, because the client's clock may have stopped for a while; see ``ClockGain``.
    /// `validUntil` may already have passed. A renewal is in progress, and decides whether the lease is extended or
    /// lost.
    case validityReduced(SessionID, validUntil: Instant)
    case lost(SessionID, Loss)
    /// The release found the key missing on a quorum of nodes, although the lease was still valid. The caller then also
    /// gets ``released(_:)``.
    case foundGone(SessionID, Loss)
    /// The client is shutting down, so the holder should stop its work and release the lock. The lease is still held.
    case stepsDown(SessionID)
    /// Too few nodes confirmed the minimum hold time, so the lock may become free early. The caller then also gets
    /// ``released(_:)``.
    case minimumHoldNotKept(SessionID)
    /// A quorum confirmed the release, or the result of every node is known. The session has ended.
    case released(SessionID)
    /// The result of ``Input/detach(_:)``. If `wasHeld` is false, the lease was no longer held, and nothing was
    /// detached.
    case detached(SessionID, wasHeld: Bool)
    /// The result of an admin request: each node's answers.
    case adminAnswered(AdminRequestID, [AdminRequest.Answers])
    /// The leadership of a lock has changed, or was read for these callers.
    indirect case leadership(Leadership, of: ResourceKey, callers: [AdminRequestID])
}

/// An event that is reported to observers. No decision depends on a report.
package enum Report: Sendable {
    case attempt(SessionID, number: Int)
    case vote(SessionID, node: Int, Vote)
    /// The proposed fencing token was too low, so the higher token `number` is offered to these nodes.
    case raised(SessionID, number: Int64, nodes: NodeSet)
    /// The request is waiting in this client's local queue or in the nodes' wait queues. For example, `behind: 2` means
    /// behind the holder and one waiter.
    case queued(SessionID, behind: Int)
    /// The request or one of its attempts was refused. `waited` is the time since the request was made.
    case refused(SessionID, Refusal, retryAt: Instant?, waited: Nanoseconds)
    /// An attempt has failed, but the request has no deadline and keeps waiting. This report gives the reason for the
    /// failure, because the caller gets no error.
    case stillWaiting(SessionID, Refusal)
    case granted(SessionID, Grant, OwnerID, waited: Nanoseconds)
    case extended(SessionID, validUntil: Instant, votes: [Vote])
    case notExtended(SessionID, ExtensionRefusal)
    case repaired(SessionID, node: Int)
    /// The lease was lost. `held` is the time since the grant.
    case lost(SessionID, Loss, held: Nanoseconds)
    case released(SessionID, held: Nanoseconds)
    /// No quorum has confirmed the release. The release is retried; see ``Outbox``.
    case releaseFailed(SessionID, held: Nanoseconds)
    case connected(node: Int)
    /// The node has no connection. Reported once for each outage, and again whenever the kind of ``Outage`` changes.
    case disconnected(node: Int, reason: String, retryAt: Instant)
    case stalled(node: Int)
    case answersAgain(node: Int)
    /// A quarantine has begun. The reported end applies to the default TTL.
    case quarantined(node: Int, Quarantine)
    /// Warnings that keys may expire early on this node. Each node causes at most one warning per
    /// ``Limits/warningInterval``.
    ///
    /// - `clockGained`: The node's clock has advanced more than ours.
    /// - `keyVanished`: A key disappeared before its expiry.
    case clockGained(node: Int, by: Nanoseconds)
    case keyVanished(node: Int, early: Nanoseconds)
    /// Two nodes lead to the same server, so `node` does not vote. Reported once, and again if the other node changes.
    case sameServer(node: Int, as: Int)
    /// A property of the node could not be verified; the text gives the reason. Reported once for each node and
    /// property.
    case unverified(node: Int, String)
    /// The node evicts keys by this policy when its memory is full. Reported once for each node.
    case evicts(node: Int, policy: String)
    /// A release was dropped because ``Outbox/capacity`` was reached. The key expires with its TTL.
    case releaseDropped(node: Int)
    /// The nodes are overloaded: an attempt failed, or a lease was lost, because its commands could not be sent in
    /// time. Not reported again until the ``Backlog`` of unsent attempts and renewals has drained.
    case overloaded
    /// The user lacks the permission to subscribe or to publish on this node. Reported once for each node.
    case notificationsDenied(node: Int, reason: String)
}

/// The reason why a node has no connection. Each kind requires a different action from the operator.
///
/// An outage is reported once, and again only when its kind changes. A new error message is not enough: the client
/// tries to reconnect every second, and one outage can cause many messages (closed, reset, refused, no route).
package enum Outage: Hashable, Sendable {
    /// The node does not answer: its address cannot be resolved, or the connection is refused, lost or silent.
    case unreachable
    /// The node answers, but cannot be used for locks: it has too many clients, uses another protocol, or is a replica.
    case turnedAway
    /// The client's user, password, database or certificates are wrong for this node; see ``Denial``.
    case denied
    /// The node answers that it is not ready to serve commands yet.
    case notReady
    /// The node's host answers, but no process listens on the port. Reported as ``unreachable``.
    case refused

    var reported: Outage { self == .refused ? .unreachable : self }
}
