/// The attempts and extensions that wait in this process until the nodes have room. Nothing was sent for them.
///
/// A request is here once at most, so ``Limits/locks`` limits the backlog.
struct Backlog: Sendable {
    /// Leases, by when each is lost.
    private var extensions = DeadlineQueue()
    /// Requests, by when each came.
    private var attempts = DeadlineQueue()
    /// Since attempts began to wait.
    var pace = Pace()
    /// Whether an extension got the last room, and not an attempt.
    var hasExtendedLast = false
    private(set) var isEmpty = true
    /// Whether an overload was reported since the backlog was last empty.
    private var isReported = false

    var firstExtension: (deadline: Instant, place: Int)? { extensions.first }
    var firstAttempt: Int? { attempts.first?.place }
    var attemptCount: Int { attempts.count }

    func hasExtension(_ place: Int) -> Bool { extensions.contains(place) }
    func hasAttempt(_ place: Int) -> Bool { attempts.contains(place) }

    /// Adds the extension of a lease, or moves it.
    mutating func addExtension(_ place: Int, due: Instant) {
        precondition(!hasAttempt(place), "a request waits for room for one thing")
        extensions.set(place, to: due)
        isEmpty = false
    }

    mutating func addAttempt(_ place: Int, requestedAt: Instant) {
        precondition(!hasExtension(place), "a lease makes no attempt")
        attempts.set(place, to: requestedAt)
        isEmpty = false
    }

    /// Takes a request out, if it is here.
    mutating func remove(_ place: Int) {
        extensions.set(place, to: .distantFuture)
        attempts.set(place, to: .distantFuture)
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
