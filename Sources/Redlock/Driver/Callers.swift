internal import RedlockCore

/// The caller's side of one session (a lock request, from the call until the release). The engine's results go to a
/// `LockRequest` until the lock is granted, and to a `LeaseState` after that.
struct Caller {
    fileprivate enum Recipient {
        case request(LockRequest)
        case lease(LeaseState)
    }

    let resource: Resource
    /// The sequence number of the request within this driver, from 1. Events report it as `request`.
    let number: Int
    fileprivate var recipient: Recipient

    var request: LockRequest? { if case .request(let request) = recipient { request } else { nil } }
    var lease: LeaseState? { if case .lease(let lease) = recipient { lease } else { nil } }
}

/// The caller of each session, stored in an array by session index.
struct Callers {
    private struct Entry {
        /// The generation of the session ID. Indices are reused, so this field detects a stale ID.
        var generation: UInt32 = 0
        var recipient: Caller?
        /// The reasons for waiting that `stillWaiting` events have already reported. The set is cleared when an attempt
        /// finds that another client holds the lock.
        var reasons: Set<String> = []
    }

    /// The maximum number of refusal reasons stored for one request. A limit is needed because a server's error text
    /// may differ each time.
    static let reasonsPerRequest = 16

    private var entries: [Entry] = []
    private var count = 0

    subscript(_ session: SessionID) -> Caller? {
        index(of: session).flatMap { entries[$0].recipient }
    }

    /// Returns the lease of a session. Unlike the subscript, this function does not copy the ``Caller``.
    func lease(of session: SessionID) -> LeaseState? {
        index(of: session).flatMap { entries[$0].recipient?.lease }
    }

    mutating func insert(_ request: LockRequest, of resource: Resource, as session: SessionID) {
        while entries.count <= session.index { entries.append(Entry()) }
        count += 1
        let recipient = Caller(resource: resource, number: count, recipient: .request(request))
        entries[Int(session.index)] = Entry(generation: session.generation, recipient: recipient)
    }

    /// Replaces a session's request with its lease, once the lock is granted. Returns the replaced request, or nil if
    /// the session no longer exists.
    mutating func replaceRequest(of session: SessionID, by lease: LeaseState) -> LockRequest? {
        guard let index = index(of: session) else { return nil }
        defer { entries[index].recipient?.recipient = .lease(lease) }
        return entries[index].recipient?.request
    }

    /// Stores refusal reasons for a session, and returns whether any reason is new. Returns false if the session has
    /// already reached the limit of ``reasonsPerRequest``.
    mutating func addReasons(_ reasons: [String], of session: SessionID) -> Bool {
        guard let index = index(of: session), entries[index].reasons.count < Self.reasonsPerRequest else {
            return false
        }
        defer { entries[index].reasons.formUnion(reasons) }
        return !entries[index].reasons.isSuperset(of: reasons)
    }

    mutating func forgetReasons(of session: SessionID) {
        if let index = index(of: session) { entries[index].reasons = [] }
    }

    mutating func remove(_ session: SessionID) -> Caller? {
        index(of: session).flatMap { entries[$0].recipient.take() }
    }

    private func index(of session: SessionID) -> Int? {
        let index = Int(session.index)
        return index < entries.count && entries[index].generation == session.generation ? index : nil
    }
}
