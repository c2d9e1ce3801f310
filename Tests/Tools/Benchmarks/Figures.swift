/// The figures of one load. They are the same for the bare wire and for the library.
struct Figures: Sendable {
    /// The number of cycles. A cycle is an acquire and a release.
    var cycles: Int
    var cyclesPerSecond: Double
    /// The time of a cycle, in microseconds.
    var median: Double
    var p99: Double
    var p999: Double
    /// The median time of the acquire alone, in microseconds.
    var acquireMedian: Double
    /// The CPU time of this process for a cycle, user and system, in microseconds; nil if other work shares the
    /// process.
    var cpuPerCycle: Double?

    init(cycles: Samples, acquires: Samples, cyclesPerSample: Int = 1, seconds: Double, cpuSeconds: Double?) {
        let count = cycles.count * cyclesPerSample
        self.cycles = count
        cyclesPerSecond = Double(count) / seconds
        let sorted = cycles.sorted()
        median = sorted.percentile(0.5)
        p99 = sorted.percentile(0.99)
        p999 = sorted.percentile(0.999)
        acquireMedian = acquires.sorted().percentile(0.5)
        cpuPerCycle = cpuSeconds.map { count > 0 ? $0 * 1e6 / Double(count) : 0 }
    }

    /// The median of each figure over the rounds.
    init(medianOf rounds: [Figures]) {
        func middle(_ figure: (Figures) -> Double) -> Double { rounds.map(figure).median }
        cycles = rounds.reduce(0) { $0 + $1.cycles }
        cyclesPerSecond = middle(\.cyclesPerSecond)
        median = middle(\.median)
        p99 = middle(\.p99)
        p999 = middle(\.p999)
        acquireMedian = middle(\.acquireMedian)
        let cpu = rounds.compactMap(\.cpuPerCycle)
        cpuPerCycle = cpu.isEmpty ? nil : cpu.median
    }
}

/// Measured times, in nanoseconds.
struct Samples: Sendable {
    private(set) var values: [Int64] = []

    var count: Int { values.count }

    mutating func add(_ nanoseconds: Int64) { values.append(nanoseconds) }
    mutating func add(_ others: Samples) { values.append(contentsOf: others.values) }

    func sorted() -> Sorted { Sorted(values: values.sorted()) }

    struct Sorted {
        fileprivate let values: [Int64]

        /// The percentile in microseconds; 0 if nothing was measured.
        func percentile(_ share: Double) -> Double {
            guard !values.isEmpty else { return 0 }
            let rank = min(values.count - 1, Int((Double(values.count) * share).rounded(.down)))
            return Double(values[rank]) / 1_000
        }
    }
}

extension [Double] {
    /// The upper of the two middle values if their number is even; 0 if there are none.
    var median: Double { isEmpty ? 0 : sorted()[count / 2] }

    /// Jain's fairness index: 1 if all values are the same, 1/n if one has everything.
    var fairness: Double {
        let sum = reduce(0, +)
        let squares = reduce(0) { $0 + $1 * $1 }
        return squares > 0 ? sum * sum / (Double(count) * squares) : 1
    }
}
