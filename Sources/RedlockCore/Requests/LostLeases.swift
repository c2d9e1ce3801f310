/// The leases that exclude others, were lost, and are not released yet.
///
/// They are kept by name, because an overloaded process may lose very many at once, and each vote on an attempt asks for them.
struct LostLeases: Sendable {
    /// For look-up only, because the order of a dictionary differs between runs.
    private var entries: [[UInt8]: [Int]] = [:]
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    mutating func insert(_ index: Int, _ request: AcquireRequest) {
        for name in request.names { entries[name, default: []].append(index) }
        count += 1
    }

    mutating func remove(_ index: Int, _ request: AcquireRequest) {
        precondition(count > 0, "only a lost lease leaves the list")
        for name in request.names {
            entries[name]?.removeAll { $0 == index }
            if entries[name]?.isEmpty == true { entries[name] = nil }
        }
        count -= 1
    }

    /// The indices of the leases that share a name with the request.
    func overlapping(_ request: AcquireRequest) -> [Int] {
        var found: [Int] = []
        for name in request.names { found += (entries[name] ?? []).filter { !found.contains($0) } }
        return found
    }
}
