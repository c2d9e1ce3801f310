import RedlockCore
import Testing

@testable import RedlockRedis

@Suite struct CommandFormatterTests {
    private let token = Token(number: 0x0123_4567_89ab_cdef)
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
        let command = Command(.verb(.take(milliseconds: 10_000)), key: [UInt8]("invoice:42".utf8), token: token)
        #expect(
            bytes(command)
                == "*6\r\n$3\r\nSET\r\n$10\r\ninvoice:42\r\n$40\r\n\(digits)\r\n$2\r\nNX\r\n$2\r\nPX\r\n$5\r\n10000\r\n"
        )
    }

    @Test("An extension sends the digest of its script")
    func extend() {
        let command = Command(.verb(.extend(milliseconds: 250)), key: [UInt8]("k".utf8), token: token)
        #expect(
            bytes(command)
                == "*6\r\n$7\r\nEVALSHA\r\n$40\r\n\(Script.extendDigest)\r\n$1\r\n1\r\n"
                + "$1\r\nk\r\n$40\r\n\(digits)\r\n$3\r\n250\r\n")
    }

    @Test("A release sends the digest of its script")
    func release() {
        let command = Command(.verb(.release()), key: [UInt8]("k".utf8), token: token, notice: .nothing)
        #expect(
            bytes(command)
                == "*5\r\n$7\r\nEVALSHA\r\n$40\r\n\(Script.releaseDigest)\r\n$1\r\n1\r\n"
                + "$1\r\nk\r\n$40\r\n\(digits)\r\n")
    }

    @Test("A repair always sends the source of its script")
    func repair() {
        let command = Command(.verb(.repair(milliseconds: 250)), key: [UInt8]("k".utf8), token: token)
        #expect(
            bytes(command)
                == "*6\r\n$4\r\nEVAL\r\n$\(Script.repair.utf8.count)\r\n\(Script.repair)\r\n$1\r\n1\r\n"
                + "$1\r\nk\r\n$40\r\n\(digits)\r\n$3\r\n250\r\n")
    }

    @Test("An acquire with fencing names the lock's key and the number's key")
    func acquireFenced() {
        let command = Command(.verb(.take(milliseconds: 250, .numbered(77))), key: [UInt8]("k".utf8), token: token)
        #expect(
            bytes(command)
                == "*9\r\n$7\r\nEVALSHA\r\n$40\r\n\(Script.acquireFencedDigest)\r\n$1\r\n3\r\n"
                + "$1\r\nk\r\n$11\r\n{k}:fencing\r\n$21\r\nredlock:fencing-floor\r\n$40\r\n\(digits)\r\n$3\r\n250\r\n$2\r\n77\r\n"
        )
    }

    @Test("A raise names the lock's key and the number's key")
    func raise() {
        let command = Command(.verb(.raise(to: 78)), key: [UInt8]("k".utf8), token: token)
        #expect(
            bytes(command)
                == "*8\r\n$7\r\nEVALSHA\r\n$40\r\n\(Script.raiseDigest)\r\n$1\r\n3\r\n"
                + "$1\r\nk\r\n$11\r\n{k}:fencing\r\n$21\r\nredlock:fencing-floor\r\n$40\r\n\(digits)\r\n$2\r\n78\r\n")
    }

    @Test(
        "A release names what it announces",
        arguments: [(Command.Notice.count, "?"), (.node, "0"), (.everywhere, "released")])
    func releaseNotice(notice: Command.Notice, word: String) {
        let command = Command(.verb(.release()), key: [UInt8]("k".utf8), token: token, notice: notice)
        #expect(
            bytes(command)
                == "*6\r\n$7\r\nEVALSHA\r\n$40\r\n\(Script.releaseDigest)\r\n$1\r\n1\r\n"
                + "$1\r\nk\r\n$40\r\n\(digits)\r\n$\(word.utf8.count)\r\n\(word)\r\n")
    }

    @Test("An announcement is published on the key's channel")
    func announce() {
        let command = Command(.announce, key: [UInt8]("k".utf8), token: token, notice: .everywhere)
        #expect(bytes(command) == "*3\r\n$7\r\nPUBLISH\r\n$9\r\nredlock:k\r\n$8\r\nreleased\r\n")
    }

    @Test("A script that announces nothing has one more argument")
    func quietNotice() {
        let operation = Command.Operation.verb(.take(milliseconds: 250, .numbered(7)))
        let loud = bytes(Command(operation, key: [UInt8]("k".utf8), token: token))
        let quiet = bytes(Command(operation, key: [UInt8]("k".utf8), token: token, notice: .nothing))
        #expect(quiet.hasSuffix("$7\r\nquietly\r\n"))
        #expect(!loud.contains("quietly"))
    }

    @Test("An acquire under contention sends the digest of its script, and its place in the line")
    func contend() {
        let place = LinePlace(rank: Rank(arrival: .microseconds(16)), stay: 2_200, grace: 200)
        let command = Command(
            .verb(.take(milliseconds: 250, .contended)), key: [UInt8]("k".utf8), token: token, line: place)
        let words = [
            "EVALSHA", Script.locksDigest, "2", "k", "k{k}:redlock-line", digits, "0", "acquire", "250", "", "x",
            "ff00000000000100", "2200",
            "200",
        ]
        #expect(bytes(command) == "*14\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined())
    }

    @Test("A subscription names the key's channel")
    func subscription() {
        var formatter = CommandFormatter()
        var bytes: [UInt8] = []
        formatter.format(subscription: true, to: [UInt8]("k".utf8)).append(to: &bytes)
        formatter.format(subscription: false, to: [UInt8]("k".utf8)).append(to: &bytes)
        #expect(
            String(decoding: bytes, as: UTF8.self)
                == "*2\r\n$9\r\nSUBSCRIBE\r\n$9\r\nredlock:k\r\n*2\r\n$11\r\nUNSUBSCRIBE\r\n$9\r\nredlock:k\r\n")
    }

    @Test("A command can send the source of its script")
    func sourceOnDemand() {
        var command = Command(.verb(.release()), key: [UInt8]("k".utf8), token: token, notice: .nothing)
        command.spelling = .source
        let source = Script.release
        #expect(
            bytes(command)
                == "*5\r\n$4\r\nEVAL\r\n$\(source.utf8.count)\r\n\(source)\r\n$1\r\n1\r\n$1\r\nk\r\n"
                + "$40\r\n\(digits)\r\n")

        command = Command(.verb(.extend(milliseconds: 250)), key: [UInt8]("k".utf8), token: token)
        command.spelling = .source
        #expect(
            bytes(command)
                == "*6\r\n$4\r\nEVAL\r\n$\(Script.extend.utf8.count)\r\n\(Script.extend)\r\n$1\r\n1\r\n"
                + "$1\r\nk\r\n$40\r\n\(digits)\r\n$3\r\n250\r\n")
    }

    @Test("A key can contain any bytes")
    func anyBytes() {
        let key: [UInt8] = [0, 0x0d, 0x0a, 0xff, 0x24]
        var formatter = CommandFormatter()
        let command = formatter.format(Command(.verb(.take(milliseconds: 1)), key: key, token: token))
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

    private static let forms: [(Command.Operation, Command.Notice)] = [
        (.verb(.take(milliseconds: 10_000)), .node), (.verb(.take(milliseconds: 10_000, .contended)), .node),
        (.verb(.take(milliseconds: 10_000, .contended)), .nothing), (.verb(.extend(milliseconds: 10_000)), .node),
        (.verb(.release()), .nothing),
        (.verb(.release()), .count), (.verb(.release()), .node), (.verb(.release()), .everywhere),
        (.verb(.take(milliseconds: 10_000, .numbered(7))), .node), (.verb(.raise(to: 8)), .node),
        (.verb(.repair(milliseconds: 10_000)), .node), (.announce, .everywhere),
    ]

    @Test("A cached layout is reused for other keys and tokens", arguments: forms) func cachedLayout(
        operation: Command.Operation, notice: Command.Notice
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
                operation, key: [UInt8](key.utf8), token: Token(using: &generator), notice: notice)
            kept.append((formatter.format(command), bytes(command)))
        }
        for (command, bytes) in kept { #expect(text(command) == bytes) }
        #expect(formatter.layouts.count <= 1)
    }

    @Test("Kept layouts do not mix up commands")
    func layouts() {
        var formatter = CommandFormatter()
        let forms =
            Self.forms + [(.verb(.take(milliseconds: 1_000)), .node), (.verb(.extend(milliseconds: 1_000)), .node)]
        for (operation, notice) in forms + forms.reversed() {
            let command = Command(operation, key: [UInt8]("k".utf8), token: token, notice: notice)
            #expect(text(formatter.format(command)) == bytes(command), "\(operation), \(notice)")
        }
        var command = Command(.verb(.release()), key: [UInt8]("k".utf8), token: token)
        command.spelling = .source
        #expect(text(formatter.format(command)) == bytes(command))
    }

    @Test("A label follows the token in the value of a key, and in nothing else", arguments: forms)
    func label(operation: Command.Operation, notice: Command.Notice) {
        var formatter = CommandFormatter(label: "web-3 pid=7")
        for _ in 1...2 {
            let command = Command(operation, key: [UInt8]("k".utf8), token: token, notice: notice)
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
            let command = Command(.verb(.take(milliseconds: milliseconds)), key: [UInt8]("k".utf8), token: token)
            #expect(text(formatter.format(command)) == bytes(command))
        }
        #expect(formatter.layouts.count == CommandFormatter.maximumLayouts)
    }

    @Test("Commands that always differ have no kept layout")
    func noLayout() {
        var formatter = CommandFormatter()
        for number in Int64(1)...3 {
            _ = formatter.format(
                Command(.verb(.take(milliseconds: 1, .numbered(number))), key: [UInt8]("k".utf8), token: token))
        }
        #expect(formatter.layouts.isEmpty)
    }

    @Test("A formatted command does not depend on the one before it")
    func reuse() {
        var formatter = CommandFormatter()
        let command = Command(.verb(.release()), key: [UInt8]("k".utf8), token: token)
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
