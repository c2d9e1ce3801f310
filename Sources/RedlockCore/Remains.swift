// What a release leaves on the nodes, and how it gets there.

/// What a release leaves on a node in place of the lock. It keeps other clients out for a time.
package enum Remains: Hashable, Sendable {
    /// The lock itself: it is held for at least a minimum time.
    case lock
    /// A marker that says that the work is done. It expires, unless an operator deletes it.
    case marker
}

/// How the work under a lease ended.
package enum WorkEnd: Hashable, Sendable {
    /// By itself, and with success.
    case succeeded
    case failed
    /// It was asked to stop. It may have stopped half-way, even if it reports success.
    case interrupted
}

extension Command {
    /// How the value of a key begins that is a marker. The token of the client that set it follows, reversed. So an operator who
    /// breaks a lease a moment too late does not delete its marker.
    package static let markerPrefix = "redlock:done "

    /// Sets or deletes the marker that has this token in its value.
    static func marker(_ token: Token, key: [UInt8], milliseconds: Int64) -> Command {
        Command(.leave(.marker, milliseconds: milliseconds), key: key, token: token.reversed, notice: .nothing)
    }

    /// A release as it is sent after this time: what it leaves must not stay for longer because of the delay.
    func delayed(by time: Nanoseconds) -> Command {
        guard case .leave(let remains, let milliseconds) = operation, milliseconds > 0 else { return self }
        let left = milliseconds - time.millisecondsRoundedUp
        var command = self
        command.operation = left > 0 ? .leave(remains, milliseconds: left) : .release
        return command
    }
}

/// A release that leaves something. It is repeated until a quorum has it, because otherwise the work is done again.
struct Leaving: Hashable, Sendable {
    let remains: Remains
    /// When the remains expire.
    let expiry: Instant
    /// When the client gives up: after one ttl, or at the expiry.
    let deadline: Instant
    /// Until when the lock is kept on nodes that refuse the marker. A node without free memory does so, and still extends.
    let keepsLockUntil: Instant
    var nextTry: Instant

    /// Nil if the release deletes the keys.
    ///
    /// - Parameter remembered: For how long the nodes remember that the work is done; nil if it is not done.
    init?(_ hold: Hold, isValid: Bool, remembered: Nanoseconds?, at moment: borrowing Moment) {
        let ttl = hold.request.ttl
        if let remembered {
            (remains, expiry) = (.marker, moment.now + moment.rules.markerTime(remembered, ttl: ttl))
        } else if let minimum = hold.request.minimumHold, moment.rules.keepsMinimumHold(hasWorked: hold.hasWorked) {
            (remains, expiry) = (.lock, hold.attempt.start + minimum)
        } else {
            return nil
        }
        guard expiry > moment.now else { return nil }
        deadline = min(moment.now + ttl, expiry)
        keepsLockUntil = isValid && remains == .marker ? min(deadline, hold.end) : moment.now
        nextTry = moment.now
        planTry(ttl: ttl, at: moment)
    }

    mutating func planTry(ttl: Nanoseconds, at moment: borrowing Moment) {
        nextTry = min(moment.now + min(moment.parameters.retryDelay, ttl / 10), deadline)
    }
}

extension Engine {
    /// Sends what a release leaves. Returns the nodes that will answer.
    ///
    /// No other request of this process can take over, and no release is announced: the resource is not free.
    mutating func leave(_ leaving: Leaving, on nodes: NodeSet, _ slot: Int, _ batch: inout Batch) -> NodeSet {
        guard let token = locks[slot].readAttempt(\.token) else { return NodeSet() }
        let command = Command(
            .leave(leaving.remains, milliseconds: (leaving.expiry - batch.now).millisecondsRoundedUp),
            key: locks[slot].request.key, token: token, notice: .nothing)
        return broadcast(command, to: nodes, purpose: .release(locks.lock(in: slot)), &batch).asked
    }

    /// Repeats it on the nodes that can answer now. The others are still owed the first try.
    mutating func leaveAgain(_ leaving: Leaving, on nodes: NodeSet, _ slot: Int, _ batch: inout Batch) {
        guard let token = locks[slot].readAttempt(\.token) else { return }
        let nodes = nodes.filter { sessions[$0].isResponsive }
        if case let left = leaving.keepsLockUntil - batch.now, left > .zero {
            let command = Command(
                .extend(milliseconds: left.millisecondsRoundedUp), key: locks[slot].request.key, token: token)
            _ = broadcast(command, to: nodes, purpose: .none, &batch)
        }
        for node in leave(leaving, on: nodes, slot, &batch) {
            _ = locks[slot].countRelease(.pending, of: node, nil, policy)
        }
    }
}
