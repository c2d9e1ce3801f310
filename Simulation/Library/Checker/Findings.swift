/// What the monitors of a ``Checker`` have found.
package struct Findings: Sendable {
    /// For each oracle, the first violation with an excuse and the first without.
    package private(set) var violations: [Violation] = []
    /// How often each oracle checked something, by its place in `Oracle.allCases`.
    package private(set) var checked = Array(repeating: 0, count: Oracle.allCases.count)
    /// The grants for which a violation was excused.
    package private(set) var excusedGrants: Set<Int> = []
    package private(set) var hasBug = false
    package var leastMargin: Int?
    package var measurements = Measurements()
    package var fencedGrants = 0
    package var marks = Marks()
    /// The time of the event that is being observed.
    var now: Int64 = 0

    private let judgesProgress: Bool
    private let lock: SimulationOptions.Lock
    /// Nil unless the run is traced.
    private var trace: [TraceRecord]?

    init(judgesProgress: Bool, lock: SimulationOptions.Lock, tracing: Bool) {
        self.lock = lock
        self.judgesProgress = judgesProgress
        trace = tracing ? [] : nil
    }

    package var verdict: Verdict { hasBug ? .violated : violations.isEmpty ? .held : .inconclusive }

    mutating func countCheck(_ oracle: Oracle) { checked[oracle.index] += 1 }

    /// Checks a condition that no fault can excuse.
    mutating func expect(_ condition: Bool, _ oracle: Oracle, else message: @autoclosure () -> String) {
        countCheck(oracle)
        if !condition { violate(oracle, message: message()) }
    }

    mutating func violate(_ oracle: Oracle, excuse: Excuse? = nil, message: @autoclosure () -> String) {
        // A run that cannot go on is a bug under any load.
        guard judgesProgress || !oracle.isLiveness || oracle == .progress else { return }
        let isBug = excuse == nil && lock == .library
        hasBug = hasBug || isBug
        if let excuse { excusedGrants.insert(excuse.lease) }
        guard !violations.contains(where: { $0.oracle == oracle && $0.isBug == isBug }) else { return }
        // The history of an adapter does not show whose keys were lost, so a cause would be a guess.
        let violation = Violation(
            oracle: oracle, at: now, message: message(), excuse: lock == .adapter ? nil : excuse, isBug: isBug)
        violations.append(violation)
        addToTrace(TraceRecord(.violation, at: now, text: violation.message))
    }

    mutating func addToTrace(_ record: TraceRecord) { trace?.append(record) }

    mutating func addToTrace(_ kind: TraceRecord.Kind, of lease: ObservedLease, text: String = "") {
        var record = TraceRecord(
            kind, at: now, client: lease.client, worker: lease.caller, resource: lease.resource,
            attempt: lease.attempt, value: lease.end, text: text)
        record.fencingToken = lease.fencingToken
        addToTrace(record)
    }

    mutating func takeTrace() -> [TraceRecord] {
        defer { trace?.removeAll() }
        return trace ?? []
    }
}
