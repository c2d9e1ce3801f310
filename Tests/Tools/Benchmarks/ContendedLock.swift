import Redlock

/// Several contenders for one resource, each of which holds it for a millisecond. Measures the cost of a handover,
/// and the share of each contender.
struct ContendedLock: Sendable {
    let nodes: [String]
    let resource: String
    let contenders: Int
    let time: Duration

    /// How long a holder works under the lock.
    static let work = Duration.milliseconds(1)
    static let ttl = Duration.seconds(10)

    /// Whether the contenders share one process.
    enum Place: String, CaseIterable, Sendable {
        case oneProcess = "one-process"
        case processes

        var words: String { self == .oneProcess ? "one process" : "as many processes" }
    }

    /// The time in which one lease was held, on the machine's monotonic clock, in nanoseconds.
    struct Holding: Sendable {
        var contender: Int
        var asked: Int64
        var granted: Int64
        /// When its release was requested.
        var released: Int64
    }

    /// The leases of the contenders, and the time and commands that they took.
    struct Outcome: Sendable {
        var holdings: [Holding]
        var seconds: Double
        var commands: Int
    }

    func run(_ place: Place) async throws -> ContendedLockFigures {
        let outcome =
            switch place {
            case .oneProcess: try await inOneProcess()
            case .processes: try await inProcesses()
            }
        return ContendedLockFigures(place: place, contenders: contenders, outcome)
    }

    private func inOneProcess() async throws -> Outcome {
        try await withRedlock(nodes) { redlock in
            await
                (try redlock.acquire(Resource(resource), ttl: Self.ttl, waitingUpTo: LibraryLoad.wait, autoRenew: false))
                .release()
            return try await measure { end in
                let before = await redlock.commandsSent
                let holdings = try await withThrowingTaskGroup(of: [Holding].self) { group in
                    for contender in 0..<contenders {
                        group.addTask { try await contend(redlock, as: contender, until: end) }
                    }
                    return try await group.reduce(into: []) { $0 += $1 }
                }
                return (holdings, await redlock.commandsSent - before)
            }
        }
    }

    /// Measures the time of the contenders in `body`.
    func measure(_ body: (_ end: Int64) async throws -> ([Holding], commands: Int)) async throws -> Outcome {
        let start = Stopwatch.nanoseconds
        let (holdings, commands) = try await body(start + time.nanoseconds)
        let seconds = Double(Stopwatch.nanoseconds - start) / 1e9
        return Outcome(holdings: holdings, seconds: seconds, commands: commands)
    }

    /// Acquires the lock, works, and releases it, until the time is over.
    func contend(_ redlock: Redlock, as contender: Int, until end: Int64) async throws -> [Holding] {
        var holdings: [Holding] = []
        while Stopwatch.nanoseconds < end, !Task.isCancelled {
            let asked = Stopwatch.nanoseconds
            guard let lease = try await lease(redlock, until: end) else { break }
            let granted = Stopwatch.nanoseconds
            try? await Task.sleep(for: Self.work)
            holdings.append(
                Holding(contender: contender, asked: asked, granted: granted, released: Stopwatch.nanoseconds))
            await lease.release()
        }
        return holdings
    }

    /// A lease; nil if the time was over before this contender got the lock.
    private func lease(_ redlock: Redlock, until end: Int64) async throws -> Lease? {
        let left = Duration.nanoseconds(max(0, end - Stopwatch.nanoseconds))
        do {
            return try await redlock.acquire(Resource(resource), ttl: Self.ttl, waitingUpTo: left, autoRenew: false)
        } catch RedlockError.heldByAnother, is CancellationError {
            return nil
        }
    }
}

/// The figures of a measurement of contention.
struct ContendedLockFigures: Sendable {
    var place: ContendedLock.Place
    var contenders: Int
    var handoffsPerSecond: Double
    /// The time from one contender's call of release to the next contender's lease, in microseconds. Only changes of
    /// the owner count.
    var releaseToGrantMedian: Double
    var releaseToGrantP99: Double
    /// The number of grants that changed the owner.
    var changes: Int
    var acquisitions: Int
    /// Jain's fairness index of the acquisitions.
    var fairness: Double
    /// The share of the grants that passed no request which had come more than the time of one hold earlier.
    var inOrder: Double
    /// The commands of all contenders to all nodes.
    var commandsPerAcquisition: Double

    init(place: ContendedLock.Place, contenders: Int, _ outcome: ContendedLock.Outcome) {
        self.place = place
        self.contenders = contenders
        let holdings = outcome.holdings
        let grants = holdings.sorted { $0.granted < $1.granted }
        var (earliest, passing) = (Int64.max, 0)
        for holding in grants.reversed() {
            if holding.asked - ContendedLock.work.nanoseconds > earliest { passing += 1 }
            earliest = min(earliest, holding.asked)
        }
        inOrder = 1 - Double(passing) / Double(max(grants.count, 1))
        var gaps = Samples()
        for (earlier, later) in zip(grants, grants.dropFirst()) where earlier.contender != later.contender {
            gaps.add(later.granted - earlier.released)
        }
        let sorted = gaps.sorted()
        changes = gaps.count
        acquisitions = holdings.count
        handoffsPerSecond = Double(changes) / outcome.seconds
        releaseToGrantMedian = sorted.percentile(0.5)
        releaseToGrantP99 = sorted.percentile(0.99)
        fairness = (0..<contenders).map { one in Double(holdings.count { $0.contender == one }) }.fairness
        commandsPerAcquisition = holdings.isEmpty ? 0 : Double(outcome.commands) / Double(holdings.count)
    }

    init(medianOf rounds: [ContendedLockFigures]) {
        func middle(_ figure: (ContendedLockFigures) -> Double) -> Double { rounds.map(figure).median }
        place = rounds[0].place
        contenders = rounds[0].contenders
        changes = rounds.reduce(0) { $0 + $1.changes }
        acquisitions = rounds.reduce(0) { $0 + $1.acquisitions }
        handoffsPerSecond = middle(\.handoffsPerSecond)
        releaseToGrantMedian = middle(\.releaseToGrantMedian)
        releaseToGrantP99 = middle(\.releaseToGrantP99)
        fairness = middle(\.fairness)
        inOrder = middle(\.inOrder)
        commandsPerAcquisition = middle(\.commandsPerAcquisition)
    }
}
