/// The results of the bench: medians over its rounds.
struct BenchReport: Sendable {
    /// One load in one case.
    struct Row: Sendable {
        var benchCase: BenchOptions.Case
        var callers: Int
        var library: Figures
        var baseline: Figures
        /// The library with all nodes healthy, in the same rounds; nil in the healthy case itself.
        var healthy: Figures?
        var ratios: Ratios
        /// The library by TLS, and its ratios to the library without; nil if it was not measured.
        var secure: (figures: Figures, ratios: Ratios)?
    }

    /// The library's figure divided by the baseline's figure of the same round: the median over the rounds.
    struct Ratios: Sendable {
        /// The ratio of the medians of a cycle.
        var latency: Double
        /// The ratio of the medians of an acquire.
        var acquireLatency: Double
        var throughput: Double
        var cpu: Double?
        /// The ratio of the median of a cycle to the median with all nodes healthy.
        var toHealthy: Double?
    }

    struct Contended: Sendable {
        var figures: ContendedLockFigures
        /// The time of a cycle of a single caller, in microseconds.
        var uncontendedCycle: Double
        /// Medians over the rounds.
        var releaseToGrantInCycles: Double
        var commandsToUncontended: Double
    }

    var nodes: Int
    var ownNodes: Bool
    var rounds: Int
    var seconds: Double
    var rows: [Row] = []
    var contended: [Contended] = []
    var shards: ShardUse.Result?
    var memory: MemoryFigures?
    var reclaims: [Reclaiming.Result] = []
}

/// The measurements of one round.
struct RoundResult: Sendable {
    var baseline: Figures
    var library: Figures
    var healthy: Figures?
    var secure: Figures?

    static func row(_ benchCase: BenchOptions.Case, callers: Int, _ rounds: [RoundResult]) -> BenchReport.Row {
        let healthy = rounds.compactMap(\.healthy)
        let secure = rounds.compactMap(\.secure)
        return BenchReport.Row(
            benchCase: benchCase, callers: callers, library: Figures(medianOf: rounds.map(\.library)),
            baseline: Figures(medianOf: rounds.map(\.baseline)),
            healthy: healthy.isEmpty ? nil : Figures(medianOf: healthy),
            ratios: ratios(rounds, to: { $0.baseline }),
            secure: secure.isEmpty
                ? nil : (Figures(medianOf: secure), ratios(rounds, of: { $0.secure! }, to: { $0.library })))
    }

    static func ratios(
        _ rounds: [RoundResult], of library: (RoundResult) -> Figures = { $0.library },
        to baseline: (RoundResult) -> Figures
    ) -> BenchReport.Ratios {
        func ratio(_ figure: (Figures) -> Double) -> Double {
            rounds.map { figure(library($0)) / figure(baseline($0)) }.median
        }
        let cpu = rounds.compactMap { round in
            library(round).cpuPerCycle.flatMap { ours in baseline(round).cpuPerCycle.map { ours / $0 } }
        }
        let toHealthy = rounds.compactMap { round in round.healthy.map { round.library.median / $0.median } }
        return BenchReport.Ratios(
            latency: ratio(\.median), acquireLatency: ratio(\.acquireMedian), throughput: ratio(\.cyclesPerSecond),
            cpu: cpu.isEmpty ? nil : cpu.median, toHealthy: toHealthy.isEmpty ? nil : toHealthy.median)
    }
}
