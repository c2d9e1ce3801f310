import Redlock
import RedlockCore
import RedlockPlatform

/// The kinds of locks that the bench compares.
enum KindOfLoad: String, CaseIterable, Sendable {
    /// The plain lock, to which the others are compared.
    case exclusive
    case shared
    /// One of ten permits.
    case permit
    /// Three resources at once.
    case several
    /// A release that leaves the lock on the nodes for the rest of a second.
    case minimumHold = "minimum-hold"

    fileprivate var lockKind: LockKind<Lease> {
        switch self {
        case .exclusive, .several: .exclusive
        case .shared: .shared
        case .permit: .permit(of: 10)
        case .minimumHold: .exclusive(holdingAtLeast: .seconds(1))
        }
    }

    /// Whether the key stays after the release. Then each cycle needs a name of its own.
    fileprivate var leavesKeys: Bool { self == .minimumHold }
}

/// Measures each kind of lock in turn on the same nodes. Each caller has resources of its own.
struct KindLoads {
    let nodes: [String]
    let keyPrefix: String
    /// The length of each measurement.
    let time: Duration

    /// - Parameter progress: Called before each measurement.
    func run(callers: [Int], progress: (KindOfLoad, Int) -> Void) async throws -> [(load: Load, RoundResult)] {
        try await withRedlock(nodes) { redlock in
            var results: [(Load, RoundResult)] = []
            for callers in callers {
                var exclusive: Figures?
                for kind in KindOfLoad.allCases {
                    try Task.checkCancellation()
                    progress(kind, callers)
                    let locks = KindLocks(
                        redlock: redlock, kind: kind,
                        prefix: "\(keyPrefix)\(kind.rawValue):")
                    // The first cycle of a kind sends its scripts.
                    await locks.release(try await locks.acquire(0))
                    let figures = try await TaskLoad(locks: locks).run(callers: callers, for: time)
                    results.append(
                        (
                            Load(kind: kind, callers: callers),
                            RoundResult(baseline: exclusive ?? figures, library: figures)
                        )
                    )
                    exclusive = exclusive ?? figures
                }
            }
            return results
        }
    }

    struct Load: Hashable {
        var kind: KindOfLoad
        var callers: Int
    }
}

private struct KindLocks: Locking {
    let redlock: Redlock
    let kind: KindOfLoad
    let prefix: String
    /// The number of the last cycle. It begins with the time, so that no measurement uses the names of one before: a cycle
    /// takes longer than a nanosecond.
    private let cycle = Locked(Stopwatch.nanoseconds)

    func acquire(_ caller: Int) async throws -> Lease {
        let resource = resource(of: caller)
        let deadline = redlock.deadline(after: LibraryLoad.wait)
        return try await redlock.acquire(resource, kind.lockKind, ttl: LibraryLoad.ttl, until: deadline, renewal: .off)
    }

    func release(_ lease: Lease) async {
        lease.beginWork(kind.lockKind)
        await lease.release()
    }

    private func resource(of caller: Int) -> Resource {
        if kind.leavesKeys {
            let cycle = cycle.withLock { cycle in
                cycle += 1
                return cycle
            }
            return Resource("\(prefix)\(cycle)")
        }
        guard kind == .several else { return Resource("\(prefix)\(caller)") }
        return Resource(all: (0..<3).map { Resource("\(prefix)\(caller):\($0)") })
    }
}
