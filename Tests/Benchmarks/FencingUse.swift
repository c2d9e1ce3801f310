import Redlock
import RedlockPlatform

/// Measures the cost of fencing tokens: how many acquires need a second round trip, and how long an acquire with a
/// token takes.
struct FencingUse {
    let nodes: [String]
    let keyPrefix: String
    let contenders: Int
    /// The length of each measurement.
    let time: Duration

    func run() async throws -> FencingFigures {
        let alone = try await raises(coordinators: 1)
        let contended = try await raises(coordinators: contenders)
        let plain = try coordinator(fencing: false)
        let fenced = try coordinator(fencing: true)
        var times: [[Double]] = [[], []]
        // Alternate, so that other load on the machine affects both equally.
        for _ in 0..<Self.turns {
            for (place, redlock) in [plain, fenced].enumerated() {
                times[place].append(try await median(of: redlock))
            }
        }
        await plain.shutdown()
        await fenced.shutdown()
        return FencingFigures(
            alone: alone, contenders: contenders, contended: contended, cycleWithout: times[0].median,
            cycleWith: times[1].median)
    }

    private static let turns = 5

    private func coordinator(
        fencing: Bool, _ observer: (@Sendable (Redlock.Event) -> Void)? = nil
    ) throws -> Redlock {
        var configuration = Redlock.Configuration.measuring
        configuration.fencing = fencing
        if let observer { configuration.observe(observer) }
        configuration.keyPrefix = keyPrefix
        configuration.retryDelay = .milliseconds(1)
        configuration.retryJitter = .milliseconds(5)
        return try Redlock(nodes: nodes, configuration: configuration)
    }

    /// Counts the raises while all contenders want one resource.
    private func raises(coordinators: Int) async throws -> FencingFigures.Raises {
        let count = Locked(FencingFigures.Raises())
        try await withThrowingTaskGroup { group in
            for _ in 0..<coordinators {
                group.addTask {
                    let redlock = try coordinator(fencing: true) { event in
                        switch event.kind {
                        case .acquired: count.withLock { $0.grants += 1 }
                        case .fencingTokenRaised: count.withLock { $0.raises += 1 }
                        default: break
                        }
                    }
                    let end = ContinuousClock.now + time
                    repeat {
                        let lease = try await redlock.acquire(
                            "fencing", ttl: .seconds(10), waitingUpTo: .seconds(60), autoRenew: false)
                        await lease.release()
                    } while ContinuousClock.now < end
                    await redlock.shutdown()
                }
            }
            try await group.waitForAll()
        }
        return count.withLock { $0 }
    }

    /// The median of an acquire and a release, in microseconds.
    private func median(of redlock: Redlock) async throws -> Double {
        var times: [Double] = []
        let clock = ContinuousClock()
        let end = clock.now + time / (2 * Self.turns)
        repeat {
            let start = clock.now
            let lease = try await redlock.acquire(
                "fencing-cost", ttl: .seconds(10), waitingUpTo: .seconds(10), autoRenew: false)
            await lease.release()
            times.append(start.duration(to: clock.now) / .microseconds(1))
        } while clock.now < end
        return times.median
    }
}

/// The cost of fencing tokens. Times are in microseconds.
struct FencingFigures: Sendable {
    /// The number of granted acquires, and of higher numbers that had to be offered for them.
    struct Raises: Sendable {
        var grants = 0
        var raises = 0
    }

    let alone: Raises
    let contenders: Int
    let contended: Raises
    let cycleWithout: Double
    let cycleWith: Double
}
