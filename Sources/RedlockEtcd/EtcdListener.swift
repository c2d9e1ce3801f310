#if Etcd
internal import RedlockJSON
internal import RedlockCore
internal import RedlockIO

/// The subscription connection to one etcd cluster. It watches this client's turn keys for deletion; see ``EtcdPlace``.
final class EtcdListener {
    private let session: EtcdSession
    /// The prefix of this client's turn keys.
    private let turns: [UInt8]
    private let handler: (ConnectionEvent) -> Void
    private var isOpen = false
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

    func close() { session.close() }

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

    /// Confirms a subscription or its end. No request is sent, because the watch covers all requests of this client.
    func take(_ isWanted: Bool) {
        if isOpen { answers.append(isWanted ? .subscribed : .unsubscribed) }
    }

    func flush() {
        guard !answers.isEmpty else { return }
        handler(.pushes(exchange(&answers, with: [])))
    }
}
#endif
