internal import RedlockCore

/// The calls of `extend`, `detach` and `leader`, and the admin requests, that wait for the engine's answer. ``Callers`` has the
/// acquires and the leases.
///
/// The engine knows a call only by an ID. Each `remove` function returns the call with that ID, or nil if the call has
/// already been answered.
struct PendingReplies {
    struct Extension {
        let resource: Resource
        let caller: ReplyPromise<Result<Instant, RedlockError>>
    }

    private var extensions: [ExtensionID: Extension] = [:]
    private var extensionCount: UInt64 = 0
    private var adminRequests: [AdminRequestID: ReplyPromise<[AdminRequest.Answers]>] = [:]
    private var adminRequestCount: UInt64 = 0
    private var leaderReads: [AdminRequestID: ReplyPromise<Redlock.Leadership>] = [:]
    private var detaches: [SessionID: ReplyPromise<Bool>] = [:]

    mutating func addExtension(_ call: Extension) -> ExtensionID {
        extensionCount += 1
        let id = ExtensionID(number: extensionCount)
        extensions[id] = call
        return id
    }

    mutating func removeExtension(_ id: ExtensionID) -> Extension? {
        extensions.removeValue(forKey: id)
    }

    mutating func addAdminRequest(_ caller: ReplyPromise<[AdminRequest.Answers]>) -> AdminRequestID {
        adminRequestCount += 1
        let id = AdminRequestID(number: adminRequestCount)
        adminRequests[id] = caller
        return id
    }

    mutating func removeAdminRequest(_ id: AdminRequestID) -> ReplyPromise<[AdminRequest.Answers]>? {
        adminRequests.removeValue(forKey: id)
    }

    mutating func addLeaderRead(_ caller: ReplyPromise<Redlock.Leadership>) -> AdminRequestID {
        adminRequestCount += 1
        let id = AdminRequestID(number: adminRequestCount)
        leaderReads[id] = caller
        return id
    }

    mutating func removeLeaderRead(_ id: AdminRequestID) -> ReplyPromise<Redlock.Leadership>? {
        leaderReads.removeValue(forKey: id)
    }

    /// Returns false, and stores nothing, if another call is already detaching the session.
    mutating func addDetach(_ caller: ReplyPromise<Bool>, of session: SessionID) -> Bool {
        guard detaches[session] == nil else { return false }
        detaches[session] = caller
        return true
    }

    mutating func removeDetach(of session: SessionID) -> ReplyPromise<Bool>? {
        detaches.removeValue(forKey: session)
    }
}
