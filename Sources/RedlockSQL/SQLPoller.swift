internal import RedlockCore
internal import RedlockRedis

/// Notices releases on a server that tells nobody of them: it reads the keys that this client waits for again and again, and passes
/// on what other stores would have sent.
final class SQLPoller {
    /// The time from one read to the next, in nanoseconds.
    static let interval: Int64 = 100_000_000
    /// Keys that one client reads on one node. More are refused, and their waiters ask again by the clock.
    static let keys = 100

    private struct Key {
        let name: [UInt8]
        let isRefused: Bool
        /// Nil until the subscription is answered.
        var isHeld: Bool?
        var isWanted = true
    }

    private let store: Store
    private let handler: (LinkEvent) -> Void
    /// In the order of the subscriptions, because they are answered in this order. Those at the beginning are being read.
    private var keys: [Key] = []
    private var isReading = false
    private var nextRead: Int64 = 0

    /// - Parameter handler: Gets the events of the link, with pushes in place of the replies.
    init(of store: Store, handler: @escaping (LinkEvent) -> Void) {
        self.store = store
        self.handler = handler
    }

    /// When ``questions(at:)`` has more to ask; nil for never.
    var deadline: Int64? { isReading || keys.isEmpty ? nil : nextRead }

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

    /// The questions that are due. Their replies come together, as an event of the link.
    func questions(at now: Int64) -> [SQLScript] {
        guard let deadline, deadline <= now else { return [] }
        keys.removeAll { !$0.isWanted && $0.isHeld != nil }
        isReading = !keys.isEmpty
        nextRead = now + Self.interval
        return keys.map { key in
            SQLScript(Command(.read(.expiry), key: key.name, token: Token(number: 0)), of: store, notifies: false)
        }
    }

    func handle(_ event: LinkEvent) {
        guard case .replies(let replies) = event else { return handler(event) }
        isReading = false
        let pushes = zip(keys.indices, replies).flatMap { note($1, of: $0) }
        if !pushes.isEmpty { handler(.replies(pushes.map { .push($0) })) }
    }

    /// - Parameter reply: The time until the key expires, or an error.
    private func note(_ reply: Reply, of index: Int) -> [Push] {
        let channel = Channel.name(of: keys[index].name)
        let wasHeld = keys[index].isHeld
        if case .integer(let milliseconds) = reply {
            keys[index].isHeld = milliseconds > 0
        } else {
            keys[index].isHeld = wasHeld ?? true
        }
        if wasHeld == nil, keys[index].isRefused {
            keys[index].isWanted = false
            return [.refused("more than \(Self.keys) subscriptions")]
        }
        if wasHeld == nil { return [.subscribed(channel: channel)] }
        guard wasHeld == true, keys[index].isHeld == false, keys[index].isWanted else { return [] }
        return [.message(channel: channel, payload: Channel.Message.free.payload)]
    }
}
