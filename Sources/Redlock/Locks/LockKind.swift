internal import RedlockCore
internal import RedlockText

extension Redlock {
    /// The kind of lock: exclusive, fenced, shared, or a semaphore permit.
    ///
    /// ```swift
    /// try await redlock.withLock("catalogue", .shared, waitingUpTo: .seconds(5)) { _ in try await report() }
    /// try await redlock.withLock("licences", .permit(of: 10), waitingUpTo: .seconds(5)) { _ in try await report() }
    /// ```
    ///
    /// An exclusive lock can cover several resources: see ``Resource``.
    ///
    /// Shared locks, permits and locks on several resources need a quorum of Redis or Valkey nodes. Without such a
    /// quorum, or if an argument is out of range, a request fails immediately with the code `invalidArgument`.
    public struct LockKind<Held: Lease>: Hashable, Sendable {
        private let form: LockForm
        /// Whether the lease gets a fencing token.
        var isFenced: Bool { Held.self == FencedLease.self }
    }
}

private enum LockForm: Hashable {
    case exclusive
    case shared
    case permit(of: Int)
    case minimumHold(Duration)
    case job
    /// The lock of a job, whose holder announces a text.
    indirect case announcing(String)
}

extension Redlock.LockKind where Held == Redlock.FencedLease {
    /// An exclusive lock whose lease has a ``FencedLease/fencingToken``.
    ///
    /// The token usually costs no extra round trip. Each node keeps a fencing counter under the key
    /// `{NAME}:fencing` (without the braces if the name contains `}`). Fenced and unfenced locks on the same resource
    /// exclude each other.
    public static var fenced: Self { Self(form: .exclusive) }
}

extension Redlock.LockKind where Held == Redlock.Lease {
    /// A lock with a single holder. Compatible with other Redlock clients.
    public static var exclusive: Self { Self(form: .exclusive) }

    /// A read lock: readers can hold it together, but not at the same time as an exclusive holder.
    ///
    /// Readers and writers are served in arrival order. A resource can have 100,000 readers. There is no upgrade: a
    /// reader must release before it asks for the exclusive lock. A reader has no fencing token.
    public static var shared: Self { Self(form: .shared) }

    /// One permit of a semaphore. Each permit has at most one holder, and ``Lease/permit`` identifies the permit. A
    /// permit has no fencing token.
    ///
    /// Each attempt asks for one specific permit. If ten attempts in a row lose their permit to other clients, the
    /// request treats the semaphore as full.
    ///
    /// - Parameter count: The number of permits: 1 to 256. Clients may use different counts, as in a rolling deploy.
    ///   The number of holders then never exceeds the largest count.
    public static func permit(of count: Int) -> Self { Self(form: .permit(of: count)) }

    /// An exclusive lock that keeps other clients out for a minimum time, even if it is released earlier.
    ///
    /// An early release does not delete the keys. They expire when the minimum time is over.
    ///
    /// Use this lock if several hosts start the same work at about the same time. In this example, the report runs
    /// once, even if it takes only a second and one host starts minutes late:
    ///
    /// ```swift
    /// try await redlock.withLock("report", .exclusive(holdingAtLeast: .seconds(840)), waitingUpTo: .zero) { _ in
    ///     try await report()
    /// }
    /// ```
    ///
    /// The minimum applies once the caller has the lease, even if its work fails. Choose a minimum that is shorter than
    /// the period of the work: if the two are equal, the next start finds the lock still held.
    ///
    /// The hold is stored before the caller gets the lease, so it lasts even if this process dies. If the nodes fail
    /// just then, the next renewal stores it. The hold counts while any reachable node has it.
    ///
    /// If only a minority has a hold with less than one TTL left, a request waits for it, up to 33 s beyond its
    /// `waitingUpTo`. A request with a TTL above the default ignores such a hold.
    ///
    /// - Parameter minimum: The minimum hold time, measured from acquisition: zero to 366 days.
    public static func exclusive(holdingAtLeast minimum: Duration) -> Self {
        Self(form: .minimumHold(minimum))
    }
}

extension Redlock.LockKind {
    /// The exclusive lock of a job or a leader.
    package static var job: Self { Self(form: .job) }

    /// The lock of a leader, which has a fencing token if it announces a text.
    package static func leader(announcing text: String?) -> Self { Self(form: text.map { .announcing($0) } ?? .job) }

    /// The valid range for a semaphore's number of permits.
    package static var permits: ClosedRange<Int> { 1...Limits.permits }
    /// The longest minimum hold: 366 days.
    package static var longest: Duration { .seconds(366 * 86_400) }
}

// MARK: - Validation and engine requests

extension Redlock.LockKind {
    var hasMinimumHold: Bool { if case .minimumHold = form { true } else { false } }

    /// Throws if the permit count or the minimum hold is out of range, or if the resource does not support this kind of
    /// lock.
    func check(_ resource: Resource) throws(RedlockError) {
        let problem: String
        switch form {
        case .exclusive: return
        case _ where resource.isSeveral:
            problem =
                "several resources can only be locked exclusively; minimum holds and leader election are not supported"
        case .permit(let count) where !Self.permits.contains(count):
            problem = "the number of permits is \(count); it must be from 1 to \(Limits.permits)"
        case .minimumHold(let minimum) where !(.zero...Self.longest).contains(minimum):
            problem = "the minimum hold is \(minimum); it must be from zero to 366 days"
        case .announcing(let text) where text.utf8.count > Limits.announcedBytes:
            problem =
                "the announced value is \(text.utf8.count) bytes long; at most \(Limits.announcedBytes) are allowed"
        default: return
        }
        throw RedlockError(.invalidArgument, problem, resource: resource)
    }

    /// Changes a request for an exclusive lock into a request for this kind of lock. The engine never sees the
    /// `LockKind`, only the fields that are set here.
    func apply(to request: inout AcquireRequest, hasFencing: inout Bool, resource: Resource) throws(RedlockError) {
        try check(resource)
        switch form {
        case .exclusive: break
        case .shared:
            request.mode = .shared
            hasFencing = false
        case .permit(let count):
            request.mode = .permit(0, of: UInt16(count))
            hasFencing = false
        case .minimumHold(let minimum): request.minimumHold = Nanoseconds(minimum)
        case .job: request.waitsOutQuarantine = true
        case .announcing(let text):
            request.waitsOutQuarantine = true
            request.announcedText = [UInt8](Base64.encode(text.utf8).utf8)
            hasFencing = true
        }
    }

    /// Whether a lease that is held in `mode` provides all guarantees of this kind of lock, so that a reentrant call
    /// can use that lease.
    func isCovered(by mode: Mode) -> Bool {
        switch (form, mode) {
        case (.permit(let count), .permit(_, let held)): count == held
        case (.shared, .shared): true
        case (.exclusive, _), (.shared, _): !mode.hasSharedHolders
        default: false
        }
    }
}
