import RedlockCore
import Testing

@testable import RedlockRedis

/// What the replies of Redis mean. Tests/NodeContract has the replies that a real server gives.
@Suite struct AnswerTests {
    private func report(_ replies: [Reply]) throws -> KeyReport {
        switch Answer(replies + [.null], to: .key) {
        case .key(let report): return report
        case .failed(let error): throw error.failure
        default: throw CancellationError()
        }
    }

    @Test("A question has one answer for all its replies, and a reply without a command is an error")
    func order() throws {
        var reader = AnswerReader()
        reader.expect(.announce, .announce, .ask(.key))
        var answers = try [.integer(0), .integer(0), .null, .integer(-2)].map { try reader.read($0) }
        reader.expect(.verb(.release()))
        answers += try [.null, .null, .null, .integer(3)].map { try reader.read($0) }
        #expect(answers == [.granted, .granted, nil, nil, nil, nil, .key(KeyReport()), .released(subscribers: 2)])
        #expect(throws: ReplyReader.ProtocolError.self) { try reader.read(.ok) }
    }

    @Test("The kind of an error follows from its first word")
    func errors() {
        let kinds: [String: NodeError.Kind] = [
            "NOPERM x": .denied, "ERR unknown command": .denied, "READONLY x": .replica, "NOSCRIPT x": .unknownScript,
            "ERR x": .other,
        ]
        for (text, kind) in kinds { #expect(Answer(.error(text), to: .release()) == .failed(kind, text)) }
        for text in ["ASK 1 a:1", "CROSSSLOT Keys in request"] {
            #expect("\(Answer(.error(text), to: .release()))".contains(text.hasPrefix("ASK") ? "being moved" : "proxy"))
        }
    }

    @Test("Times and positions in a refusal are limited, whatever the server says")
    func refusals() {
        let table: [(Reply, Answer)] = [
            (.pair(0, -1), .refused(remaining: .forever)), (.pair(0, .min), .refused(remaining: .zero)),
            (.pair(.max, 5), .refused(.line(ahead: Limits.line, isReserved: true), milliseconds: 5)),
            (.pair(0, .max), .refused(milliseconds: Nanoseconds.forever.count / 1_000_000)),
            (.pair(-32, 5), .refused(.name(31), milliseconds: 5)), (.pair(-33, 5), .refused(milliseconds: 5)),
            (.pair(.min, 5), .refused(milliseconds: 5)),
            (.list([.integer(5), .text("0x")]), .failed(.invalid, "an array")),
        ]
        for (reply, answer) in table { #expect(Answer(reply, to: .take(milliseconds: 1, .contended)) == answer) }
    }

    private typealias Row = (Command.Operation, Reply, Vote)

    @Test("Each reply to each command maps to its vote")
    func votes() {
        let acquire = Command.Operation.verb(.take(milliseconds: 1))
        let extend = Command.Operation.verb(.extend(milliseconds: 1))
        func violation(_ what: String) -> Vote { .failed(.protocolViolation(what)) }
        let table: [Row] = [
            (acquire, .ok, .granted), (acquire, .null, .heldByAnother),
            (acquire, .integer(1), violation("the number 1")),
            (extend, .integer(1), .granted), (extend, .integer(0), .missing), (extend, .integer(-1), .heldByAnother),
            (extend, .integer(2), violation("the number 2")), (extend, .ok, violation("a status")),
            (extend, .null, violation("a null")),
            (.verb(.release()), .integer(1), .granted), (.verb(.release()), .integer(0), .missing),
            (.verb(.release()), .integer(8), .granted), (.verb(.release()), .integer(-1), .granted),
            (.announce, .integer(1), .granted), (.announce, .integer(0), .granted),
            (.announce, .null, violation("a null")),
            (.verb(.take(milliseconds: 1, .contended)), .ok, .granted),
            (.verb(.take(milliseconds: 1, .contended)), .pair(0, 7), .heldByAnother),
            (.verb(.take(milliseconds: 1, .contended)), .null, violation("a null")),
            (acquire, .push(.refused("")), violation("a message of a channel")),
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
        "Each reply with a number is counted as its vote",
        arguments: [
            (Command.Operation.verb(.take(milliseconds: 9, .numbered(5))), Reply.pair(1, 5), Vote.granted),
            (.verb(.take(milliseconds: 9, .numbered(5))), .pair(2, 5), .numberTooLow(5)),
            (.verb(.take(milliseconds: 9, .numbered(5))), .pair(2, 3), .numberTooLow(3)),
            (.verb(.take(milliseconds: 9, .numbered(5))), .pair(0, 100), .heldByAnother),
            (.verb(.take(milliseconds: 9, .numbered(5))), .pair(0, -1), .heldByAnother),
            (
                .verb(.take(milliseconds: 9, .numbered(5))), .pair(1, 6),
                .failed(.protocolViolation("the numbers 1 and 6"))
            ),
            (
                .verb(.take(milliseconds: 9, .numbered(5))), .pair(2, 1 << 53),
                .failed(.implausibleNumber(1 << 53))
            ),
            (
                .verb(.take(milliseconds: 9, .numbered(5))), .pair(3, 5),
                .failed(.protocolViolation("the numbers 3 and 5"))
            ),
            (.verb(.take(milliseconds: 9, .numbered(5))), .ok, .failed(.protocolViolation("a status"))),
            (.verb(.take(milliseconds: 9, .numbered(5))), .integer(1), .failed(.protocolViolation("the number 1"))),
            (.verb(.take(milliseconds: 9, .numbered(5))), .error("FENCING no"), .failed(.errorReply("FENCING no"))),
            (.verb(.raise(to: 5)), .pair(1, 5), .granted), (.verb(.raise(to: 5)), .pair(2, 8), .numberTooLow(8)),
            (.verb(.raise(to: 5)), .pair(0, -2), .missing), (.verb(.raise(to: 5)), .pair(0, 7), .heldByAnother),
            (.verb(.raise(to: 5)), .pair(0, -1), .heldByAnother),
            (.verb(.raise(to: 5)), .pair(1, 4), .failed(.protocolViolation("the numbers 1 and 4"))),
            (.verb(.take(milliseconds: 9)), .pair(1, 5), .failed(.protocolViolation("the numbers 1 and 5"))),
            (.verb(.extend(milliseconds: 9)), .pair(1, 5), .failed(.protocolViolation("the numbers 1 and 5"))),
            (.verb(.release()), .pair(1, 5), .failed(.protocolViolation("the numbers 1 and 5"))),
        ])
    func votes(operation: Command.Operation, reply: Reply, vote: Vote) {
        #expect(reply.vote(on: operation) == vote)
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
        let token = Token(number: 7)
        let waiting = Reply.list([.text("redlock:k"), .integer(2)])
        let full = try report([.text("\(token) web"), .integer(1_500), .text("42"), waiting])
        #expect(
            full
                == KeyReport(
                    value: .lock(token, label: "web"), remaining: .milliseconds(1_500), fencingNumber: 42,
                    subscribers: 2))
        #expect(try report([.text("x"), .integer(-1), .null, waiting]).remaining == .forever)
        // The key expired between two answers.
        #expect(try report([.text("x"), .integer(-2), .null, waiting]) == KeyReport(subscribers: 2))
        #expect(try report([.null, .integer(900), .null, waiting]) == KeyReport(subscribers: 2))
        // Numbers and waiters are no secret of the lock: without the right to read them, the rest is there.
        let denied = Reply.error("NOPERM no")
        #expect(try report([.null, .integer(-2), denied, denied]) == KeyReport())
        #expect(throws: Vote.Failure.errorReply("NOPERM no")) {
            try report([denied, .integer(-2), .null, waiting])
        }
        #expect(throws: Vote.Failure.self) { try report([.text("x"), denied, .null, waiting]) }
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
