import RedlockAdmin
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Decisions while the list of nodes changes: the old list has the nodes 0 to 2, and the new one 2 to 4.
@Suite(.throttled(.computation))
struct TwoListTests {
    private static let lists = [set(0, 1, 2), set(2, 3, 4)]

    private static func set(_ nodes: Int...) -> NodeSet { nodes.reduce(into: NodeSet()) { $0.insert($1) } }

    private func play(script: (Script) throws -> Void) rethrows {
        try RedlockCoreTests.play(nodes: 5, lists: Self.lists, script: script)
    }

    @Test("A lock needs more than half of the nodes of both lists")
    func grant() {
        play { script in
            script.acquire()
            script.reply([0, 1], .granted)
            #expect(script.takeAnswers() == [], "no node of the new list")
            script.reply(3, .granted)
            #expect(script.takeAnswers() == [], "a majority of all nodes, and one node of the new list")
            script.reply(4, .granted)
            #expect(script.takeAnswers().count == 1)
        }
        play { script in
            script.acquire()
            script.reply([2, 0], .granted)
            script.reply(4, .granted)
            #expect(script.takeAnswers().count == 1, "node 2 counts for both lists")
        }
    }

    @Test("A lock is refused as soon as one list cannot grant it")
    func refusal() {
        play { script in
            let lock = script.acquire(attempts: 1)
            script.reply([0, 1], .refused())
            let votes: [Vote] = [.heldByAnother, .heldByAnother, .pending, .pending, .pending]
            #expect(
                script.takeAnswers() == [.refused(lock, Refusal(reason: .heldByAnother, attempts: 1, votes: votes))])
        }
    }

    @Test("An extension needs both lists, and a lease is lost as soon as the nodes of one list have lost its key")
    func extensions() {
        play { script in
            let lock = script.hold()
            script.extend(lock)
            script.reply([0, 1, 2], .granted)
            #expect(script.takeAnswers() == [], "one node of the new list")
            script.reply(3, .granted)
            #expect(script.takeAnswers().count == 1)
            script.reply(4, .granted)
            script.extend(lock)
            script.reply([3, 4], .missing)
            // A client that knows only the new list can have them now.
            guard case .lost(lock, let loss)? = script.takeAnswers().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .taken || loss.reason == .keyGone)
        }
    }

    @Test("The engine can acquire locks only if both lists have enough nodes")
    func health() {
        play { script in
            #expect(script.engine.health(at: script.now).spare == 1)
            script.disconnect(3)
            #expect(script.engine.health(at: script.now).hasQuorum)
            #expect(script.engine.health(at: script.now).spare == 0)
            script.disconnect(4)
            #expect(!script.engine.health(at: script.now).hasQuorum, "three of all five nodes vote")
        }
    }

    @Test("The least number of nodes for a quorum counts a common node once")
    func least() {
        #expect(Quorum(nodes: 5).least == 3)
        #expect(Quorum(nodes: 5, lists: Self.lists).least == 3)
        #expect(Quorum(nodes: 5, lists: [Self.set(0, 1), Self.set(2, 3, 4)]).least == 4)
        #expect(Quorum(nodes: 5, lists: [Self.set(0, 1, 2, 3, 4), Self.set(0, 1, 2, 3)]).least == 3)
    }

    @Test(
        "A lock is held if a quorum of one list has its key",
        arguments: [
            ("aaaaa", .held), ("aa---", .held), ("---aa", .held), ("aabbb", .held), ("a--a-", .leftover),
            ("--a--", .leftover),
            ("ab-bc", .split), ("-----", .free), ("--???", .unclear), ("a?-b-", .unclear), ("--?--", .free),
        ] as [(String, LockStatus.State)])
    func reports(nodes: String, state: LockStatus.State) {
        let keys = nodes.map { sign -> KeyReport? in
            switch sign {
            case "?": nil
            case "-": KeyReport()
            default:
                KeyReport(value: .lock(OwnerID(number: UInt64(sign.asciiValue!)), label: ""), remaining: .seconds(9))
            }
        }
        let report = LockReport(keys, lists: Self.lists)
        #expect(report.state == state)
        if nodes == "aabbb" { #expect(Array(report.nodes) == [2, 3, 4]) }
    }

}
