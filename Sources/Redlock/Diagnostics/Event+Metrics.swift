extension Redlock.Event {
    /// One update of a counter or a timer, for a library such as swift-metrics.
    public struct Metric: Sendable {
        /// The name of the metric, such as `redlock.events.total`.
        public let label: String
        /// The names and values that divide the metric. A resource is never one, because there may be any number.
        public let dimensions: [(String, String)]
        /// The time to record; nil for a counter, which goes up by one.
        public let duration: Duration?
    }

    /// The updates of metrics that this event causes.
    ///
    /// | Label | Type | Dimensions |
    /// | --- | --- | --- |
    /// | `redlock.events.total` | counter | `kind` |
    /// | `redlock.votes.total` | counter | `node`, `vote` |
    /// | `redlock.wait.duration.seconds` | timer | `outcome`: `acquired`, or the error's code |
    /// | `redlock.hold.duration.seconds` | timer | |
    public var metrics: [Metric] {
        var metrics = [Metric(label: "redlock.events.total", dimensions: [("kind", kind.rawValue)], duration: nil)]
        if kind == .vote, let vote = votes.first {
            let dimensions = [("node", vote.node), ("vote", vote.kind.rawValue)]
            metrics.append(Metric(label: "redlock.votes.total", dimensions: dimensions, duration: nil))
        }
        if let waited {
            let dimensions = [("outcome", code?.rawValue ?? "acquired")]
            metrics.append(Metric(label: "redlock.wait.duration.seconds", dimensions: dimensions, duration: waited))
        }
        if let held { metrics.append(Metric(label: "redlock.hold.duration.seconds", dimensions: [], duration: held)) }
        return metrics
    }
}
