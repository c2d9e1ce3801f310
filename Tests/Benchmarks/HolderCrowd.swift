import Redlock
import RedlockCommandSupport
import RedlockJSON

/// Measures one more reader, or one more holder of a permit, beside few and many that hold the resource already.
struct HolderCrowd {
    let nodes: [String]
    let keyPrefix: String
    /// The length of each measurement.
    let time: Duration

    /// The crowds are measured in turn, because the speed of a machine drifts by more than they differ.
    private static let turns = 9

    struct Row: Sendable {
        var kind: KindOfLoad
        var beside: Int
        /// The median time of a cycle in microseconds, and its ratio to that beside one holder.
        var median: Double
        var ratio: Double
    }

    /// - Parameter most: The most holders.
    func run(upTo most: Int, progress: (Int) -> Void) async throws -> [Row] {
        try await withRedlock(nodes) { redlock in
            let readers = try await measure(
                .shared, .shared, [1, 100, 1_000, 10_000].filter { $0 <= most }, redlock, progress)
            return readers
                + (try await measure(.permit, .permit(of: 256), [1, 255].filter { $0 <= most }, redlock, progress))
        }
    }

    private func measure(
        _ load: KindOfLoad, _ kind: LockKind<Lease>, _ counts: [Int], _ redlock: Redlock, _ progress: (Int) -> Void
    ) async throws -> [Row] {
        var (crowds, held): ([OneMore], [Lease]) = ([], [])
        for count in counts {
            progress(count)
            let resource = Resource("\(keyPrefix)crowd:\(load.rawValue):\(count)")
            let crowd = OneMore(redlock: redlock, resource: resource, kind: kind)
            for _ in 0..<count { held.append(try await crowd.acquire(0)) }
            crowds.append(crowd)
        }
        var turns: [[Double]] = []
        for _ in 0..<Self.turns {
            var medians: [Double] = []
            for crowd in crowds {
                medians.append(try await TaskLoad(locks: crowd).run(callers: 1, for: time / Self.turns).median)
            }
            turns.append(medians)
        }
        for lease in held { await lease.release() }
        return counts.enumerated().map { index, count in
            Row(
                kind: load, beside: count, median: turns.map { $0[index] }.median,
                ratio: turns.map { $0[index] / $0[0] }.median)
        }
    }
}

private struct OneMore: Locking {
    let redlock: Redlock
    let resource: Resource
    let kind: LockKind<Lease>

    func acquire(_ caller: Int) async throws -> Lease {
        try await redlock.acquire(resource, kind, ttl: .seconds(60), waitingUpTo: LibraryLoad.wait, autoRenew: false)
    }

    func release(_ lease: Lease) async { await lease.release() }
}

extension HolderCrowd.Row {
    var json: JSONObject {
        var object = JSONObject()
        object.add("kind", value: kind.rawValue)
        object.add("beside", value: beside)
        object.add("p50_us", value: median)
        object.add("to_one", value: ratio)
        return object
    }
}
