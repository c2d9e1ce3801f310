import Metrics
import Synchronization

/// Keeps metrics, and prints them in the text format of Prometheus.
///
/// It shows what a backend does with the names. A service with many metrics uses swift-prometheus or swift-otel in its
/// place; the series have the same names there.
final class PrometheusText: MetricsFactory {
    fileprivate enum Kind: String { case counter, gauge, histogram }

    fileprivate struct Series {
        /// The value, or the sum of the values of a histogram.
        var value = 0.0
        var count = 0
        /// How many values were at most as large as each bound.
        var buckets = [Int](repeating: 0, count: PrometheusText.bounds.count)
    }

    private struct Family {
        let kind: Kind
        var series: [String: Series] = [:]
    }

    /// The upper bounds of the buckets in seconds: from a fast lock to a long wait.
    fileprivate static let bounds = [0.001, 0.005, 0.025, 0.1, 0.5, 1, 5, 10, 30, 60, 300, 3_600]

    private let families = Mutex<[String: Family]>([:])

    var text: String {
        var lines: [String] = []
        for (name, family) in families.withLock({ $0 }).sorted(by: { $0.key < $1.key }) {
            lines.append("# TYPE \(name) \(family.kind)")
            for (labels, series) in family.series.sorted(by: { $0.key < $1.key }) {
                lines += Self.lines(name, family.kind, labels, series)
            }
        }
        return lines.map { $0 + "\n" }.joined()
    }

    private static func lines(_ name: String, _ kind: Kind, _ labels: String, _ series: Series) -> [String] {
        let braces = labels.isEmpty ? "" : "{\(labels)}"
        guard kind == .histogram else { return ["\(name)\(braces) \(series.value)"] }
        let comma = labels.isEmpty ? "" : ","
        let buckets = zip(bounds.map { "\($0)" } + ["+Inf"], series.buckets + [series.count])
        return buckets.map { "\(name)_bucket{\(labels)\(comma)le=\"\($0)\"} \($1)" }
            + ["\(name)_sum\(braces) \(series.value)", "\(name)_count\(braces) \(series.count)"]
    }

    fileprivate func change(_ name: String, _ kind: Kind, _ labels: String, _ change: (inout Series) -> Void) {
        families.withLock { change(&$0[name, default: Family(kind: kind)].series[labels, default: Series()]) }
    }

    private func handler(_ kind: Kind, _ label: String, _ dimensions: [(String, String)]) -> Handler {
        let labels = dimensions.map { "\($0)=\"\(Self.escaped($1))\"" }.joined(separator: ",")
        return Handler(store: self, name: Self.name(of: label), kind: kind, labels: labels)
    }

    private static func name(of label: String) -> String {
        String(label.map { $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : "_" })
    }

    private static func escaped(_ value: String) -> String {
        value.reduce(into: "") { result, character in
            switch character {
            case "\\": result += "\\\\"
            case "\"": result += "\\\""
            case "\n": result += "\\n"
            default: result.append(character)
            }
        }
    }

    func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
        handler(.counter, label, dimensions)
    }

    func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
        handler(aggregate ? .histogram : .gauge, label, dimensions)
    }

    func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
        handler(.histogram, label, dimensions)
    }

    // The series stay: a counter that disappears looks like a restart.
    func destroyCounter(_ handler: any CounterHandler) {}
    func destroyRecorder(_ handler: any RecorderHandler) {}
    func destroyTimer(_ handler: any TimerHandler) {}
}

/// One series, as swift-metrics changes it.
private final class Handler: CounterHandler, RecorderHandler, TimerHandler {
    private let store: PrometheusText
    private let name: String
    private let kind: PrometheusText.Kind
    private let labels: String

    init(store: PrometheusText, name: String, kind: PrometheusText.Kind, labels: String) {
        self.store = store
        self.name = name
        self.kind = kind
        self.labels = labels
    }

    func increment(by amount: Int64) {
        store.change(name, kind, labels) { $0.value += Double(amount) }
    }

    func reset() {
        store.change(name, kind, labels) { $0.value = 0 }
    }

    func record(_ value: Int64) { record(Double(value)) }

    func record(_ value: Double) {
        store.change(name, kind, labels) { series in
            guard kind == .histogram else { return series.value = value }
            series.value += value
            series.count += 1
            for (index, bound) in PrometheusText.bounds.enumerated() where value <= bound { series.buckets[index] += 1 }
        }
    }

    func recordNanoseconds(_ duration: Int64) { record(Double(duration) / 1e9) }
}
