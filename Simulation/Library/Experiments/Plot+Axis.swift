import RedlockPlatform

extension Plot {
    /// The values of one setting, shown either along the horizontal axis of a plot, or as one line for each value.
    struct Axis {
        /// In words, without the unit.
        var title = ""
        var labels = [""]
        /// The labels that are marked as the default.
        var defaults: [String] = []
        /// The value of each label; nil if the labels are only cases.
        var numbers: [Double]?
        /// The unit of the `numbers`; empty for a count.
        var unit = ""

        var isLogarithmic: Bool { numbers.map { $0.allSatisfy { $0 > 0 } && Plot.isWide($0) } ?? false }

        /// Where each label is, from 0 at the left to 1 at the right.
        var positions: [Double] {
            let values = (numbers ?? []).map { isLogarithmic ? log10($0) : $0 }
            guard let least = values.min(), let most = values.max(), least < most else {
                return labels.indices.map { (Double($0) + 0.5) / Double(labels.count) }
            }
            return values.map { 0.05 + 0.9 * ($0 - least) / (most - least) }
        }
    }

    /// Whether the positive values differ so much that a linear scale would hide the small ones.
    static func isWide(_ values: [Double]) -> Bool {
        let positive = values.filter { $0 > 0 }
        return positive.reduce(0, max) >= 100 * positive.reduce(.infinity, min)
    }
}
