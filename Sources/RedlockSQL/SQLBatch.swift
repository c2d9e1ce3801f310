internal import RedlockCore

/// Commands that run in one transaction and share one commit.
///
/// If a command makes the transaction fail, only that command gets the error. The others are retried in a new
/// transaction.
struct SQLBatch {
    /// The maximum number of retries. The limit applies separately to three cases:
    ///
    /// - A transaction fails with a transient error. After the last retry, the failing command gets the error.
    /// - A command finds its key being modified concurrently. After the last retry, the key is treated as held.
    /// - A release times out while waiting for a row lock.
    static let repetitions = 3

    private var plans: [SQLCommandPlan]
    private var answers: [Answer?]
    /// The indices of the commands that have no reply yet, sorted by key. Commands with the same key keep their order,
    /// so a release runs after its acquire.
    private var open: [Int]
    private var repetitionsLeft = repetitions
    private var followUpsLeft = repetitions
    private var waitsLeft = repetitions
    /// Whether several commands may be combined into one statement. False after a failure, because the error of a
    /// combined statement does not show which command failed.
    private var mayJoinStatements = true

    init(_ plans: [SQLCommandPlan]) {
        self.plans = plans
        answers = Array(repeating: nil, count: plans.count)
        // The sort is stable, which keeps the commands with the same key in order.
        open = plans.indices.sorted { plans[$0].key.lexicographicallyPrecedes(plans[$1].key) }
        plan()
    }

    /// The statements of the next transaction.
    private(set) var statements: [SQLStatement] = []

    private mutating func plan() {
        statements = open.flatMap { plans[$0].statements }
        if mayJoinStatements { statements = statements.joined }
    }

    /// The replies, in the order of the commands; nil until every command has a reply.
    var result: [Answer]? {
        open.isEmpty ? answers.compactMap { $0 } : nil
    }

    /// The places of the commands that concern a wait queue, with their replies.
    var places: [(place: SQLPlace, answer: Answer)] {
        zip(plans, answers).compactMap { plan, answer in plan.place.flatMap { place in answer.map { (place, $0) } } }
    }

    /// Handles the results of a committed transaction.
    mutating func recordSuccess(_ results: [SQLResult]) {
        defer { plan() }
        var rest = zip(statements, results).flatMap { $0.split($1) }[...]
        var undecided: [Int] = []
        for (position, index) in open.enumerated() {
            let plan = plans[index]
            let own = Array(rest.prefix(plan.statements.count))
            rest = rest.dropFirst(own.count)
            // Retry a command (with its `followUp`) only if it is the batch's last command on its key. Otherwise a
            // retried acquire could run after its own release, and the key would never be released.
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

    /// Handles a transaction that was rolled back, and so had no effect.
    mutating func recordFailure(_ failure: SQLFailure) {
        defer { plan() }
        mayJoinStatements = false
        if statements.contains(where: \.isCombined) { return }
        if failure.scope == .transient, repetitionsLeft > 0 {
            repetitionsLeft -= 1
            return
        }
        guard failure.scope != .server, let position = failure.statement.flatMap(position(of:)) else {
            for index in open { answers[index] = .failed(failure.kind, failure.reason) }
            open = []
            return
        }
        // Retry a release that timed out on a row lock, because otherwise the key would stay held until it expires.
        // Other commands need no retry here, because the client sends them again.
        if failure.scope == .briefWait, plans[open[position]].isRelease, waitsLeft > 0 {
            waitsLeft -= 1
            return
        }
        answers[open.remove(at: position)] = .failed(failure.kind, failure.reason)
        repetitionsLeft = Self.repetitions
    }

    /// Returns the position in `open` of the command that a statement belongs to.
    private func position(of statement: Int) -> Int? {
        var end = 0
        return open.firstIndex { index in
            end += plans[index].statements.count
            return statement < end
        }
    }
}
