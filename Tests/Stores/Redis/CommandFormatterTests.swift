import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite(.throttled(.computation))
struct CommandFormatterTests {
    private let ownerID = OwnerID(number: 0x0123_4567_89ab_cdef)
    private let digits = "00000000000000000123456789abcdef00000000"

    private func bytes(_ command: Command) -> String {
        var formatter = CommandFormatter()
        return text(formatter.format(command))
    }

    private func text(_ command: [UInt8]) -> String { String(decoding: command, as: UTF8.self) }

    @Test("An acquire is a SET with NX and an expiry")
    func acquire() {
        let command = Command(.verb(.acquire(milliseconds: 10_000)), key: [UInt8]("invoice:42".utf8), ownerID: ownerID)
        #expect(
            bytes(command)
                == "*6\r\n$3\r\nSET\r\n$10\r\ninvoice:42\r\n$40\r\n\(digits)\r\n$2\r\nNX\r\n$2\r\nPX\r\n$5\r\n10000\r\n"
        )
    }

    @Test("A script is sent as its digest, or as its source if the command says so")
    func scriptMode() {
        var command = Command(.verb(.release()), key: [UInt8]("k".utf8), ownerID: ownerID)
        #expect(bytes(command).contains("EVALSHA\r\n$40\r\n" + Script.release.digest))
        command.scriptMode = .source
        #expect(bytes(command).contains(Script.release.source))
    }

    @Test("A key can contain any bytes")
    func anyBytes() {
        let key: [UInt8] = [0, 0x0d, 0x0a, 0xff, 0x24]
        var formatter = CommandFormatter()
        let bytes = formatter.format(Command(.verb(.acquire(milliseconds: 1)), key: key, ownerID: ownerID))
        let head = [UInt8]("*6\r\n$3\r\nSET\r\n$5\r\n".utf8)
        #expect(Array(bytes.prefix(head.count + key.count + 2)) == head + key + [0x0d, 0x0a])
    }

    @Test("Other commands are sent word by word")
    func otherCommands() {
        var formatter = CommandFormatter()
        #expect(text(formatter.format(["PING"])) == "*1\r\n$4\r\nPING\r\n")
        #expect(
            text(formatter.format(["AUTH", "me", "pä ss"])) == "*3\r\n$4\r\nAUTH\r\n$2\r\nme\r\n$6\r\npä ss\r\n")
        #expect(text(formatter.format(["ECHO", ""])) == "*2\r\n$4\r\nECHO\r\n$0\r\n\r\n")
    }

    private static let forms: [Command.Operation] = [
        .verb(.acquire(milliseconds: 10_000)), .verb(.acquire(milliseconds: 10_000, .contended)),
        .verb(.extend(milliseconds: 10_000)),
        .verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: 7))), .verb(.raise(to: 8)),
        .verb(.repair(milliseconds: 10_000)),
    ]

    @Test("A label follows the owner ID in the value of a key, and in nothing else", arguments: forms)
    func label(operation: Command.Operation) {
        var formatter = CommandFormatter(label: "web-3 pid=7")
        for _ in 1...2 {
            let command = Command(operation, key: [UInt8]("k".utf8), ownerID: ownerID)
            let value = "$52\r\n\(digits) web-3 pid=7\r\n"
            let expected =
                command.setsKey
                ? bytes(command).split(separator: "$40\r\n\(digits)\r\n", omittingEmptySubsequences: false)
                    .joined(separator: value) : bytes(command)
            #expect(text(formatter.format(command)) == expected)
            #expect(expected.contains("web-3") == command.setsKey)
        }
    }

    @Test("A formatted command does not depend on the one before it")
    func reuse() {
        var formatter = CommandFormatter()
        let command = Command(.verb(.release()), key: [UInt8]("k".utf8), ownerID: ownerID)
        let once = text(formatter.format(command))
        _ = formatter.format(["A", "LONG", String(repeating: "x", count: 10_000)])
        #expect(text(formatter.format(command)) == once)
    }

}
