public import Logging
public import Redlock
public import ServiceLifecycle

/// Runs a service in one process at a time. If that process ends or loses the lock, another one takes over.
///
/// - When the lock is lost, the service is cancelled a tenth of the ttl before the lock expires. Then this process stands
///   for election again.
/// - When the group shuts down gracefully, a process that waits stops waiting. In the process that leads, the service shuts
///   down gracefully, and the lock is released after that.
/// - When the service returns or throws by itself, so does the `LeaderService`.
public struct LeaderService: Service {
    private let role: Resource
    private let redlock: Redlock
    private let ttl: Duration
    private let metrics: LockMetrics
    private let logger: Logger
    private let makeService: @Sendable (Term) -> any Service

    /// - Parameters:
    ///   - role: The lock that the leader holds.
    ///   - ttl: How long the others wait at most if the leader's machine dies.
    ///   - makeService: Makes the service for one term of office. The term has a fencing token, by which others can
    ///     refuse what an earlier leader still sends.
    public init(
        _ role: Resource, on redlock: Redlock, ttl: Duration = .seconds(10), metrics: LockMetrics, logger: Logger,
        makeService: @escaping @Sendable (Term) -> any Service
    ) {
        self.role = role
        self.redlock = redlock
        self.ttl = ttl
        self.metrics = metrics
        self.logger = logger
        self.makeService = makeService
    }

    /// Stands for election until the service ends or the group shuts down.
    public func run() async throws {
        metrics.leads(false, role)
        let candidacy = Candidacy()
        try await withGracefulShutdownHandler {
            try await redlock.lead(role, ttl: ttl, candidacy: candidacy) { term in
                logger.info("leading", metadata: ["role": "\(role)", "term": "\(term.number)"])
                metrics.leads(true, role)
                defer { metrics.leads(false, role) }
                // The service sees the graceful shutdown of the group, and ends by itself.
                try await makeService(term).run()
                // If the service returned because the lock is lost, this process stands for election again.
                if term.lease.loss == nil { candidacy.withdraw() }
            }
        } onGracefulShutdown: {
            candidacy.withdraw()
        }
    }
}
