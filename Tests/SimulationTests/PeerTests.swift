import RedlockCore
import Testing

@testable import RedlockSimulation

@Suite("The rules of other libraries")
struct PeerTests {
    /// A peer on five connected nodes that has just asked for a lock of 10 s at time 0.
    private struct Asking {
        var peer: Peer
        var directives: [Directive] = []

        init(_ name: String) throws {
            let rules = try #require(PeerRules.all.first { $0.name == name })
            peer = Peer(rules, nodes: 5, random: Randomness(seed: 1, .test))
            for node in 0..<(rules.asking == .one ? 1 : 5) {
                give(.connected(node: node, ConnectionID(number: 0), .server(Self.facts)))
            }
            var engine = Engine(Parameters(nodes: 5))
            give(.acquire(engine.newLock()!, AcquireRequest(key: [0], ttl: .seconds(10), deadline: .distantFuture)))
        }

        private static let facts = NodeFacts()

        mutating func give(_ input: Input, at milliseconds: Int64 = 0) {
            directives += peer.handle(input, at: HistoryStory.instant(milliseconds))
        }

        mutating func answer(_ nodes: Range<Int>, _ answer: Answer, at milliseconds: Int64 = 0) {
            for node in nodes { give(.answers(node: node, ConnectionID(number: 0), [answer]), at: milliseconds) }
        }

        func nodes(where matches: (Command) -> Bool) -> [Int] {
            directives.compactMap { if case .send(let command, let node) = $0, matches(command) { node } else { nil } }
        }

        var validUntil: Instant? {
            for case .answer(.granted(_, let grant)) in directives { return grant.validUntil }
            return nil
        }
    }

    @Test("redsync waits for all nodes, and takes a hundredth off the ttl")
    func all() throws {
        var asking = try Asking("redsync")
        asking.answer(0..<4, .granted)
        #expect(asking.validUntil == nil && asking.peer.nextDeadline == HistoryStory.instant(500))
        asking.give(.timer(), at: 500)
        #expect(asking.validUntil == HistoryStory.instant(9_900))
    }

    @Test("node-redlock decides at a quorum")
    func quorum() throws {
        var asking = try Asking("node-redlock")
        asking.answer(0..<3, .granted)
        #expect(asking.validUntil == HistoryStory.instant(9_898))
    }

    @Test("Redisson asks one node after the other, and releases where it was granted")
    func inTurn() throws {
        var asking = try Asking("RedissonRedLock")
        #expect(asking.nodes { _ in true } == [0])
        asking.answer(0..<1, .granted)
        asking.answer(1..<4, .refused())
        #expect(asking.nodes { !$0.isRelease } == [0, 1, 2, 3] && asking.nodes(where: \.isRelease) == [0])
    }

    @Test("a caller that is told no end relies on the lock for a ttl from the grant")
    func noEnd() throws {
        var asking = try Asking("redis-py")
        asking.answer(0..<1, .granted, at: 700)
        #expect(asking.validUntil == HistoryStory.instant(10_700))
    }

    @Test("without faults, each grants the lock, and never to two", arguments: PeerRules.all.map(\.name))
    func healthy(name: String) throws {
        let series = try #require(Experiment.peers.series.firstIndex { $0.name == name })
        var cell = ExperimentCell()
        Experiment.peers.run(0, point: 0, series: series, into: &cell)
        #expect(cell.grants > 10 && cell.overlap.count == 0)
    }
}
