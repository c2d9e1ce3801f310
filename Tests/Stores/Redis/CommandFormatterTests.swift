import RedlockCore
import Testing

@testable import RedlockRedis

@Suite struct CommandFormatterTests {
    private let ownerID = OwnerID(number: 0x0123_4567_89ab_cdef)
    private let digits = "00000000000000000123456789abcdef00000000"

    private func bytes(_ command: Command) -> String {
        var formatter = CommandFormatter()
        return text(formatter.format(command))
    }

    private func text(_ command: consuming WireCommand) -> String {
        var bytes: [UInt8] = []
        command.append(to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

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
        let command = formatter.format(Command(.verb(.acquire(milliseconds: 1)), key: key, ownerID: ownerID))
        var bytes: [UInt8] = []
        command.append(to: &bytes)
        let head = [UInt8]("*6\r\n$3\r\nSET\r\n$5\r\n".utf8)
        #expect(Array(bytes.prefix(head.count + key.count + 2)) == head + key + [0x0d, 0x0a])
        #expect(command.bytes == bytes)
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
        .verb(.acquire(milliseconds: 10_000, .numbered(7))), .verb(.raise(to: 8)), .verb(.repair(milliseconds: 10_000)),
        .requestHandOver,
    ]

    @Test("A cached layout is reused for other keys and tokens", arguments: forms) func cachedLayout(
        operation: Command.Operation
    ) {
        var formatter = CommandFormatter()
        var generator: any RandomNumberGenerator = SystemRandomNumberGenerator()
        // Keys of equal and of different lengths, with line ends, digits and dollar signs.
        let keys = [
            "k", "q", "\n", "$", "", "invoice:42", "invoice:43", "\r\n$40\r\n012", String(repeating: "x", count: 512),
        ]
        var kept: [(WireCommand, String)] = []
        for key in keys + keys.reversed() {
            let command = Command(
                operation, key: [UInt8](key.utf8), ownerID: OwnerID(using: &generator))
            kept.append((formatter.format(command), bytes(command)))
        }
        for (command, bytes) in kept { #expect(text(command) == bytes) }
        #expect(formatter.layouts.count <= 1)
    }

    @Test("Kept layouts do not mix up commands")
    func layouts() {
        var formatter = CommandFormatter()
        let forms =
            Self.forms + [.verb(.acquire(milliseconds: 1_000)), .verb(.extend(milliseconds: 1_000))]
        for operation in forms + forms.reversed() {
            let command = Command(operation, key: [UInt8]("k".utf8), ownerID: ownerID)
            #expect(text(formatter.format(command)) == bytes(command), "\(operation)")
        }
        var command = Command(.verb(.release()), key: [UInt8]("k".utf8), ownerID: ownerID)
        command.scriptMode = .source
        #expect(text(formatter.format(command)) == bytes(command))
    }

    @Test("A label follows the token in the value of a key, and in nothing else", arguments: forms)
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

    @Test("The number of kept layouts is limited")
    func layoutLimit() {
        var formatter = CommandFormatter()
        for milliseconds in Int64(1)...100 {
            let command = Command(.verb(.acquire(milliseconds: milliseconds)), key: [UInt8]("k".utf8), ownerID: ownerID)
            #expect(text(formatter.format(command)) == bytes(command))
        }
        #expect(formatter.layouts.count == CommandFormatter.maximumLayouts)
    }

    @Test("Commands that always differ have no kept layout")
    func noLayout() {
        var formatter = CommandFormatter()
        for number in Int64(1)...3 {
            _ = formatter.format(
                Command(.verb(.acquire(milliseconds: 1, .numbered(number))), key: [UInt8]("k".utf8), ownerID: ownerID))
        }
        #expect(formatter.layouts.isEmpty)
    }

    @Test("A formatted command does not depend on the one before it")
    func reuse() {
        var formatter = CommandFormatter()
        let command = Command(.verb(.release()), key: [UInt8]("k".utf8), ownerID: ownerID)
        let once = text(formatter.format(command))
        _ = formatter.format(["A", "LONG", String(repeating: "x", count: 10_000)])
        #expect(text(formatter.format(command)) == once)
    }

    @Test("Formatted bytes are appended to the buffer")
    func append() {
        var formatter = CommandFormatter()
        var buffer: [UInt8] = []
        for _ in 1...2 { formatter.format(["PING"]).append(to: &buffer) }
        #expect(String(decoding: buffer, as: UTF8.self) == "*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nPING\r\n")
    }
}
