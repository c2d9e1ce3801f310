/// A value that was measured in independent runs, and its 95 % confidence interval.
package struct Estimate: Hashable, Sendable {
    package let value: Double
    package let interval: ClosedRange<Double>

    /// The quantile of the normal distribution at 97.5 %.
    private static let z = 1.959_963_985
}

extension Estimate {
    /// A share in percent, with the score interval (Wilson 1927). Unlike the normal approximation, it is right near 0
    /// and 100.
    init(count: Int, of total: Int) {
        let z = Self.z
        let n = Double(total)
        let share = Double(count) / n
        let middle = (share + z * z / (2 * n)) / (1 + z * z / n)
        let reach = z / (1 + z * z / n) * (share * (1 - share) / n + z * z / (4 * n * n)).squareRoot()
        value = 100 * share
        interval = 100 * max(0, min(share, middle - reach))...100 * min(1, max(share, middle + reach))
    }

    /// The mean of values from 0 to `limit`, with Student's interval; nil without a value. One value has an interval of
    /// no width.
    init?(meanOf values: [Double], atMost limit: Double) {
        guard !values.isEmpty else { return nil }
        let n = Double(values.count)
        let mean = min(values.reduce(0, +) / n, limit)
        let degrees = max(values.count - 1, 1)
        let variance = values.map { ($0 - mean) * ($0 - mean) }.reduce(0, +) / Double(degrees)
        let reach = Self.t(degreesOfFreedom: degrees) * (variance / n).squareRoot()
        value = mean
        interval = max(mean - reach, 0)...min(mean + reach, limit)
    }

    /// The quantile of Student's distribution at 97.5 %. Beyond the table, it is the expansion 26.7.5 of Abramowitz and
    /// Stegun.
    private static func t(degreesOfFreedom: Int) -> Double {
        let n = Double(degreesOfFreedom)
        let expansion = z + 2.372 / n + 2.822 / (n * n) + 2.556 / (n * n * n)
        return [1: 12.706, 2: 4.303, 3: 3.182][degreesOfFreedom, default: expansion]
    }
}
