#if Etcd
internal import RedlockJSON
internal import RedlockCore
internal import RedlockIO

/// The subscription connection to one etcd cluster. It watches all lock keys for deletion, and so learns of both
/// released and expired locks.
///
/// From the first release of a subscribed key on, a second watch reports the grants that waiters announce.
final class EtcdListener {
    private let session: EtcdSession
    private let handler: (ConnectionEvent) -> Void
    private var isOpen = false
    /// The revision of the latest reported change of each subscribed key. Two watches keep no common order.
    private var revisions: [[UInt8]: Int64] = [:]
    private var noticeWatch: EtcdSession?
    /// Returns a session with a recent auth token, or nil while the node is not connected.
    private let makeSession: () -> EtcdSession?
    /// The confirmations of subscribe and unsubscribe calls, buffered until ``flush()``.
    private var answers: [Push] = []

    init(
        _ session: EtcdSession, makeSession: @escaping () -> EtcdSession?, handler: @escaping (ConnectionEvent) -> Void
    ) {
        self.makeSession = makeSession
        self.session = session
        self.handler = handler
    }

    func open() {
        session.signIn { [self] result in
            if case .failure(let failure) = result { end(failure) } else { watch() }
        }
    }

    func close() {
        session.close()
        noticeWatch.take()?.close()
    }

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
            report(.free, under: EtcdKeys.locks, forEventsIn: part)
        } ended: { [self] in
            end($0)
        }
    }

    private func report(_ message: Channel.Message, under folder: [UInt8], forEventsIn part: JSON) {
        var pushes: [Push] = []
        for pair in part.elements(of: "events").compactMap({ $0["kv"].flatMap(EtcdPair.init) }) {
            let key = Array(pair.key.dropFirst(folder.count))
            guard let latest = revisions[key], latest <= pair.revision else { continue }
            revisions[key] = pair.revision
            watchNotices(from: pair.revision)
            pushes.append(.message(message, key: key))
        }
        if !pushes.isEmpty { handler(.pushes(pushes)) }
    }

    /// Starts the second watch, unless it is running. Without that watch, waiters only try more often.
    private func watchNotices(from revision: Int64) {
        guard noticeWatch == nil else { return }
        noticeWatch = makeSession()
        noticeWatch?.follow("/v3/watch", request: EtcdRequest.watchWrites(under: EtcdKeys.notices, from: revision)) {
            [self] in
            report(.taken, under: EtcdKeys.notices, forEventsIn: $0)
        } ended: { [self] _ in
            noticeWatch.take()?.close()
        }
    }

    /// Subscribes to a key, or unsubscribes. No request is sent: the watch already covers all locks, and subscriptions
    /// only filter its events.
    func take(_ isWanted: Bool, key: [UInt8]) {
        guard isOpen else { return }
        if isWanted {
            revisions[key] = 0
            answers.append(.subscribed)
        } else {
            revisions[key] = nil
            answers.append(.unsubscribed)
        }
    }

    func flush() {
        guard !answers.isEmpty else { return }
        handler(.pushes(exchange(&answers, with: [])))
    }
}
#endif
