/// Watches one property of a run. Monitors know nothing of each other, and cannot change the ``RunState``.
protocol Monitor: Sendable {
    /// Whether it needs the records of single commands and replies, which are most of a history.
    var readsTraffic: Bool { get }
    /// When it next wants ``MonitorEvent/deadline``.
    var deadline: Int64 { get }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings)
}

extension Monitor {
    var readsTraffic: Bool { false }
    var deadline: Int64 { Clock.never }
}

enum MonitorEvent {
    /// A record that the ``RunState`` does not reflect yet.
    case before(HistoryRecord.What)
    /// The same record, once the state reflects it.
    case after(HistoryRecord.What)
    case lease(Leases.Change)
    case deadline
    case end
}
