import RedlockCommandSupport
import RedlockPlatform

/// A line chart of a few points with error bars, as one SVG file. The chart is readable on white and black backgrounds,
/// and without distinguishing colours. The output is deterministic.
struct Plot {
    /// What is measured, in words.
    let title: String
    let unit: String
    /// The highest possible value.
    let limit: Double
    let horizontal: Axis
    /// Each label is a line.
    let series: Axis
    /// For each point and each line; the line changes fastest.
    let values: [Estimate?]
    /// The indices of the values whose runs had two holders.
    var overlaps: Set<Int> = []

    /// Whether each step of the vertical scale is a factor of ten. Lower values are drawn at its bottom.
    private var isLogarithmic: Bool {
        let means = values.compactMap { $0?.value }
        // A mean that is next to nothing, such as 1 ms beside a minute, is as good as zero.
        let least = means.reduce(0, max) / 10_000
        return Self.isWide(means.filter { $0 >= least })
    }
    /// Whether the points are on a scale. If they are only cases, no line joins them.
    private var isOrdered: Bool { horizontal.numbers != nil }
    private var width: Double { max(430, Double(ticks.count) * ticks.map(Self.width).reduce(0, max)) }
    private var ticks: [String] { horizontal.numbers?.map(Format.number) ?? horizontal.labels }

    /// The room that a label needs, with a gap to the next one.
    private static func width(of label: String) -> Double { 7.5 * Double(label.count) + 4 }

    private static let height = 240.0
    private static let left = 76.0
    private static let top = 34.0
    private static let margin = 18.0
    private static let legendTop = top + height + 70
    private static let legendLine = 18.0

    /// The colour on white, the colour on black, and the dashes of each line.
    private static let strokes = [
        ("#0969da", "#58a6ff", ""), ("#bc4c00", "#f0883e", "6 3"), ("#1a7f37", "#3fb950", "2 3"),
        ("#8250df", "#bc8cff", "8 3 2 3"), ("#a40e26", "#ff7b72", "12 4"), ("#57606a", "#8b949e", "1 5"),
        ("#9a6700", "#d29922", "4 4"),
    ]

    private var names: [String] { series.labels.filter { !$0.isEmpty } }
    private var outerWidth: Double { Self.left + width + Self.margin }
    private var outerHeight: Double {
        Self.legendTop + Double(names.count + (overlaps.isEmpty ? 0 : 1)) * Self.legendLine
    }

    var svg: String { Self.file(title: title, width: outerWidth, height: outerHeight, content: content) }

    /// One SVG file with the plots one below the other.
    static func column(of plots: [Plot], title: String) -> String {
        let width = plots.map(\.outerWidth).reduce(0, max)
        let height = plots.map(\.outerHeight).reduce(0, max) + margin
        let panels = plots.enumerated().map { index, plot in
            "<g transform=\"translate(0 \(Int(height) * index))\">\n\(plot.content)</g>\n"
        }
        return file(title: title, width: width, height: Double(plots.count) * height, content: panels.joined())
    }

    private static func file(title: String, width: Double, height: Double, content: String) -> String {
        """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(Int(width)) \(Int(height))" \
        width="\(Int(width))" height="\(Int(height))" role="img">
        <title>\(Markup.escaped(title))</title>
        <style>
        \(style)
        </style>
        <rect class="back" width="100%" height="100%"/>
        \(content)</svg>

        """
    }

    private var content: String {
        var text = axes + series.labels.indices.map(line).joined()
        for (index, name) in names.enumerated() {
            let y = Self.legendTop + Double(index) * Self.legendLine
            text += path(index, points: [(Self.left, y - 4), (Self.left + 40, y - 4)])
            text += marker(index, x: Self.left + 20, y: y - 4)
            let mark = series.defaults.contains(name) ? " (default)" : ""
            text += label("\(series.title.capitalizedFirst): \(name)\(mark)", x: Self.left + 50, y: y, anchor: "start")
        }
        guard !overlaps.isEmpty else { return text }
        let y = Self.legendTop + Double(names.count) * Self.legendLine
        return text + halo(x: Self.left + 20, y: y - 4)
            + label("Some runs had two holders", x: Self.left + 50, y: y, anchor: "start")
    }

    private static var style: String {
        func colours(_ ink: String, _ faint: String, _ back: String, _ pick: ((String, String, String)) -> String)
            -> String
        {
            let series = Self.strokes.indices.map {
                ".s\($0){stroke:\(pick(Self.strokes[$0]))}"
            }
            return "text{fill:\(ink)}.back{fill:\(back)}.grid{stroke:\(faint)}.axis{stroke:\(ink)}" + series.joined()
        }
        return """
            .overlap{fill:#f85149;fill-opacity:.25}text{font:13px system-ui,sans-serif}.title{font-weight:600}.line{fill:none;stroke-width:2}
            \(colours("#1f2328", "#d1d9e0", "#ffffff") { $0.0 })
            @media (prefers-color-scheme:dark){\(colours("#f0f6fc", "#3d444d", "#0d1117") { $0.1 })}
            """
    }

    /// The end of the vertical scale.
    private var scaleEnd: Double {
        let highest = values.compactMap { $0?.interval.upperBound }.reduce(0.2, max)
        return min(limit, isLogarithmic ? pow(10, max(1, log10(highest).rounded(.up))) : Self.roundedUp(highest))
    }

    private func x(_ point: Int) -> Double { Self.left + width * horizontal.positions[point] }
    private func y(_ value: Double) -> Double {
        Self.top + Self.height * (isLogarithmic ? min(log10(scaleEnd / value) / 4, 1) : 1 - value / scaleEnd)
    }

    private var axes: String {
        var text = label(title.capitalizedFirst, x: Self.left, y: 18, anchor: "start", style: "title")
        for step in 0...4 {
            let value = scaleEnd * (isLogarithmic ? pow(10, Double(step - 4)) : Double(step) / 4)
            text += rule(step == 0 ? "axis" : "grid", from: (Self.left, y(value)), to: (Self.left + width, y(value)))
            text += label(
                (isLogarithmic && step == 0 ? "≤ " : "") + Format.number(value), x: Self.left - 6, y: y(value) + 4,
                anchor: "end")
        }
        let vertical = unit.capitalizedFirst + (isLogarithmic ? " (log scale)" : "")
        let upright = label(vertical, x: -Self.top - Self.height / 2, y: 16, anchor: "middle")
        return text + "<g transform=\"rotate(-90)\">\(upright)</g>\n" + horizontalAxis
    }

    private var pointsFromLeft: [Int] { horizontal.labels.indices.sorted { x($0) < x($1) } }

    private var horizontalAxis: String {
        var text = ""
        var lastLabelEnd = 0.0
        for point in pointsFromLeft {
            text += rule("axis", from: (x(point), y(0)), to: (x(point), y(0) + 5))
            let half = Self.width(of: ticks[point]) / 2
            guard x(point) - half + 0.5 >= lastLabelEnd else { continue }
            lastLabelEnd = x(point) + half
            text += label(ticks[point], x: x(point), y: y(0) + 20, anchor: "middle")
            if horizontal.defaults.contains(horizontal.labels[point]) {
                text += label("(default)", x: x(point), y: y(0) + 34, anchor: "middle")
            }
        }
        let notes = [horizontal.unit, horizontal.isLogarithmic ? "log scale" : ""].filter { !$0.isEmpty }
        let title = horizontal.title.capitalizedFirst + (notes.isEmpty ? "" : " (\(notes.joined(separator: ", ")))")
        return text + label(title, x: Self.left + width / 2, y: y(0) + 50, anchor: "middle")
    }

    private func line(_ index: Int) -> String {
        // Cases are side by side, so that equal values do not hide each other. On a scale, a shift would be false.
        let shift = isOrdered ? 0 : (Double(index) - Double(series.labels.count - 1) / 2) * 14
        let points = pointsFromLeft.compactMap { point in
            let cell = point * series.labels.count + index
            return values.dropFirst(cell).first?.map { (x: x(point) + shift, estimate: $0, cell: cell) }
        }
        let bars = points.map { x, estimate, cell in
            (overlaps.contains(cell) ? halo(x: x, y: y(estimate.value)) : "")
                + rule(
                    "s\(index % Self.strokes.count)", from: (x, y(estimate.interval.lowerBound)),
                    to: (x, y(estimate.interval.upperBound)))
                + marker(index, x: x, y: y(estimate.value))
        }
        return path(index, points: points.map { ($0.x, y($0.estimate.value)) }) + bars.joined()
    }

    private func path(_ index: Int, points: [(Double, Double)]) -> String {
        guard isOrdered else { return "" }
        let index = index % Self.strokes.count
        let dash = Self.strokes[index].2
        return "<polyline class=\"line s\(index)\"" + (dash.isEmpty ? "" : " stroke-dasharray=\"\(dash)\"")
            + " points=\"\(list(points))\"/>\n"
    }

    private func halo(x: Double, y: Double) -> String {
        "<circle class=\"overlap\" cx=\"\(number(x))\" cy=\"\(number(y))\" r=\"11\"/>\n"
    }

    /// Each line has its own shape. The shapes are hollow, so that equal values do not hide each other.
    private func marker(_ index: Int, x: Double, y: Double) -> String {
        let style = "class=\"line s\(index % Self.strokes.count)\""
        func polygon(_ points: [(Double, Double)]) -> String {
            "<polygon \(style) points=\"\(list(points.map { (x + $0.0, y + $0.1) }))\"/>\n"
        }
        switch index % 5 {
        case 0: return "<circle \(style) cx=\"\(number(x))\" cy=\"\(number(y))\" r=\"3\"/>\n"
        case 1: return polygon([(-5, -5), (5, -5), (5, 5), (-5, 5)])
        case 2: return polygon([(0, -5), (5, 4), (-5, 4)])
        case 3: return polygon([(0, -5), (5, 0), (0, 5), (-5, 0)])
        default: return polygon([(0, 5), (5, -4), (-5, -4)])
        }
    }

    private func rule(_ style: String, from: (Double, Double), to: (Double, Double)) -> String {
        "<line class=\"\(style)\" x1=\"\(number(from.0))\" y1=\"\(number(from.1))\" x2=\"\(number(to.0))\" y2=\"\(number(to.1))\"/>\n"
    }

    private func label(_ text: String, x: Double, y: Double, anchor: String, style: String? = nil) -> String {
        "<text\(style.map { " class=\"\($0)\"" } ?? "") x=\"\(number(x))\" y=\"\(number(y))\" text-anchor=\"\(anchor)\">"
            + "\(Markup.escaped(text))</text>\n"
    }

    private func list(_ points: [(Double, Double)]) -> String {
        points.map { "\(number($0.0)),\(number($0.1))" }.joined(separator: " ")
    }

    /// Rounds up to one, two, four or eight times a power of ten, because quarters of these are short numbers.
    private static func roundedUp(_ value: Double) -> Double {
        var power = 1.0
        while power < value { power *= 10 }
        while power / 10 >= value { power /= 10 }
        return [0.2, 0.4, 0.8].map { $0 * power }.first { $0 >= value } ?? power
    }

    /// Formats a number with up to two decimals.
    private func number(_ value: Double) -> String { Format.decimal(Int64((value * 100).rounded()), per: 100) }
}
