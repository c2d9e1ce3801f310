internal import RedlockCore
internal import RedlockIO

/// Emulates subscriptions where the server cannot provide them: polls this client's places in the wait queues, and
/// reports a request's turn as if the server had published it. For a follower, it polls the holder as often as for a
/// standby, and reports a change.
final class SQLPoller {
    /// The pause that each polled key adds before the next poll, in nanoseconds. Many keys that have just begun to wait
    /// would otherwise keep the server busy.
    private static let pauseForEachKey: Int64 = 500_000

    private struct Waiter {
        let place: SQLPlace
        var pace: PollingPace
    }

    private let handler: (ConnectionEvent) -> Void
    /// The waiting request for each subscribed key, if any. A process has at most one at the nodes.
    private var waiters: [[UInt8]: Waiter] = [:]
    /// The holder that the last poll has found, for each key with a follower; `anonymous` for none.
    private var leaders: [[UInt8]: OwnerID] = [:]
    private var nextLeaderPoll: Int64 = 0
    private var subscribed: Set<[UInt8]> = []
    /// The confirmations of subscriptions, buffered until ``flush()``.
    private var confirmations: [Push] = []
    /// The places whose polls are in flight. That of a follower has the order `last`.
    private var unanswered: [SQLPlace] = []
    private var nextPoll = Int64.max
    /// The end of the pause after the latest polls.
    private var pauseEnd = Int64.min

    /// Creates a poller with no subscriptions.
    ///
    /// - Parameter handler: Receives the connection's events. Poll results arrive as subscription events.
    init(handler: @escaping (ConnectionEvent) -> Void) {
        self.handler = handler
    }

    /// The time of the next poll; nil if nobody waits or a poll is in flight.
    var deadline: Int64? {
        let next = leaders.isEmpty ? nextPoll : min(nextPoll, nextLeaderPoll)
        return unanswered.isEmpty && next < .max ? max(next, pauseEnd) : nil
    }
    var hasWork: Bool { !confirmations.isEmpty }

    func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic) {
        if isWanted { confirmations.append(.subscribed) }
        if topic == .leader {
            leaders[key] = isWanted ? .anonymous : nil
        } else if isWanted {
            subscribed.insert(key)
        } else {
            subscribed.remove(key)
            waiters[key] = nil
        }
    }

    func flush() {
        if hasWork { handler(.pushes(exchange(&confirmations, with: []))) }
    }

    /// Follows a request from the attempt that puts it into a queue, until it is granted or leaves.
    func record(_ answer: Answer, for place: SQLPlace, at now: Int64) {
        switch answer {
        case .refused(_, _, _, let ahead) where place.entry.staysInQueue: follow(place, ahead: ahead, at: now)
        // A request that has released a partial grant has joined the queue again.
        case .released where place.entry.staysInQueue: follow(place, ahead: 0, at: now)
        case .missing where place.entry.staysInQueue: break
        default: if isKnown(place) { waiters[place.key] = nil }
        }
    }

    private func isKnown(_ place: SQLPlace) -> Bool { waiters[place.key]?.place.entry.order == place.entry.order }

    private func follow(_ place: SQLPlace, ahead: Int, at now: Int64) {
        guard subscribed.contains(place.key) else { return }
        if isKnown(place) {
            waiters[place.key]?.pace.record(ahead: ahead, at: now)
        } else {
            waiters[place.key] = Waiter(place: place, pace: PollingPace(ahead: ahead, at: now))
        }
        nextPoll = min(nextPoll, waiters[place.key]?.pace.due ?? .max)
    }

    /// Starts the polls that are due, and returns their commands.
    func questions(at now: Int64) -> [SQLCommandPlan] {
        guard let deadline, deadline <= now else { return [] }
        nextPoll = .max
        for waiter in waiters.values {
            if waiter.pace.earliest <= now {
                unanswered.append(waiter.place)
            } else {
                nextPoll = min(nextPoll, waiter.pace.due)
            }
        }
        if nextLeaderPoll <= now {
            unanswered += leaders.keys.map { SQLPlace($0) }
            nextLeaderPoll = now + PollingPace.intervals.upperBound
        }
        pauseEnd = now + Int64(unanswered.count) * Self.pauseForEachKey
        return unanswered.map(SQLCommandPlan.init(polling:))
    }

    func handle(_ event: ConnectionEvent, at now: Int64) {
        guard case .answers(let answers) = event else { return handler(event) }
        let pushes = zip(unanswered, answers).compactMap { place, answer in
            place.entry.order == .last
                ? record(leader: answer, of: place.key) : record(poll: answer, of: place, at: now)
        }
        unanswered.removeFirst(answers.count)
        if !pushes.isEmpty { handler(.pushes(pushes)) }
    }

    private func record(leader answer: Answer, of key: [UInt8]) -> Push? {
        let holder: OwnerID = if case .refused(_, _, let owner, _) = answer { owner } else { .anonymous }
        guard answer.errorKind == nil, let earlier = leaders[key], earlier != holder else { return nil }
        leaders[key] = holder
        return .message(.leaderChanged, key: key)
    }

    /// Plans the next poll, and returns the notification if it is the request's turn.
    private func record(poll answer: Answer, of place: SQLPlace, at now: Int64) -> Push? {
        guard isKnown(place), let waiter = waiters[place.key] else { return nil }
        let ahead: Int = if case .refused(_, _, _, let ahead) = answer { ahead } else { waiter.pace.ahead }
        follow(place, ahead: answer == .granted ? 0 : ahead, at: now)
        return answer == .granted ? .message(.turn(place.entry.order), key: place.key) : nil
    }
}
