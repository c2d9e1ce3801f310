#if Etcd
internal import RedlockJSON
internal import RedlockCore
internal import RedlockIO

/// The subscription connection to one etcd cluster. It watches all lock keys for deletion, and so learns of both
/// released and expired locks.
final class EtcdListener {
    private let session: EtcdSession
    private let handler: (ConnectionEvent) -> Void
    private var isOpen = false
    private var keys: Set<[UInt8]> = []
    /// The confirmations of subscribe and unsubscribe calls, buffered until ``flush()``.
    private var answers: [Push] = []

    init(_ session: EtcdSession, handler: @escaping (ConnectionEvent) -> Void) {
        self.session = session
        self.handler = handler
    }

    func open() {
        session.signIn { [self] result in
            if case .failure(let failure) = result { end(failure) } else { watch() }
        }
    }

    func close() { session.close() }

    private func end(_ failure: EtcdFailure) {
        isOpen = false
        close()
        handler(.closed(reason: failure.text, kind: failure.kind))
    }

    private func watch() {
        let request = EtcdRequest.watchDeletions(of: EtcdKeys.locks, to: EtcdKeys.end(of: EtcdKeys.locks))
        session.follow("/v3/watch", request: request) { [self] part in
            guard part["canceled"] == nil else {
                return end(EtcdFailure(text: "etcd cancelled the watch on the locks", kind: .unreachable))
            }
            if part["created"] == .bool(true) {
                isOpen = true
                return handler(.connected(.server(ServerInfo())))
            }
            let pushes = part.elements(of: "events").compactMap { push($0["kv"] ?? .null) }
            if !pushes.isEmpty { handler(.pushes(pushes)) }
        } ended: { [self] in
            end($0)
        }
    }

    private func push(_ deleted: JSON) -> Push? {
        guard let key = EtcdPair(deleted)?.key.dropFirst(EtcdKeys.locks.count), keys.contains(Array(key)) else {
            return nil
        }
        return .message(.free, key: Array(key))
    }

    /// Subscribes to a key, or unsubscribes. No request is sent: the watch already covers all locks, and subscriptions
    /// only filter its events.
    func take(_ isWanted: Bool, key: [UInt8]) {
        guard isOpen else { return }
        if isWanted {
            keys.insert(key)
            answers.append(.subscribed)
        } else {
            keys.remove(key)
            answers.append(.unsubscribed)
        }
    }

    func flush() {
        guard !answers.isEmpty else { return }
        handler(.pushes(exchange(&answers, with: [])))
    }
}
#endif
