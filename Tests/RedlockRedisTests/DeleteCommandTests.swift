import RedlockCore
import Testing

@testable import RedlockRedis

@Suite struct DeleteCommandTests {
    private func release(_ key: String = "a", token: UInt64 = 1) -> Command {
        Command(.verb(.release()), key: [UInt8](key.utf8), token: Token(number: token), notice: .nothing)
    }

    @Test("The version of a server says which command it has")
    func versions() {
        let table: [String: DeleteCommand?] = [
            "redis_version:7.0.15": nil, "redis_version:8.2.9": nil, "redis_version:8.4.0": .delex,
            "redis_version:8.10.1": .delex, "redis_version:10.0.0": .delex, "redis_version:x": nil, "": nil,
            "redis_version:7.2.4\r\nvalkey_version:8.9.1": nil, "redis_version:7.2.4\r\nvalkey_version:9.0.0": .delifeq,
        ]
        for (info, command) in table { #expect(DeleteCommand(.text(info)) == command, "\(info)") }
        #expect(DeleteCommand(.error("NOPERM")) == nil)
    }

    @Test("Only the first try of a silent release of an exclusive lock with our label needs no script")
    func replaced() {
        #expect(DeleteCommand.canReplace(release()))
        let changes: [(inout Command) -> Void] = [
            { $0.notice = .node }, { $0.notice = .count }, { $0.notice = .everywhere }, { $0.isForeign = true },
            { $0.spelling = .source }, { $0.mode = .shared }, { $0.mode = .several }, { $0.line = LinePlace() },
            { $0.operation = .verb(.release(leaving: .lock(milliseconds: 1))) },
        ]
        for change in changes {
            var command = release()
            change(&command)
            #expect(!DeleteCommand.canReplace(command), "\(command)")
        }
    }

    @Test("Each node gets its own command, which compares the token and the label")
    func bytes() {
        var outbox = Outbox(label: "me")
        var formatter = CommandFormatter()
        for node in 0..<3 { outbox.use(Shortcuts(delete: .delifeq), at: node) }
        outbox.use(Shortcuts(delete: .delex), at: 1)
        outbox.use(Shortcuts(), at: 2)
        // The second is written from the layout of the first.
        for (key, token) in [("a", 1), ("a longer name", 2)] as [(String, UInt64)] {
            outbox.add(release(key, token: token), for: NodeSet(first: 3))
            let value = "\(Token(number: token)) me"
            let expected = [
                formatter.format(["DELIFEQ", key, value]), formatter.format(["DELEX", key, "IFEQ", value]),
                formatter.format(release(key, token: token)),
            ]
            let nodes = outbox.handOut { node, bytes, _ in #expect(bytes == expected[node].bytes) }
            #expect(nodes.count == 3)
        }
    }

    @Test("A release that fails asks for the script, unless the node is a replica or was sent the script")
    func failure() throws {
        func kind(_ error: String, expectsDeletes: Bool) throws -> NodeError.Kind? {
            var reader = AnswerReader(Shortcuts(delete: expectsDeletes ? .delex : nil))
            reader.expect(.verb(.release()))
            return try reader.read(.error(error))?.errorKind
        }
        #expect(try kind("NOPERM x", expectsDeletes: true) == .unknownScript)
        #expect(try kind("unsupported", expectsDeletes: true) == .unknownScript)
        #expect(try kind("OOM x script: on @user_script:1.", expectsDeletes: true) == .other)
        #expect(try kind("READONLY x", expectsDeletes: true) == .replica)
        #expect(try kind("NOPERM x", expectsDeletes: false) == .denied)
    }
}
