/// The violations and statistics that the monitors of a ``Checker`` have collected.
package struct Findings: Sendable {
    /// The violations found. For each ``Oracle``, only the first bug and the first violation that is not a bug are
    /// kept.
    package private(set) var violations: [Violation] = []
    /// The number of checks that each oracle has made, in the order of `Oracle.allCases`.
    package private(set) var checked = Array(repeating: 0, count: Oracle.allCases.count)
    /// The IDs of the leases for which a violation was excused.
    package private(set) var excusedGrants: Set<Int> = []
    package private(set) var hasBug = false
    package var leastMargin: Int?
    package var measurements = Measurements()
    package var fencedGrants = 0
    package var marks = Marks()
    /// The time of the event that the monitors are processing.
    var now: Int64 = 0

    private let judgesProgress: Bool
    private let lock: SimulationOptions.Lock
    /// The trace records collected so far; nil if tracing is off.
    private var trace: [TraceRecord]?

    init(judgesProgress: Bool, lock: SimulationOptions.Lock, tracing: Bool) {
        self.lock = lock
        self.judgesProgress = judgesProgress
        trace = tracing ? [] : nil
    }

    package var verdict: Verdict { hasBug ? .violated : violations.isEmpty ? .held : .inconclusive }

    mutating func countCheck(_ oracle: Oracle) { checked[oracle.index] += 1 }

    /// Reports a violation if `condition` is false. No fault can excuse this violation.
    mutating func expect(_ condition: Bool, _ oracle: Oracle, else message: @autoclosure () -> String) {
        countCheck(oracle)
        if !condition { violate(oracle, message: message()) }
    }

    mutating func violate(_ oracle: Oracle, excuse: Excuse? = nil, message: @autoclosure () -> String) {
        // Ignore liveness violations unless `judgesProgress` is set. The exception is `.progress`, because a run that
        // is stuck is a bug under any load.
        guard judgesProgress || !oracle.isLiveness || oracle == .progress else { return }
        let isBug = excuse == nil && lock == .library
        hasBug = hasBug || isBug
        if let excuse { excusedGrants.insert(excuse.lease) }
        guard !violations.contains(where: { $0.oracle == oracle && $0.isBug == isBug }) else { return }
        // Omit the excuse for an external client program (an adapter). Its history does not show whose keys were lost,
        // so the excuse would be a guess.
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
