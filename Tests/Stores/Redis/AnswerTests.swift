import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockRedis

/// What the replies of Redis mean. Tests/Stores/Contract has the replies that a real server gives.
@Suite(.throttled(.computation))
struct AnswerTests {
    private func report(_ replies: [Reply]) throws -> KeyReport {
        switch Answer(replies + [.null], to: .key) {
        case .key(let report): return report
        case .failed(let error): throw error.failure
        default: throw CancellationError()
        }
    }

    @Test("The replies to a multi-command query form one answer, and an unsolicited reply is an error")
    func order() throws {
        var reader = AnswerReader()
        reader.expect(.verb(.extend(milliseconds: 1)), .verb(.extend(milliseconds: 1)), .ask(.key))
        var answers = try [.integer(1), .integer(1), .null, .integer(-2)].map { try reader.read($0) }
        reader.expect(.verb(.release()))
        answers += try [.null, .null, .integer(1)].map { try reader.read($0) }
        #expect(answers == [.granted, .granted, nil, nil, nil, .key(KeyReport()), .released])
        #expect(throws: ReplyReader.ProtocolError.self) { try reader.read(.ok) }
    }

    @Test("A write of a record counts only if the server confirms it")
    func records() {
        let write = Command.Operation.write(VersionedValue(version: 1, text: "a"), milliseconds: nil)
        let replace = Command.Operation.replaceMarker("a", insteadOf: nil)
        let replies: [Reply] = [.ok, .integer(1), .integer(0), .null, .error("OOM x")]
        #expect(replies.filter { $0.vote(on: write) == .granted } == [.ok])
        #expect(replies.filter { $0.vote(on: replace) == .granted } == [.integer(1)])
    }

    @Test("The kind of an error follows from its first word")
    func errors() {
        let kinds: [String: NodeError.Kind] = [
            "NOPERM x": .denied, "ERR unknown command": .denied, "READONLY x": .replica, "NOSCRIPT x": .unknownScript,
            "ERR x": .other,
        ]
        for (text, kind) in kinds { #expect(Answer(.error(text), to: .release()) == .failed(kind, text)) }
        for text in ["ASK 1 a:1", "CROSSSLOT Keys in request"] {
            #expect(
                "\(Answer(.error(text), to: .release()))".contains(text.hasPrefix("ASK") ? "being moved" : "{app}:"))
        }
    }

    @Test("Times and positions in a refusal are limited, whatever the server says")
    func refusals() {
        let table: [(Reply, Answer)] = [
            (held(-1, 0), .refused(remaining: .forever)), (held(.min, -5), .refused(remaining: .zero)),
            (held(5, .max), .refused(milliseconds: 5, ahead: Limits.waiters)),
            (held(.max, 0), .refused(milliseconds: Nanoseconds.forever.count / 1_000_000)),
            (.list([.text("held")]), .failed(.invalid, "an array")),
            (.list([.integer(5), .text("0x")]), .failed(.invalid, "an array")),
        ]
        for (reply, answer) in table { #expect(Answer(reply, to: .acquire(milliseconds: 1, .contended)) == answer) }
    }

    private func held(_ time: Int64, _ ahead: Int64) -> Reply {
        .list([.text("held"), .integer(time), .text(StoredValue.readers), .integer(ahead)])
    }

    private typealias SharedHolder = (Command.Operation, Reply, Vote)

    @Test("Each reply to each command maps to its vote")
    func votes() {
        let acquire = Command.Operation.verb(.acquire(milliseconds: 1))
        let extend = Command.Operation.verb(.extend(milliseconds: 1))
        func violation(_ what: String) -> Vote { .failed(.protocolViolation(what)) }
        let table: [SharedHolder] = [
            (acquire, .ok, .granted), (acquire, .null, .heldByAnother),
            (acquire, .integer(1), violation("the number 1")),
            (extend, .integer(1), .granted), (extend, .integer(0), .missing), (extend, .integer(-1), .heldByAnother),
            (extend, .integer(2), violation("the number 2")), (extend, .ok, violation("a status")),
            (extend, .null, violation("a null")),
            (.verb(.release()), .integer(1), .granted), (.verb(.release()), .integer(0), .missing),
            (.verb(.acquire(milliseconds: 1, .contended)), .ok, .granted),
            (.verb(.acquire(milliseconds: 1, .contended)), held(7, 0), .heldByAnother),
            (
                .verb(.acquire(milliseconds: 1, .fenced(proposedToken: 5))), .list([.text("low"), .integer(8)]),
                .fencingTokenTooLow(8)
            ),
            (.verb(.raise(to: 5)), .list([.text("low"), .integer(1 << 53)]), .failed(.implausibleCounter(1 << 53))),
            (.verb(.raise(to: 5)), .ok, .granted), (.verb(.raise(to: 5)), .integer(0), .missing),
            (.verb(.acquire(milliseconds: 1, .contended)), .null, violation("a null")),
            (acquire, .push(.refused("")), violation("a Pub/Sub message")),
            (.verb(.release()), .integer(-2), violation("the number -2")),
            (.verb(.release()), .ok, violation("a status")),
            (.verb(.release()), .null, violation("a null")),
        ]
        for (operation, reply, vote) in table { #expect(reply.vote(on: operation) == vote) }
        for operation in [acquire, extend, .verb(.release())] {
            #expect(Reply.error("OOM x").vote(on: operation) == .failed(.errorReply("OOM x")))
            #expect(Reply.unexpected("an array").vote(on: operation) == violation("an array"))
        }
    }

    @Test(
        "An invalid reply to TIME is not taken for a time",
        arguments: [
            Reply.null, .ok, .integer(5), .list([]), .list([.text("1"), .text("2"), .text("3")]),
            .list([.text("-1"), .text("0")]), .list([.text("99999999999999999999"), .text("0")]),
            .list([.text("4102444800"), .text("0")]), .list([.text("1"), .text("1000000")]),
            .list([.text(""), .text("x")]),
        ])
    func invalidTime(reply: Reply) {
        #expect(Answer([reply], to: .clock).errorKind == .invalid)
    }

    @Test("a node's replies become a report, or the reason why there is none")
    func replies() throws {
        let ownerID = OwnerID(number: 7)
        let full = try report([.text("\(ownerID) web"), .integer(1_500), .text("42")])
        #expect(
            full
                == KeyReport(
                    value: .lock(ownerID, label: "web"), remaining: .milliseconds(1_500), fencingCounter: 42))
        #expect(try report([.text("x"), .integer(-1), .null]).remaining == .forever)
        // The key expired between two answers.
        #expect(try report([.text("x"), .integer(-2), .null]) == KeyReport())
        #expect(try report([.null, .integer(900), .null]) == KeyReport())
        // Without permission to read the fencing counter, the rest is there.
        let denied = Reply.error("NOPERM no")
        #expect(try report([.null, .integer(-2), denied]) == KeyReport())
        #expect(throws: Vote.Failure.errorReply("NOPERM no")) {
            try report([denied, .integer(-2), .null])
        }
        #expect(throws: Vote.Failure.self) { try report([.text("x"), denied, .null]) }
    }
}

extension Reply {
    fileprivate func vote(on operation: Command.Operation) -> Vote? {
        var reader = AnswerReader()
        reader.expect(operation)
        return try? reader.read(self)?.vote
    }
}

extension AnswerReader {
    mutating func expect(_ operations: Command.Operation...) { expect(operations.map { Expectation($0) }) }

    /// The answer that the reply completes.
    mutating func read(_ reply: Reply) throws -> Answer? {
        var answers: [Answer] = []
        try read(reply, into: &answers)
        return answers.first
    }
}
