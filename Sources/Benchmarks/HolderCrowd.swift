import CommandSupport
import JSONText
import Redlock

/// Measures one more reader, or one more holder of a permit, beside few and many that hold the resource already.
struct HolderCrowd {
    let nodes: [String]
    let keyPrefix: String
    /// The length of each measurement.
    let time: Duration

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
        _ load: KindOfLoad, _ kind: LockKind, _ counts: [Int], _ redlock: Redlock, _ progress: (Int) -> Void
    ) async throws -> [Row] {
        let locks = OneMore(redlock: redlock, resource: Resource("\(keyPrefix)crowd:\(load.rawValue)"), kind: kind)
        var (held, rows): ([Lease], [Row]) = ([], [])
        for count in counts {
            progress(count)
            while held.count < count { held.append(try await locks.acquire(0)) }
            let median = try await TaskLoad(locks: locks).run(callers: 1, for: time).median
            rows.append(Row(kind: load, beside: count, median: median, ratio: median / (rows.first?.median ?? median)))
        }
        for lease in held { await lease.release() }
        return rows
    }
}

private struct OneMore: Locking {
    let redlock: Redlock
    let resource: Resource
    let kind: LockKind

    func acquire(_ caller: Int) async throws -> Lease {
        try await redlock.acquire(resource, kind, ttl: .seconds(60), waitingUpTo: LibraryLoad.wait)
    }

    func release(_ lease: Lease) async { await lease.release() }
}

extension HolderCrowd.Row {
    var json: JSONObject {
        var object = JSONObject()
        object.add("kind", kind.rawValue)
        object.add("beside", beside)
        object.add("p50_us", median)
        object.add("to_one", ratio)
        return object
    }
}
