internal import RedlockCore

/// The recipient of the answers about a lock: the request until the lock is granted, and then the lease.
struct Caller {
    fileprivate enum Recipient {
        case request(LockRequest)
        case lease(LeaseState)
    }

    let resource: Resource
    /// Counts the requests of this instance.
    let number: Int
    fileprivate var recipient: Recipient

    var request: LockRequest? { if case .request(let request) = recipient { request } else { nil } }
    var lease: LeaseState? { if case .lease(let lease) = recipient { lease } else { nil } }
}

/// The callers of all locks, by the locks' indices.
struct Callers {
    private struct Entry {
        /// The generation of the caller's lock.
        var generation: UInt32 = 0
        var recipient: Caller?
        /// Why a request without a deadline has been refused, since it last found a holder.
        var reasons: Set<String> = []
    }

    /// The most reasons that are remembered for one request. A server's error texts may differ each time.
    static let reasonsPerRequest = 16

    private var entries: [Entry] = []
    private var count = 0

    subscript(_ session: SessionID) -> Caller? {
        index(of: session).flatMap { entries[$0].recipient }
    }

    /// The lease of a lock, without a copy of its caller.
    func lease(of session: SessionID) -> LeaseState? {
        index(of: session).flatMap { entries[$0].recipient?.lease }
    }

    mutating func insert(_ request: LockRequest, of resource: Resource, as session: SessionID) {
        while entries.count <= session.index { entries.append(Entry()) }
        count += 1
        let recipient = Caller(resource: resource, number: count, recipient: .request(request))
        entries[Int(session.index)] = Entry(generation: session.generation, recipient: recipient)
    }

    /// Returns the request of a lock that is granted now; nil if the lock no longer exists.
    mutating func replaceRequest(of session: SessionID, by lease: LeaseState) -> LockRequest? {
        guard let index = index(of: session) else { return nil }
        defer { entries[index].recipient?.recipient = .lease(lease) }
        return entries[index].recipient?.request
    }

    /// Returns whether any of the reasons is new. Beyond ``reasonsPerRequest``, none is.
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
