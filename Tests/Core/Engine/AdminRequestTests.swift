import RedlockAdmin
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Questions of people: who holds a lock, and the release of a lock by its owner ID.
@Suite(.throttled(.computation))
struct AdminRequestTests {
    private let key = [UInt8]("resource".utf8)

    private func reports(_ script: Script, _ adminRequest: Int) throws -> [KeyReport?] {
        try #require(script.answers(adminRequest)).map { node in
            if case .key(let report) = node.all.first { report } else { nil }
        }
    }

    @Test("a probe reads every node once, and tells who holds the lock")
    func look() throws {
        try play { script in
            let lock = script.acquire()
            for node in 0..<3 { script.serve(node) }
            let adminRequest = script.adminRequest(.read([key]))
            #expect(script.unanswered(0).map(\.operation) == [.ask(.key)])
            for node in 0..<2 { script.serve(node) }
            #expect(script.answers(adminRequest) == nil, "one node has not answered")
            script.serve(2)
            let report = LockReport(try reports(script, adminRequest))
            let ownerID = try #require(script.engine.ownerID(of: lock))
            #expect(report.state == .held)
            #expect(report.value == .lock(ownerID, label: ""))
            #expect(report.remaining == .seconds(10))
            script.release(lock)
            for node in 0..<3 { script.serve(node) }
        }
    }

    @Test("a node's result is timestamped with its last reply")
    func times() {
        play(nodes: 2) { script in
            let start = script.now
            let adminRequest = script.adminRequest(.read([key, [1]]))
            for node in [0, 0, 1, 1] {
                script.advance(by: .milliseconds(10))
                script.reply(node, .key(KeyReport()))
            }
            #expect(script.answers(adminRequest)?.map(\.at) == [start + .milliseconds(20), start + .milliseconds(40)])
        }
    }

    @Test(
        "a hung or unreachable node delays an admin request by the late-reply timeout at most"
    )
    func silence() throws {
        try play { script in
            script.disconnect(1)
            let adminRequest = script.adminRequest(.read([key]))
            script.serve(0)
            script.advance(by: .milliseconds(2_999))
            #expect(script.answers(adminRequest) == nil)
            script.advance(by: .milliseconds(1))
            let answers = try #require(script.answers(adminRequest))
            #expect(answers[0].failure == nil)
            #expect(answers[1].failure == .unreachable("reset"))
            #expect(answers[2].failure == .timedOut)
            // What comes after the time-out belongs to no admin request.
            script.serve(2)
            let next = script.adminRequest(.read([key]))
            for node in [0, 2] { script.serve(node) }
            // The other node is being dialled again.
            script.advance(by: .milliseconds(100))
            #expect(try reports(script, next) == [KeyReport(), nil, KeyReport()])
        }
    }

    @Test("a quarantined node still answers admin reads")
    func inQuarantine() throws {
        try play(nodes: 1, connected: false) { script in
            script.connected(0, .server(ServerInfo(name: "a", incarnation: "a")))
            #expect(script.inQuarantine == [0])
            let adminRequest = script.adminRequest(.read([key]))
            script.serve(0)
            let found = try reports(script, adminRequest)
            #expect(found == [KeyReport()])
        }
    }

    @Test("an admin request waits for the first connection, up to the connect timeout")
    func firstConnection() throws {
        try play(connected: false) { script in
            let adminRequest = script.adminRequest(.read([key]))
            script.connected(0)
            script.serve(0)
            script.advance(by: .seconds(2))
            let found = try reports(script, adminRequest)
            #expect(found == [KeyReport(), nil, nil])
        }
    }

    @Test("a lock is released by its owner ID, and a successor keeps its keys")
    func release() throws {
        try play { script in
            let first = script.acquire()
            for node in 0..<3 { script.serve(node) }
            let ownerID = try #require(script.engine.ownerID(of: first))
            let adminRequest = script.adminRequest(.release(key: key, ownerID: ownerID))
            for node in 0..<3 { script.serve(node) }
            #expect(
                try #require(script.answers(adminRequest)).map(\.all)
                    == Array(repeating: [.released], count: 3))
            #expect(!script.hasKey(0))

            // The holder learns of it with its next extension.
            script.extend(first)
            for node in 0..<3 { script.serve(node) }
            #expect(script.takeAnswers().contains { if case .lost = $0 { true } else { false } })
            script.release(first)
            for node in 0..<3 { script.serve(node) }

            let second = script.acquire()
            for node in 0..<3 { script.serve(node) }
            let again = script.adminRequest(.release(key: key, ownerID: ownerID))
            for node in 0..<3 { script.serve(node) }
            #expect(
                try #require(script.answers(again)).map(\.all) == [[.missing], [.missing], [.missing]])
            #expect((0..<3).allSatisfy { script.hasKey($0) })
            script.release(second)
            for node in 0..<3 { script.serve(node) }
        }
    }

    @Test("a node that is away deletes the key when it is back")
    func owedRelease() throws {
        try play { script in
            let lock = script.acquire()
            for node in 0..<3 { script.serve(node) }
            let ownerID = try #require(script.engine.ownerID(of: lock))
            script.disconnect(2)
            let adminRequest = script.adminRequest(.release(key: key, ownerID: ownerID))
            for node in 0..<2 { script.serve(node) }
            #expect(try #require(script.answers(adminRequest)).map { $0.failure == nil } == [true, true, false])
            #expect(script.hasKey(2))
            while script.connection(2) == nil { script.advance(by: .milliseconds(1)) }
            script.connected(2)
            script.serve(2)
            #expect(!script.hasKey(2))
            script.release(lock)
            for node in 0..<3 { script.serve(node) }
        }
    }

    @Test("admin requests that are pending at shutdown, or made later, fail instead of hanging")
    func afterShutdown() throws {
        try play { script in
            let open = script.adminRequest(.read([key]))
            script.shutdown()
            script.advance(by: .seconds(1))
            let ended = try #require(script.answers(open))
            #expect(ended.allSatisfy { $0.failure != nil })
            let late = script.adminRequest(.read([key]))
            let refused = try #require(script.answers(late))
            #expect(refused.allSatisfy { $0.failure == .unreachable("shut down") })
        }
    }

    @Test("A release that a node gets only after it has connected again does not count twice")
    func lateRelease() {
        play(nodes: 2) { script in
            script.disconnect(0)
            let adminRequest = script.adminRequest(.release(key: [1], ownerID: OwnerID(number: 1)))
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            script.connected(0)
            for node in 0..<2 { script.serve(node) }
            #expect(script.answers(adminRequest)?.map(\.all.count) == [0, 1])
        }
    }
}
