// Questions of people, and not of lock requests: who holds a lock, and changes of keys by their tokens.

/// A name for a survey, which the shell chooses.
package struct SurveyID: Hashable, Sendable {
    package let number: UInt64

    package init(number: UInt64) {
        self.number = number
    }
}

/// A question to all nodes. The caller gets what each of them replied.
package enum Survey: Sendable {
    /// Read these keys, with plain commands that change nothing: a reply to each ``Command/Facet`` of each key.
    case look([[UInt8]])
    /// Send these commands: a reply to each.
    case send([Command])

    /// Delete the key where it holds this token.
    package static func release(key: [UInt8], _ token: Token) -> Survey {
        .send([Command(.release, key: key, token: token)])
    }

    fileprivate var commands: [Command] {
        switch self {
        case .look(let keys):
            keys.flatMap { key in Command.Facet.allCases.map { Command(.read($0), key: key, token: Token(number: 0)) } }
        case .send(let commands): commands
        }
    }

    /// What one node answered.
    package struct Answers: Sendable {
        package fileprivate(set) var replies: [Reply] = []
        /// Why replies are missing; nil if all are there.
        package fileprivate(set) var failure: Vote.Failure?
        /// When the last reply came.
        package fileprivate(set) var at: Instant
        /// How many replies have neither come nor failed.
        fileprivate var missing: Int
    }

    /// A survey that waits for answers.
    struct UnderWay: Sendable {
        let id: SurveyID
        fileprivate var nodes: [Answers]

        fileprivate var isOver: Bool { nodes.allSatisfy { $0.missing == 0 } }
    }
}

extension Engine {
    mutating func begin(_ survey: Survey, _ id: SurveyID, _ batch: inout Batch) {
        let commands = survey.commands
        precondition(!commands.isEmpty, "a survey without a question has no end")
        add(id, expecting: commands.count, &batch)
        var failures: [(node: Int, failure: Vote.Failure)] = []
        for command in commands {
            let (asked, failed) = broadcast(command, to: allNodes, purpose: .survey(id), &batch)
            failures +=
                command.isRelease ? allNodes.subtracting(asked).map { ($0, .unreachable("not connected")) } : failed
        }
        for (node, failure) in failures { noteSurvey(id, failure, of: node, &batch) }
    }

    private mutating func add(_ id: SurveyID, expecting count: Int, _ batch: inout Batch) {
        let node = Survey.Answers(at: batch.now, missing: count)
        surveys.append(Survey.UnderWay(id: id, nodes: Array(repeating: node, count: sessions.count)))
    }

    mutating func noteSurvey(_ id: SurveyID, _ reply: Reply, of node: Int, _ batch: inout Batch) {
        changeSurvey(id, node, &batch) { $0.replies.append(reply) }
    }

    mutating func noteSurvey(_ id: SurveyID, _ failure: Vote.Failure, of node: Int, _ batch: inout Batch) {
        changeSurvey(id, node, &batch) { $0.failure = $0.failure ?? failure }
    }

    /// Notes a reply or a failure. A reply that comes after its time-out was counted as a failure is ignored.
    private mutating func changeSurvey(
        _ id: SurveyID, _ node: Int, _ batch: inout Batch, _ change: (inout Survey.Answers) -> Void
    ) {
        guard let index = surveys.firstIndex(where: { $0.id == id }), surveys[index].nodes[node].missing > 0 else {
            return
        }
        surveys[index].nodes[node].missing -= 1
        surveys[index].nodes[node].at = batch.now
        change(&surveys[index].nodes[node])
        guard surveys[index].isOver else { return }
        batch.directives.append(.answer(.surveyed(id, surveys.remove(at: index).nodes)))
    }

    /// What a survey after the shutdown is answered.
    func answersAfterShutdown(at now: Instant) -> [Survey.Answers] {
        var node = Survey.Answers(at: now, missing: 0)
        node.failure = .unreachable("shut down")
        return Array(repeating: node, count: sessions.count)
    }
}
