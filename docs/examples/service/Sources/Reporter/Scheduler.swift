import Logging
import Redlock
import ServiceLifecycle

/// Makes plans on the instance that leads, and knows the leader's URL on all others.
actor Scheduler: Service {
    private let redlock: Redlock
    private let ownURL: String
    private let logger: Logger
    /// The term of this instance, while it leads.
    private var term: Redlock.Term?
    private(set) var leaderURL: String?

    init(redlock: Redlock, ownURL: String, logger: Logger) {
        self.redlock = redlock
        self.ownURL = ownURL
        self.logger = logger
    }

    /// Campaigns and follows, until a graceful shutdown.
    func run() async throws {
        try await redlock.withWaitsEnding(when: gracefulShutdown) {
            async let following: Void = follow()
            try await redlock.lead("scheduler", announcing: ownURL) { term in
                self.term = term
                defer { self.term = nil }
                await term.lease.waitForLoss()
            }
            try await following
        }
    }

    private func follow() async throws {
        for await change in try redlock.leaders(of: "scheduler") {
            // During an outage of the nodes, the last leader may still work. If not, it refuses the request.
            if change != .unknown { leaderURL = change.leader?.value }
            logger.info("leader: \(change)")
        }
    }

    /// Makes a plan, and returns the fencing token of its term. Returns nil if this instance does not lead.
    func plan(_ name: String) -> Int64? {
        // A sender's knowledge may be out of date, and so may `term` after a pause. The lease decides.
        guard let term, term.lease.isValid else { return nil }
        // A real plan is written with the token, so that its store can refuse a leader that is paused just here.
        logger.info("planned \(name.debugDescription) with token \(term.fencingToken)")
        return term.fencingToken
    }
}
