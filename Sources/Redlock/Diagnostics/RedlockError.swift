internal import RedlockText

/// An error that explains why a lock could not be acquired or was lost, including each node's vote.
///
/// Catch one kind by its name: `catch RedlockError.heldByAnother`. The text of an error contains no owner IDs and no
/// passwords.
public struct RedlockError: Error, Hashable, Sendable {
    /// The kinds of errors. More may be added, so a `switch` over them needs a default.
    public struct Code: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The name, as it appears in logs.
        public let rawValue: String
        /// The name of the code.
        public var description: String { rawValue }

        /// Creates a code from its name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The lock was still held, or reserved for an earlier waiter, when the wait timed out. If the holder is this
        /// process, the message says so.
        public static let heldByAnother = Code(rawValue: "heldByAnother")
        /// The calling task holds the lock already: it runs in the body of
        /// ``Redlock/withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)`` for the same resource. Waiting would
        /// deadlock.
        public static let alreadyHeld = Code(rawValue: "alreadyHeld")
        /// No quorum of nodes was available before the wait timed out. See ``RedlockError/retryAfter``.
        public static let unavailable = Code(rawValue: "unavailable")
        /// Too many nodes reject this client's user, password, permissions, database or TLS settings. Calls fail at
        /// once if the settings have never worked, and otherwise after 30 s. Exception: calls keep waiting if the
        /// password comes from a file or a closure, because that password may change.
        public static let accessDenied = Code(rawValue: "accessDenied")
        /// The lease expired before the acquisition or extension completed.
        public static let expired = Code(rawValue: "expired")
        /// A lease could not be kept: the holder must stop, or has been stopped. If it was lost because this process
        /// was paused, the message says so.
        public static let lost = Code(rawValue: "lost")
        /// No quorum extended the lease. The lease stays valid until its previous expiry.
        public static let notExtended = Code(rawValue: "notExtended")
        /// The task was cancelled. This code appears only in events; the caller gets `CancellationError`.
        package static let cancelled = Code(rawValue: "cancelled")
        /// The run succeeded, but no quorum recorded the success, so the run may be repeated.
        public static let notRecorded = Code(rawValue: "notRecorded")
        /// An attempt at a run took longer than ``Redlock/JobPolicy/timeLimit``.
        public static let timeLimitExceeded = Code(rawValue: "timeLimitExceeded")
        /// A run has failed as many times as ``Redlock/JobPolicy/attempts`` allows.
        public static let attemptsExhausted = Code(rawValue: "attemptsExhausted")
        /// The lease had been released.
        public static let released = Code(rawValue: "released")
        /// `shutdown()` was called.
        public static let shutDown = Code(rawValue: "shutDown")
        /// An argument is invalid or out of range. The message names the argument and the rule.
        public static let invalidArgument = Code(rawValue: "invalidArgument")
        /// The operating system could not provide a resource, usually a file descriptor.
        public static let system = Code(rawValue: "system")
    }

    /// The error's fields are boxed on the heap to keep `RedlockError` small. Every lease and request has space for an
    /// error, but few need it.
    private indirect enum Storage: Hashable, Sendable {
        case parts(Parts)
    }

    private struct Parts: Hashable, Sendable {
        var code: Code
        var heading = ""
        var message: String
        var resource: Resource?
        var votes: [NodeVote]
        var body = Body()
    }

    /// A wrapper that excludes the body's result from `==` and hashing, because `any Error` is not `Equatable`.
    private struct Body: Hashable, Sendable {
        var result: Result<Void, any Error>?

        static func == (left: Self, right: Self) -> Bool { true }
        func hash(into hasher: inout Hasher) {}
    }

    private var storage: Storage

    private var parts: Parts {
        get {
            switch storage {
            case .parts(let parts): parts
            }
        }
        set { storage = .parts(newValue) }
    }

    /// The kind of the error.
    public var code: Code { parts.code }
    /// A sentence that describes the error.
    public var message: String { parts.message }
    /// The resource; nil if the error is not about a resource.
    public var resource: Redlock.Resource? { parts.resource }
    /// The vote of each node; empty if no node was asked.
    public var votes: [Redlock.NodeVote] { parts.votes }
    /// The time after which a retry can succeed, if the error is `unavailable` because nodes are in quarantine. Use it
    /// for a `Retry-After` header. Nil for other errors, and if nodes are down, because nobody knows for how long.
    public var retryAfter: Duration? { code == .unavailable ? votes.quarantineLeft : nil }
    /// The outcome of the body that ran under the lock. The value is `success` if the body returned. Otherwise it holds
    /// the body's error, which may come from a nested lock. Nil if the body did not start. `==` ignores this property.
    ///
    /// After `lost` or `shutDown`, use this property to find out whether the work completed, for example whether a
    /// payment was committed, or was declined or cancelled. The value that the body returned is not kept: if you need
    /// it, assign it to a variable inside the body.
    public var bodyResult: Result<Void, any Error>? {
        get { parts.body.result }
        set { parts.body.result = newValue }
    }

    /// Creates an error as the library throws it, for tests of code that handles errors.
    public init(_ code: Code, _ message: String, resource: Redlock.Resource? = nil, votes: [Redlock.NodeVote] = []) {
        let heading = resource.map { "\(code == .lost ? "lost lock" : "lock") '\($0)': " } ?? ""
        storage = .parts(Parts(code: code, heading: heading, message: message, resource: resource, votes: votes))
    }

    /// Creates an error from a message that already names the lock. The description does not add the name again.
    package init(_ code: Code, namingLock message: String, resource: Redlock.Resource, votes: [Redlock.NodeVote]) {
        storage = .parts(Parts(code: code, message: message, resource: resource, votes: votes))
    }

    /// Returns a copy of this error with ``bodyResult`` set to `result`. The locking call throws the copy instead of
    /// passing on the body's own value or error.
    func replacing(_ result: Result<some Any, any Error>?) -> RedlockError {
        var error = self
        error.bodyResult = result?.map { _ in }
        return error
    }
}

extension RedlockError: CustomStringConvertible {
    /// A human-readable line: what happened to which lock, and which nodes failed. Programs should use ``code`` and
    /// ``votes``.
    public var description: String { parts.heading + message + votes.failuresText + bodyText }

    private var bodyText: String {
        switch bodyResult {
        case .success: "; the body had returned"
        // Do not mention a `CancellationError` from the body, or a rethrow of this same error. Both are only
        // consequences of this error.
        case nil, .failure(is CancellationError): ""
        case .failure(let error): error as? RedlockError == self ? "" : "; the body threw: \("\(error)".excerpt())"
        }
    }
}

extension RedlockError {
    /// ``Code/heldByAnother``, for `catch`.
    public static var heldByAnother: Code { .heldByAnother }
    /// ``Code/alreadyHeld``, for `catch`.
    public static var alreadyHeld: Code { .alreadyHeld }
    /// ``Code/unavailable``, for `catch`.
    public static var unavailable: Code { .unavailable }
    /// ``Code/accessDenied``, for `catch`.
    public static var accessDenied: Code { .accessDenied }
    /// ``Code/expired``, for `catch`.
    public static var expired: Code { .expired }
    /// ``Code/lost``, for `catch`.
    public static var lost: Code { .lost }
    /// ``Code/notExtended``, for `catch`.
    public static var notExtended: Code { .notExtended }
    /// ``Code/notRecorded``, for `catch`.
    public static var notRecorded: Code { .notRecorded }
    /// ``Code/timeLimitExceeded``, for `catch`.
    public static var timeLimitExceeded: Code { .timeLimitExceeded }
    /// ``Code/attemptsExhausted``, for `catch`.
    public static var attemptsExhausted: Code { .attemptsExhausted }
    /// ``Code/released``, for `catch`.
    public static var released: Code { .released }
    /// ``Code/shutDown``, for `catch`.
    public static var shutDown: Code { .shutDown }
    /// ``Code/invalidArgument``, for `catch`.
    public static var invalidArgument: Code { .invalidArgument }
    /// ``Code/system``, for `catch`.
    public static var system: Code { .system }
}

extension RedlockError.Code {
    /// Whether the error is a ``RedlockError`` with this code.
    public static func ~= (code: Self, error: any Error) -> Bool { (error as? RedlockError)?.code == code }
}
