internal import RedlockCore

extension Driver {
    /// A request from another thread.
    enum Message: Sendable {
        case acquire(LockRequest, Resource, AcquireRequest)
        case cancel(LockRequest)
        indirect case adopt(LockRequest, Resource, AcquireRequest, Adoption)
        case detach(SessionID, ReplyPromise<Bool>)
        case extend(SessionID, Resource, Nanoseconds, ReplyPromise<Result<Instant, RedlockError>>)
        case release(SessionID)
        /// The lease was deallocated without being released.
        case drop(SessionID)
        case adminRequest(AdminRequest, ReplyPromise<[AdminRequest.Answers]>)
        case health(trial: [AdminRequest.Answers]?, ReplyPromise<Health>)
        case readLeader(ResourceKey, ReplyPromise<Redlock.Leadership>)
        case follow(LeaderMailbox)
        case unfollow(LeaderMailbox)
        case sleep(Sleep)
        case cancelSleep(Sleep)
        /// The first observer was added, or the last one removed.
        case observersChanged
        case keepMinimumHold(SessionID)
        /// Resumes the caller after all earlier messages are handled.
        case afterEarlier(Suspension)
        case shutdown(Suspension?)

        var isAcquire: Bool { if case .acquire = self { true } else { false } }
        var isRelease: Bool { if case .release = self { true } else { false } }

        /// Whether the message can be discarded after the shutdown. Such messages come from a `deinit`, a cancellation
        /// handler or a timer.
        var isNotice: Bool {
            switch self {
            case .drop, .cancel, .unfollow, .cancelSleep, .observersChanged, .shutdown(nil): true
            default: false
            }
        }

        var needsNodes: Bool {
            switch self {
            case .acquire, .adopt, .adminRequest, .health, .readLeader, .follow: true
            default: false
            }
        }

        /// Whether handling the message accesses the engine directly. If so, the engine must first handle the inputs of
        /// all earlier messages.
        var needsEngineUpToDate: Bool {
            switch self {
            case .health, .observersChanged, .afterEarlier: true
            default: false
            }
        }
    }
}
