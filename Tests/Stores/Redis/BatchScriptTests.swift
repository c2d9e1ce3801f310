import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockRedis

/// Which commands share a script. Tests/Stores/Contract has what the scripts do.
@Suite(.throttled(.computation))
struct BatchScriptTests {
    private func commands(_ verb: Verb, _ count: Int) -> [Command] {
        (0..<count).map {
            Command(.verb(verb), key: [UInt8]("k\($0)".utf8), ownerID: OwnerID(number: UInt64($0)))
        }
    }

    /// For three nodes, of which the last takes no batch scripts: how many commands each reply answers, and the bytes.
    private func sent(_ commands: [Command]) -> [(counts: [Int32], bytes: [UInt8])] {
        var sendBuffer = SendBuffer()
        sendBuffer.refusingBatches = NodeSet(2)
        for command in commands { sendBuffer.add(command, for: NodeSet(first: 3)) }
        var sent: [(counts: [Int32], bytes: [UInt8])] = Array(repeating: ([], []), count: 3)
        _ = sendBuffer.handOut { sent[$0] = ($2.map(\.count), $1) }
        return sent
    }

    @Test("After the first command of a flush, 3 to 64 commands are batched into one script")
    func lengths() {
        #expect(sent(commands(.release(), 3))[0].counts == [1, 1, 1])
        #expect(sent(commands(.release(), 4)).map(\.counts) == [[1, 3], [1, 3], [1, 1, 1, 1]])
        #expect(sent(commands(.extend(milliseconds: 9), 70))[1].counts == [1, 64, 5])
    }

    @Test("A command of another type ends the batch, and commands keep their order")
    func forms() {
        var again = commands(.release(), 3)
        for index in again.indices { again[index].scriptMode = .source }
        let all = [
            commands(.acquire(milliseconds: 9), 1), commands(.release(), 4), commands(.acquire(milliseconds: 9), 1),
            commands(.release(), 4), commands(.extend(milliseconds: 8), 6),
            commands(.extend(milliseconds: 9), 7), again,
        ]
        #expect(sent(all.flatMap { $0 })[0].counts == [1, 1, 3, 1, 4, 13, 1, 1, 1])
    }

    @Test(
        "Other kinds of lock share a script for renewals, but not for releases",
        arguments: [Mode.shared, .permit(0, of: 2), .several])
    func otherModes(mode: Mode) {
        var all = commands(.extend(milliseconds: 9), 4) + commands(.release(), 3)
        for index in all.indices { all[index].mode = mode }
        #expect(sent(all)[0].counts == [1, 3, 1, 1, 1])
    }

    @Test("A reply with the wrong number of results grants nothing, and shifts no later answer", arguments: [2, 4])
    func wrongCount(results: Int) throws {
        var reader = AnswerReader()
        reader.expect([3, 1].map { AnswerReader.Expectation(.verb(.extend(milliseconds: 9)), count: $0) })
        var answers: [Answer] = []
        try reader.read(.list(Array(repeating: .integer(1), count: results)), into: &answers)
        #expect(answers.map(\.errorKind) == Array(repeating: .unknownScript, count: 3))
        #expect(try reader.read(.integer(0)) == .missing)
    }

    @Test("A batch is encoded exactly as hiredis encodes the same arguments")
    func bytes() {
        var formatter = CommandFormatter()
        let all = commands(.extend(milliseconds: 100), 12)
        let words = ["EVAL", Script.extendBatch.source, "11"] + (1...11).map { "k\($0)" }
        let batch = formatter.format(words + [all.dropFirst().map(\.ownerID.description).joined(), "100"])
        #expect(sent(all)[0].bytes == formatter.format(all[0]) + batch)
    }

    @Test("Each batched command gets its own answer; after an error, all are resent and batching stops")
    func answers() throws {
        var reader = AnswerReader()
        reader.expect([4, 3].map { AnswerReader.Expectation(.verb(.release()), count: $0) })
        var answers: [Answer] = []
        try reader.read(.list([0, 1, 0, 2].map { .integer($0) }), into: &answers)
        #expect(answers.prefix(3) == [.missing, .released, .missing])
        #expect(reader.takesBatches)
        try reader.read(.error("CROSSSLOT"), into: &answers)
        #expect(answers.dropFirst(3).map(\.errorKind) == Array(repeating: .unknownScript, count: 4))
        #expect(!reader.takesBatches)
    }

    @Test(
        "An error that any write would get does not stop batching", arguments: ["NOREPLICAS x", "MISCONF x", "OOM x"])
    func passingError(text: String) throws {
        var reader = AnswerReader()
        reader.expect([AnswerReader.Expectation(.verb(.release()), count: 3)])
        var answers: [Answer] = []
        try reader.read(.error(text), into: &answers)
        #expect(answers.map(\.errorKind) == Array(repeating: .unknownScript, count: 3))
        #expect(reader.takesBatches)
    }

    @Test("A new connection gets batches again")
    func newConnection() {
        var sendBuffer = SendBuffer()
        sendBuffer.refusingBatches = NodeSet(first: 2)
        sendBuffer.drop(0)
        for command in commands(.release(), 4) { sendBuffer.add(command, for: NodeSet(first: 2)) }
        var counts: [[Int32]] = [[], []]
        _ = sendBuffer.handOut { counts[$0] = $2.map(\.count) }
        #expect(counts == [[1, 3], [1, 1, 1, 1]])
    }
}
