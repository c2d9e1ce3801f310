/// The attempts and extensions that wait in this process until the nodes have capacity. Nothing was sent for them.
///
/// A request is here once at most, so ``Limits/locks`` limits the backlog.
struct Backlog: Sendable {
    /// Leases, by when each is lost.
    private var extensions = DeadlineQueue()
    /// Requests, by when each came.
    private var attempts = DeadlineQueue()
    /// Since attempts began to wait.
    var pace = Pace()
    /// Whether an extension got the last capacity, and not an attempt.
    var hasExtendedLast = false
    private(set) var isEmpty = true
    /// Whether an overload was reported since the backlog was last empty.
    private var isReported = false

    var firstExtension: (deadline: Instant, index: Int)? { extensions.first }
    var firstAttempt: Int? { attempts.first?.index }
    var attemptCount: Int { attempts.count }

    func hasExtension(_ index: Int) -> Bool { extensions.contains(index) }
    func hasAttempt(_ index: Int) -> Bool { attempts.contains(index) }

    /// Adds the extension of a lease, or moves it.
    mutating func addExtension(_ index: Int, due: Instant) {
        precondition(!hasAttempt(index), "a request waits for capacity for one thing")
        extensions.set(index, to: due)
        isEmpty = false
    }

    mutating func addAttempt(_ index: Int, requestedAt: Instant) {
        precondition(!hasExtension(index), "a lease makes no attempt")
        attempts.set(index, to: requestedAt)
        isEmpty = false
    }

    /// Takes a request out, if it is here.
    mutating func remove(_ index: Int) {
        extensions.set(index, to: .distantFuture)
        attempts.set(index, to: .distantFuture)
        if attempts.count == 0 { pace = Pace() }
        isEmpty = extensions.count == 0 && attempts.count == 0
        if isEmpty { (isReported, hasExtendedLast) = (false, false) }
    }

    /// True once, until the backlog has been empty again.
    mutating func takeFirstOverload() -> Bool {
        defer { isReported = true }
        return !isReported
    }
}
