import RedlockCore

/// The part of a trace that a timeline can draw: the records nearest to one moment, without the messages.
struct TraceWindow {
    /// The most records on each side of the moment. Several records make one span of the timeline.
    static let sideLimit = 5 * RunReport.spanLimit

    private let focus: Int64
    private var earlier = Deque<TraceRecord>()
    private var later: [TraceRecord] = []
    /// The client of each attempt. A key may stay long after its attempt has left the window.
    private var clients: [Int32: Int] = [:]
    /// Whether records have been left out.
    private(set) var isCut = false

    init(around focus: Int64) { self.focus = focus }

    var records: [TraceRecord] {
        let kept = (0..<earlier.count).map { earlier[$0] } + later
        let attempts = Set(kept.map(\.attempt)).sorted().compactMap { attempt in
            clients[attempt].map { TraceRecord(.attempt, at: 0, client: $0, attempt: attempt) }
        }
        return attempts + kept
    }

    mutating func add(_ record: TraceRecord) {
        switch record.kind {
        case .send, .execute, .reply, .answer: break
        case .attempt: if later.count < Self.sideLimit { clients[record.attempt] = record.client }
        case _ where record.at < focus:
            earlier.append(record)
            guard earlier.count > Self.sideLimit else { break }
            _ = earlier.popFirst()
            isCut = true
        case _ where later.count < Self.sideLimit: later.append(record)
        default: isCut = true
        }
    }
}

extension RunReport {
    /// Simulates a run, and keeps as much of its trace as ``html`` draws.
    ///
    /// - Parameter receive: Gets the whole trace, record by record.
    package init(drawing schedule: FaultSchedule, command: String, tracingTo receive: ((TraceRecord) -> Void)? = nil) {
        var window = TraceWindow(around: 0)
        var simulation = Simulation(schedule, tracing: true)
        let outcome = simulation.run {
            window.add($0)
            receive?($0)
        }
        // Only the outcome shows which part of a long run matters. The same schedule gives the same run again.
        if window.isCut {
            window = TraceWindow(around: outcome.focus(in: schedule))
            simulation = Simulation(schedule, tracing: true)
            _ = simulation.run { window.add($0) }
        }
        self.init(schedule, outcome: outcome, trace: window.records, command: command)
        isTraceCut = window.isCut
    }
}

extension Outcome {
    /// The moment around which a long run is drawn.
    func focus(in schedule: FaultSchedule) -> Int64 { headline?.at ?? firstLoss?.at ?? schedule.faults.first?.at ?? 0 }
}
