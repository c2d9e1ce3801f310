// Builds a chart axis for a setting that an experiment varies: the title, and the setting's values as numbers.

extension Experiment {
    /// Names what the experiment varies.
    var title: String {
        axes.isEmpty ? "Experiment" : "Results by " + axes.map(title(of:)).joined(separator: " and ")
    }

    func plotAxis(_ index: Int) -> Plot.Axis {
        let axis = axes[index]
        let scale = axis.scale
        return Plot.Axis(
            title: title(of: axis), labels: axis.values, defaults: axis.values.filter { isDefault($0, onAxis: index) },
            numbers: scale?.numbers, unit: scale?.unit ?? "")
    }

    private static let settingTitles = [
        "nodes": "number of nodes", "clients": "number of clients", "locks": "number of lock names", "ttl": "TTL",
        "latency": "round-trip time", "renew": "renewal", "quorum": "quorum size", "rate": "request rate",
        "work": "time under the lock", "wait": "longest wait", "duration": "length of the run",
    ]

    private static let faultNouns = [
        "kill": "outage", "power-off": "power failure", "skew": "clock jump", "drift": "clock drift",
        "loss": "message loss", "slow": "slowdown", "evict": "eviction", "fail": "failure",
    ]

    private func title(of axis: Axis) -> String {
        guard !RunSetting.names.contains(axis.name) else {
            return Self.settingTitles[axis.name] ?? axis.name.replacing("-", with: " ")
        }
        let parts = axis.name.split(separator: ".").map(String.init)
        let verb = parts.count == 2 ? parts[0] : base.faults[0].verb
        let fault = Self.faultNouns[verb, default: verb]
        let titles = [
            "for": "length of the \(fault)", "by": "size of the \(fault)", "at": "start of the \(fault)",
            "every": "mean time to the next \(fault)", "lag": "lag in the \(fault)", "fault": "kind of fault",
        ]
        let key = parts[parts.count - 1]
        return titles[key] ?? "\(key) of the \(fault)"
    }
}

extension Experiment.Axis {
    /// Nil unless all values are quantities of one kind.
    fileprivate var scale: (numbers: [Double], unit: String)? {
        func read(_ number: (SettingValue) throws -> Double) -> [Double]? {
            try? values.map { try number(SettingValue(name: name, text: $0)) }
        }
        // The number of a node is a name.
        if ["node", "zone", "client", "lock"].contains(where: name.hasSuffix) { return nil }
        if name == "rate", let rates = read({ 1e9 / Double(try $0.interval()) }) {
            let rounded = rates.map { $0 < 10 ? $0 : $0.rounded() }
            return rates.contains { $0 < 0.1 } ? (rounded.map { $0 * 3_600 }, "per hour") : (rounded, "per second")
        }
        if let counts = read({ Double(try $0.integer(in: 0...Int.max)) }) { return (counts, "") }
        if let times = read({ Double(try $0.time(atLeast: -SettingValue.longestTime)) / 1e6 }) {
            return times.allSatisfy { abs($0) < 1_000 }
                ? (times, "milliseconds") : (times.map { $0 / 1_000 }, "seconds")
        }
        return read { Double(try $0.percentage(in: -100...1_000, of: 1e9)) / 1e7 }.map { ($0, "percent") }
    }
}
