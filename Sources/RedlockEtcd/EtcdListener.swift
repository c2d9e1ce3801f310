#if Etcd
internal import RedlockJSON
internal import RedlockCore
internal import RedlockIO

/// The subscription connection to one etcd cluster. It watches this client's turn keys for deletion; see ``EtcdPlace``.
/// For a follower, it also watches the lock's key.
final class EtcdListener {
    /// The maximum number of watched leaders. Each takes a connection, because the JSON gateway has one watch for each
    /// stream. Further followers poll.
    static let watchedLeaders = 16

    private let session: EtcdSession
    /// The prefix of this client's turn keys.
    private let turns: [UInt8]
    private let handler: (ConnectionEvent) -> Void
    private var isOpen = false
    private var leaderWatches: [[UInt8]: EtcdSession] = [:]
    /// The confirmations of subscribe and unsubscribe calls, buffered until ``flush()``.
    private var answers: [Push] = []

    init(_ session: EtcdSession, of client: EtcdClient, handler: @escaping (ConnectionEvent) -> Void) {
        self.session = session
        turns = client.turns
        self.handler = handler
    }

    func open() {
        session.signIn { [self] result in
            if case .failure(let failure) = result { end(failure) } else { watch() }
        }
    }

    func close() {
        session.close()
        for watch in exchange(&leaderWatches, with: [:]).values { watch.close() }
    }

    private func end(_ failure: EtcdFailure) {
        isOpen = false
        close()
        handler(.closed(reason: failure.text, kind: failure.kind))
    }

    private func watch() {
        let request = EtcdRequest.watchDeletions(of: turns, to: EtcdKeys.end(of: turns))
        session.follow("/v3/watch", request: request) { [self] part in
            guard part["canceled"] == nil else {
                return end(EtcdFailure(text: "etcd cancelled the watch on the wait queues", kind: .unreachable))
            }
            if part["created"] == .bool(true) {
                isOpen = true
                return handler(.connected(.server(ServerInfo())))
            }
            let keys = part.elements(of: "events").compactMap { $0["kv"]?.bytes("key") }
            let pushes = keys.compactMap { EtcdPlace.notification($0.dropFirst(turns.count)) }
            if !pushes.isEmpty { handler(.pushes(pushes)) }
        } ended: { [self] in
            end($0)
        }
    }

    /// Confirms a subscription or its end. Waiters need no request, because one watch covers all turns of this client.
    func take(_ isWanted: Bool, key: [UInt8], topic: Channel.Topic) {
        guard isOpen else { return }
        answers.append(isWanted ? .subscribed : .unsubscribed)
        guard topic == .leader else { return }
        leaderWatches.removeValue(forKey: key)?.close()
        if isWanted, leaderWatches.count < Self.watchedLeaders { watchLeader(of: key) }
    }

    /// Notifies when the watch has begun, and at each change of the lock's value. A renewal writes the same value again.
    private func watchLeader(of key: [UInt8]) {
        let watch = session.copy()
        leaderWatches[key] = watch
        var lastValue: [UInt8]?
        watch.follow("/v3/watch", request: EtcdRequest.watch(EtcdKeys.lock(key))) { [self] part in
            guard part["canceled"] == nil else {
                return end(EtcdFailure(text: "etcd cancelled the watch on a leader", kind: .unreachable))
            }
            let value = part.elements(of: "events").last?["kv"]?.bytes("value")
            guard exchange(&lastValue, with: value) != value || value == nil else { return }
            handler(.pushes([.message(.leaderChanged, key: key)]))
        } ended: { [self] in
            end($0)
        }
    }

    func flush() {
        guard !answers.isEmpty else { return }
        handler(.pushes(exchange(&answers, with: [])))
    }
}
#endif
