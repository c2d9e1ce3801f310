import RedlockCore

/// A lease from the holder's point of view. A lease is *open* from the grant until it is released, is lost or expires.
struct ObservedLease: Sendable {
    enum Ending: Hashable, Sendable {
        case released, lost, expired
        /// The client's wall clock has jumped, and the holder must not rely on the lease until it is renewed.
        case unconfirmed
        case processEnded(String)
    }

    /// The number of the grant.
    let id: Int
    let caller: Int
    let client: Int
    let request: HistoryRecord.Request
    /// -1 if the history does not show the owner ID.
    let attempt: Int32
    let fencingToken: Int64?
    /// When its attempt began, or its request if the attempt is not known.
    let start: Int64
    let grantedAt: Int64
    let grantedOnClock: Instant
    var renewedAt: Int64
    /// The end of validity, on the holder's clock and in true time.
    var validUntil: Instant
    var end: Int64
    var ending: Ending?

    var isOpen: Bool { ending == nil }
    var resource: Int { request.resource }
    /// For messages.
    var holder: String { "\(client: client)" }
    var lock: String { request.lock }
}

/// All leases of a run.
struct Leases: Sendable {
    enum Change: Sendable {
        /// A lease was granted, or became valid again. Its holder regards it as held since that time.
        case opened(Int, since: Int64)
        case validityChanged(Int)
        case closed(Int)
    }

    private(set) var all: [ObservedLease] = []
    /// No open lease ends before this time.
    private(set) var nextExpiry = Clock.never
    private var openIDs: [Int] = []
    private var changes: ArraySlice<Change> = []

    subscript(id: Int) -> ObservedLease { all[id] }

    var open: [ObservedLease] { openIDs.map { all[$0] } }

    func open(on resource: Int) -> [ObservedLease] { openIDs.filter { all[$0].resource == resource }.map { all[$0] } }

    func hasOpen(where matches: (ObservedLease) -> Bool) -> Bool { openIDs.contains { matches(all[$0]) } }

    mutating func nextChange() -> Change? { changes.popFirst() }

    mutating func add(_ lease: ObservedLease) {
        all.append(lease)
        markOpen(lease.id, since: lease.grantedAt)
    }

    private mutating func markOpen(_ id: Int, since time: Int64) {
        all[id].ending = nil
        openIDs.append(id)
        nextExpiry = min(nextExpiry, all[id].end)
        changes.append(.opened(id, since: time))
    }

    mutating func setValidity(of id: Int, to validUntil: Instant, on clock: Clock) {
        all[id].validUntil = validUntil
        all[id].end = clock.time(of: validUntil.nanoseconds)
        guard all[id].isOpen else { return }
        nextExpiry = min(nextExpiry, all[id].end)
        changes.append(.validityChanged(id))
    }

    mutating func extend(_ id: Int, to validUntil: Instant, on clock: Clock, at now: Int64) {
        let before = all[id]
        all[id].renewedAt = now
        setValidity(of: id, to: max(before.validUntil, validUntil), on: clock)
        if [.expired, .unconfirmed].contains(before.ending), all[id].end > now {
            markOpen(id, since: min(before.end, now))
        }
    }

    mutating func close(_ id: Int?, as ending: ObservedLease.Ending) {
        guard let id, all[id].isOpen else { return }
        all[id].ending = ending
        openIDs.removeAll { $0 == id }
        changes.append(.closed(id))
    }

    mutating func closeExpired(at now: Int64) {
        for id in openIDs where all[id].end <= now { close(id, as: .expired) }
        nextExpiry = openIDs.reduce(Clock.never) { min($0, all[$1].end) }
    }
}
