internal import RedlockCore
internal import RedlockIO

/// Notices releases without a subscription: it polls the keys that this client waits for, and passes
/// on what other stores would have sent.
final class SQLPoller {
    /// The time from one read to the next, in nanoseconds.
    static let interval: Int64 = 100_000_000
    /// Keys that one client reads on one node. More are refused, and their waiters retry on a timer.
    static let keys = 100

    private struct Key {
        let name: [UInt8]
        let isRefused: Bool
        /// Nil until the subscription is answered.
        var isHeld: Bool?
        var isWanted = true
    }

    private let handler: (ConnectionEvent) -> Void
    /// In the order of the subscriptions, because they are answered in this order.
    private var keys: [Key] = []
    /// The indices of the keys that are being read.
    private var unanswered = 0..<0
    private var nextRead: Int64 = 0

    /// - Parameter handler: Gets the events of the link, with pushes instead of the answers.
    init(handler: @escaping (ConnectionEvent) -> Void) {
        self.handler = handler
    }

    /// When ``questions(at:)`` has more to ask; nil for never.
    var deadline: Int64? { unanswered.isEmpty && !keys.isEmpty ? nextRead : nil }

    func subscribe(_ isWanted: Bool, to key: [UInt8]) {
        if isWanted {
            keys.append(Key(name: key, isRefused: keys.count >= Self.keys))
            nextRead = 0
        } else if let index = keys.firstIndex(where: { $0.isWanted && $0.name == key }) {
            keys[index].isWanted = false
        }
    }

    /// Counts a key as held because this client asks for it. The holder that refuses it may come and go between two reads.
    func assumeHeld(_ key: [UInt8]) {
        for index in keys.indices where keys[index].isHeld == false && keys[index].name == key {
            keys[index].isHeld = true
        }
    }

    /// The questions that are due. Their answers come in order, in one or more events of the link.
    func questions(at now: Int64) -> [SQLCommandPlan] {
        guard let deadline, deadline <= now else { return [] }
        keys.removeAll { !$0.isWanted && $0.isHeld != nil }
        unanswered = keys.indices
        nextRead = now + Self.interval
        return keys.map { .holder(of: $0.name) }
    }

    func handle(_ event: ConnectionEvent) {
        guard case .answers(let answers) = event else { return handler(event) }
        let pushes = zip(unanswered, answers).flatMap { record($1, forKeyAt: $0) }
        unanswered = unanswered.dropFirst(answers.count)
        if !pushes.isEmpty { handler(.pushes(pushes)) }
    }

    /// Stores whether a key is held, and returns the pushes that follow from a change.
    private func record(_ answer: Answer, forKeyAt index: Int) -> [Push] {
        let wasHeld = keys[index].isHeld
        if case .key(let report) = answer {
            keys[index].isHeld = report.remaining > .zero
        } else {
            keys[index].isHeld = wasHeld ?? true
        }
        if wasHeld == nil, keys[index].isRefused {
            keys[index].isWanted = false
            return [.refused("more than \(Self.keys) subscriptions")]
        }
        if wasHeld == nil { return [.subscribed] }
        guard wasHeld == true, keys[index].isHeld == false, keys[index].isWanted else { return [] }
        return [.message(.free, key: keys[index].name)]
    }
}
