internal import RedlockCore

/// Commands that are carried out in one transaction, with one commit for all.
///
/// If the transaction fails, it is tried again without the command that failed, so that each command gets an answer of its own.
struct SQLBatch {
    /// How often a transaction is repeated that failed for a transient reason, before its statement counts as failed. Also how often a
    /// command is repeated that met a concurrently modified key, before the key counts as held, and how often releases wait for a row again.
    static let repetitions = 3

    private var plans: [SQLCommandPlan]
    private var answers: [Answer?]
    /// Commands without an answer, sorted by key. Commands with the same key keep their order: a release follows its acquire.
    private var open: [Int]
    private var repetitionsLeft = repetitions
    private var followUpsLeft = repetitions
    private var waitsLeft = repetitions
    /// False after a failure, because a statement for several commands does not say which of them failed.
    private var mayJoinStatements = true

    init(_ plans: [SQLCommandPlan]) {
        self.plans = plans
        answers = Array(repeating: nil, count: plans.count)
        open = plans.indices.sorted { one, other in
            let first = plans[one].key
            let second = plans[other].key
            return first == second ? one < other : first.lexicographicallyPrecedes(second)
        }
        plan()
    }

    /// The statements of the transaction that is to be made next.
    private(set) var statements: [SQLStatement] = []

    private mutating func plan() {
        statements = open.flatMap { plans[$0].statements }
        if mayJoinStatements { statements = statements.joined }
    }

    /// All answers, in the order of the commands; nil while one is missing.
    var result: [Answer]? {
        open.isEmpty ? answers.compactMap { $0 } : nil
    }

    /// The transaction was committed.
    mutating func recordSuccess(_ results: [SQLResult]) {
        defer { plan() }
        var rest = zip(statements, results).flatMap { $0.split($1) }[...]
        var undecided: [Int] = []
        for (position, index) in open.enumerated() {
            let plan = plans[index]
            let own = Array(rest.prefix(plan.statements.count))
            rest = rest.dropFirst(own.count)
            // If the release of the same key has been carried out already, nobody would release the key again.
            let isLast = position + 1 == open.count || plans[open[position + 1]].key != plan.key
            if followUpsLeft > 0, isLast, let followUp = plan.followUp(own) {
                plans[index] = followUp
                undecided.append(index)
            } else {
                answers[index] = plan.answer(own)
            }
        }
        open = undecided
        followUpsLeft -= 1
    }

    /// The transaction was rolled back: nothing of it was done.
    mutating func recordFailure(_ failure: SQLFailure) {
        defer { plan() }
        mayJoinStatements = false
        if statements.contains(where: { if case .together = $0 { true } else { false } }) { return }
        if failure.scope == .transient, repetitionsLeft > 0 {
            repetitionsLeft -= 1
            return
        }
        guard failure.scope != .server, let position = failure.statement.flatMap(position(of:)) else {
            for index in open { answers[index] = .failed(failure.kind, failure.reason) }
            open = []
            return
        }
        // The client repeats other commands itself, but the key of a release that fails would stay until it expires.
        if failure.scope == .briefWait, plans[open[position]].isRelease, waitsLeft > 0 {
            waitsLeft -= 1
            return
        }
        answers[open.remove(at: position)] = .failed(failure.kind, failure.reason)
        repetitionsLeft = Self.repetitions
    }

    /// Which open command a statement belongs to.
    private func position(of statement: Int) -> Int? {
        var end = 0
        return open.firstIndex { index in
            end += plans[index].statements.count
            return statement < end
        }
    }
}
