/// Detects leaks by comparing each process's memory and file descriptors at the end of a run with its usage after a
/// warm-up.
struct UsageWatch {
    /// How much growth is allowed. More counts as a leak.
    private let allowedDescriptors: Int
    private static let allowedBytes: Int64 = 16 << 20

    /// How long a process warms up, in nanoseconds. In this time it opens connections and touches its memory for the
    /// first time.
    private static let warmUp: Int64 = 10_000_000_000

    private var firstSeen: [String: Int64] = [:]
    private var before: [String: ProcessUsage] = [:]
    /// The processes that leaked, one line each.
    private(set) var leaks: [String] = []

    /// - Parameter clients: The number of clients. Each may have a connection to a server at any time, and an old one
    ///   beside it.
    init(clients: Int) {
        allowedDescriptors = 16 + 2 * clients
    }

    /// Records what each process uses after its warm-up. To be called periodically.
    mutating func sample(_ usages: [(name: String, usage: ProcessUsage)], at now: Int64) {
        for (name, usage) in usages where before[name] == nil {
            let since = firstSeen[name] ?? now
            firstSeen[name] = since
            if now - since >= Self.warmUp { before[name] = usage }
        }
    }

    /// Compares, and returns the result as one sentence; nil if there is nothing to compare.
    mutating func end(with usages: [(name: String, usage: ProcessUsage)]) -> String? {
        var descriptors = 0
        var bytes: Int64 = 0
        var count = 0
        for (name, usage) in usages {
            guard let before = before[name] else { continue }
            count += 1
            let moreDescriptors = usage.descriptors - before.descriptors
            let moreBytes = usage.residentBytes - before.residentBytes
            descriptors = max(descriptors, moreDescriptors)
            bytes = max(bytes, moreBytes)
            guard moreDescriptors > allowedDescriptors || moreBytes > Self.allowedBytes else { continue }
            leaks.append(
                "\(name): \(before.descriptors) to \(usage.descriptors) descriptors, "
                    + "\(before.residentBytes >> 10) to \(usage.residentBytes >> 10) KiB")
        }
        guard count > 0 else { return nil }
        return
            "\(count) processes, growth after warm-up: at most \(descriptors) descriptors and \(bytes >> 10) KiB each"
    }
}
