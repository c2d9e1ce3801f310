import RedlockCore

/// A task in a client process. A worker repeats a cycle: acquire a lock, work, write, extend, release, and stay idle
/// ("think").
struct Worker: Sendable {
    enum Phase: Sendable {
        case thinking
        case acquiring
        case held
        case releasing
        /// The process is down.
        case gone
    }

    let client: Int
    /// The random numbers for its work.
    var random: Randomness
    /// Its coming requests, if it follows a ``Load``.
    var arrivals: Arrivals?
    /// When its current request of that load arrived.
    var arrivedAt: Int64?
    var phase = Phase.thinking
    var resource = 0
    var session: SessionID?
    /// The number of its current step. A step that was planned for an earlier state is void.
    var step: UInt32 = 0
    var request: AcquireRequest?
    /// The number of its requests so far. Answers are checked against it.
    var requests: UInt32 = 0
    /// The number of its latest grant within the run; -1 before the first.
    var grant = -1
    var fencingToken: Int64?
    /// When it plans to release.
    var holdUntil: Int64 = 0
    /// The end of the lease as its holder knows it.
    var validUntil = Instant(nanoseconds: 0)
    var isLost = false
    /// Time may have passed that its clock did not count. The lease is not valid until a quorum has extended it.
    var isUnconfirmed = false
    /// Whether it checks the lease before it works, as `withLock` does; and whether it has done so for this lease.
    var hasBody = false
    var hasBegun = false
    /// Set if its lease was over before its work began: it asks again until this instant.
    var asksAgainUntil: Instant?
    var releaseAsked: Int64 = 0
    /// The writes that it waits for, by their index.
    var writesPending: [Int] = []
    /// Whether its request is for a job, and that job once it has the lock.
    var isJob = false
    var job: SimulatedJob?
    /// Whether it has begun the work of a job, or work that has a minimum hold.
    var hasWorked = false
    /// The owner ID of the ticket that its request adopts.
    var ticket: OwnerID?
    /// The extension or release by a ticket that it continues in its next step.
    var ticketRequest: TicketRequest?
    var ticketRequestID: AdminRequestID?
    /// The check of the nodes before work with a minimum hold, and the read for which it waits.
    var survey: HoldSurvey?
    var surveyRead: AdminRequestID?
    var surveyVerdict: HoldSurvey.Verdict?
}
