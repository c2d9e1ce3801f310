import RedlockCommandSupport
import RedlockIO
import RedlockJSON
import RedlockRedis
import RedlockText

@testable import Redlock
@testable import RedlockAdmin
@testable import RedlockCLI
@testable import RedlockCore

// The readers of everything that comes from outside, for libFuzzer: `make fuzz`. None may trap, and none may pass a
// control character on to people.

/// Reads one input. Its first byte chooses the reader.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let bytes = [UInt8](UnsafeBufferPointer(start: start, count: count).dropFirst())
    let text = String(decoding: bytes, as: UTF8.self)
    switch count > 0 ? Unicode.Scalar(start[0]) : " " {
    case "k": readKeys(replies(in: text))
    case "d": examine(replies(in: text))
    case "w": readWire(bytes)
    case "j": _ = try? JSON(parsing: bytes)
    case "s": _ = try? Schedule.cron(text, timeZone: "UTC").timetable.run(startedAt: 1_796_094_000_000)
    default: readArguments(text)
    }
    return 0
}

/// Replies with `|` between them. The wire format has lengths, which random changes would rarely get right.
private func replies(in text: String) -> [Reply] {
    func reply(_ word: Substring) -> Reply {
        switch word.first {
        case nil: .null
        case ":": .integer(Int64(word.dropFirst()) ?? (word.contains("-") ? .min : .max))
        case "!": .error(word.dropFirst().printable)
        case "*": .list(word.drop { $0 == "*" }.split(separator: ",").map(reply))
        default: .text(String(word))
        }
    }
    let given = text.split(separator: "|", omittingEmptySubsequences: false).map(reply)
    return (0..<20).map { given[$0 % given.count] }
}

private func show(_ text: String) { precondition(text == text.printable, "not printable: \(text.printable)") }

private func readKeys(_ replies: [Reply]) {
    let results = (0..<4).map { node in
        let answer = Answer(Array(replies.dropFirst(5 * node).prefix(5)), to: .key)
        guard case .key(let report) = answer else { return Result<KeyReport, Vote.Failure>.failure(.timedOut) }
        return .success(report)
    }
    let keys = results.map { try? $0.get() }
    for lists in [[], [NodeSet(first: 3), NodeSet(3)]] {
        let status = LockStatus(of: "r", keys: results, nodes: ["a", "b", "c", "d"], lists: lists) { failure, _ in
            NodeVote(.failed(failure), node: "a") { _ in "b" }
        }
        show(status.description)
        _ = try? Break([1], keys, lists: lists, digits: "a")
        _ = CarryOver([1], keys, lists: lists, quarantine: .seconds(60))
    }
}

private func examine(_ replies: [Reply]) {
    let answers = NodeAnswers(
        answeredAt: Instant(nanoseconds: 2), infoReplies: Array(replies[..<7]),
        info: Array(replies[15..<18]), permissions: Permission.all.map { _ in replies[7] },
        clock: [
            .init(sentAt: 1_796_094_000_000_000, roundTrip: .milliseconds(1), answer: Answer([replies[8]], to: .clock))
        ])
    let server = ServerReport(answers, policy: Policy(stores: [.redis]))
    let reports = ["a", "b"].map { NodeReport(node: $0, host: $0, outcome: .success(server)) }
    for finding in Diagnosis(reports, Expectations()).findings { show(finding.seen) }
}

private func readWire(_ bytes: [UInt8]) {
    let reader = ReplyReader()
    try? bytes.withUnsafeBytes { try reader.feed($0) }
    while let reply = try? reader.next() {
        for verb in [
            Verb.acquire(milliseconds: 1, .contended), .acquire(milliseconds: 1, .fenced(proposedToken: 1)), .release(),
        ] {
            _ = Answer(reply, to: verb).vote
        }
        _ = Answer([reply], to: .clock)
    }
}

private func readArguments(_ text: String) {
    if let ticket = LeaseTicket(text) { precondition(LeaseTicket(ticket.description) == ticket) }
    _ = Duration(argument: text)
    _ = try? Redlock.nodes(inList: text)
    do { show(try NodeAddress(text).description) } catch { show(error.description) }
    show(text.withoutCredentials)
    show([UInt8](text.utf8).shellWord)
}
