/// Observes the events of a run to check or measure one property. Monitors are independent of each other, and cannot
/// change the ``RunState``.
protocol Monitor: Sendable {
    /// Whether the monitor receives the records of individual commands and replies, which make up most of a history.
    var readsTraffic: Bool { get }
    /// The time at which the monitor should next receive a ``MonitorEvent/deadline`` event.
    var deadline: Int64 { get }

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings)
}

extension Monitor {
    var readsTraffic: Bool { false }
    var deadline: Int64 { Clock.never }
}

enum MonitorEvent {
    /// A record of the history, before it is applied to the ``RunState``.
    case before(HistoryRecord.What)
    /// A record of the history, after it was applied to the ``RunState``.
    case after(HistoryRecord.What)
    case lease(Leases.Change)
    case deadline
    case end
}
