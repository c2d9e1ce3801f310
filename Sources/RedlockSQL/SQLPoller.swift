internal import RedlockCore
internal import RedlockIO

/// Emulates subscriptions where the server cannot provide them: polls the keys that this client waits for, and reports
/// each release as if the server had published it.
final class SQLPoller {
    /// The limits of the polling interval, in nanoseconds. Within them, the interval is a tenth of the time since the
    /// last subscription or release. So polling lengthens a wait by little, and a standby polls once a second.
    static let intervals: ClosedRange<Int64> = 100_000_000...1_000_000_000
    /// The maximum number of keys that one client polls on one node. Further subscriptions are refused, and their
    /// waiters retry on a timer.
    static let keys = 100

    private struct Key {
        let name: [UInt8]
        let isRefused: Bool
        /// Whether the key was held at the last poll; nil until the first poll, which also confirms the subscription.
        var isHeld: Bool?
        /// Whether this client has tried to acquire the key since the last poll.
        var wasAttempted = false
        var isWanted = true
    }

    private let handler: (ConnectionEvent) -> Void
    /// The polled keys, in subscription order, because subscriptions must be confirmed in that order.
    private var keys: [Key] = []
    /// The indices of the keys whose reads are in flight.
    private var unanswered = 0..<0
    private var nextRead: Int64 = 0
    /// The time of the first poll after the last subscription or release; nil until that poll.
    private var quietSince: Int64?

    /// Creates a poller with no subscriptions.
    ///
    /// - Parameter handler: Receives the connection's events. Poll results arrive as subscription events.
    init(handler: @escaping (ConnectionEvent) -> Void) {
        self.handler = handler
    }

    /// The time of the next poll; nil if there are no keys or a poll is in flight.
    var deadline: Int64? { unanswered.isEmpty && !keys.isEmpty ? nextRead : nil }

    func subscribe(_ isWanted: Bool, to key: [UInt8]) {
        if isWanted {
            keys.append(Key(name: key, isRefused: keys.count >= Self.keys))
            nextRead = 0
            quietSince = nil
        } else if let index = keys.firstIndex(where: { $0.isWanted && $0.name == key }) {
            keys[index].isWanted = false
        }
    }

    /// Marks a key as held when this client tries to acquire it. Another client may win the key and release it before
    /// the next poll. Without the mark, that poll would see no change and report no release.
    func assumeHeld(_ key: [UInt8]) {
        for index in keys.indices where keys[index].name == key { keys[index].wasAttempted = true }
    }

    /// Starts a poll if one is due, and returns one read command for each key.
    func questions(at now: Int64) -> [SQLCommandPlan] {
        guard let deadline, deadline <= now else { return [] }
        keys.removeAll { !$0.isWanted && $0.isHeld != nil }
        unanswered = keys.indices
        let start = quietSince ?? now
        quietSince = start
        nextRead = now + min(max((now - start) / 10, Self.intervals.lowerBound), Self.intervals.upperBound)
        return keys.map { .holder(of: $0.name) }
    }

    func handle(_ event: ConnectionEvent) {
        guard case .answers(let answers) = event else { return handler(event) }
        let pushes = zip(unanswered, answers).flatMap { record($1, forKeyAt: $0) }
        unanswered = unanswered.dropFirst(answers.count)
        if !pushes.isEmpty { handler(.pushes(pushes)) }
    }

    /// Records whether a key is held, and returns the resulting subscription events. The first poll confirms or refuses
    /// the subscription, and later polls report releases.
    private func record(_ answer: Answer, forKeyAt index: Int) -> [Push] {
        let wasHeld = keys[index].isHeld
        let wasAttempted = exchange(&keys[index].wasAttempted, with: false)
        if case .key(let report) = answer {
            keys[index].isHeld = report.remaining > .zero
        } else {
            keys[index].isHeld = wasHeld != false || wasAttempted
        }
        if wasHeld == nil, keys[index].isRefused {
            keys[index].isWanted = false
            return [.refused("more than \(Self.keys) subscriptions")]
        }
        if wasHeld == nil { return [.subscribed] }
        guard wasHeld == true || wasAttempted, keys[index].isHeld == false, keys[index].isWanted else { return [] }
        // An attempt alone does not speed polling up: under a commit that hangs, a key looks free, yet is refused.
        if wasHeld == true { quietSince = nil }
        return [.message(.free, key: keys[index].name)]
    }
}
