import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct RulesTests {

    @Test("Any two quorums share a node, and no smaller quorum would", arguments: 1...Limits.nodes)
    func quorumSize(nodes: Int) {
        let quorum = Rules.quorum(of: nodes)
        #expect(2 * quorum > nodes)
        #expect(2 * (quorum - 1) <= nodes)
    }

    @Test(
        "The drift is a share of the TTL plus two milliseconds",
        arguments: [
            (Nanoseconds.milliseconds(3), Int64(0), Nanoseconds.milliseconds(2)),
            (.milliseconds(10), 10_000, .microseconds(2_100)),
            (.seconds(10), 10_000, .milliseconds(102)),
            (.seconds(10), 500_000, .milliseconds(5_002)),
            (.seconds(86_400), 500_000, .milliseconds(43_200_002)),
        ])
    func drift(ttl: Nanoseconds, parts: Int64, drift: Nanoseconds) {
        #expect(Rules.drift(of: ttl, partsPerMillion: parts) == drift)
    }

    @Test(
        "The pause before a retry is within its bounds for every random number",
        arguments: [0, 1, 6, 7, 8, UInt64.max] as [UInt64])
    func retryPauseBounds(random: UInt64) {
        let pause = Rules.retryDelay(Nanoseconds(100), jitter: Nanoseconds(7), random: random)
        #expect(pause == Nanoseconds(100 + Int64(random % 8)))
        #expect(Rules.retryDelay(Nanoseconds(100), jitter: .zero, random: random) == Nanoseconds(100))
    }

}

@Suite(.throttled(.computation))
struct VoteTests {
    @Test("A later vote of a node replaces the earlier one")
    func laterVote() {
        var tally = Tally(nodes: 3)
        let words: [Vote] = [
            .failed(.timedOut), .granted, .heldByAnother, .missing, .fencingTokenTooLow(7), .notAsked, .pending,
        ]
        for word in words.flatMap({ earlier in words.flatMap { [earlier, $0] } }) {
            tally.record(word, of: 1)
            #expect(tally.votes == [.pending, word, .pending])
            #expect(tally.granted.contains(1) == (word == .granted))
            #expect(tally.refused.contains(1) == (word == .heldByAnother || word == .missing))
            #expect(tally.failed.contains(1) == (word == .failed(.timedOut)))
            #expect(tally.tooLow.contains(1) == (word == .fencingTokenTooLow(7)))
        }
    }

    @Test(
        "a quorum is met or out of reach, never both, and one of them once all nodes have voted",
        arguments: 1...Limits.nodes)
    func quorum(nodes: Int) {
        let policy = Policy(nodes: nodes)
        let needed = Rules.quorum(of: nodes)
        for granted in 0...nodes {
            for refused in 0...nodes - granted {
                for failed in 0...nodes - granted - refused {
                    var tally = Tally(nodes: nodes)
                    for node in 0..<granted { tally.record(.granted, of: node) }
                    for node in granted..<granted + refused { tally.record(.missing, of: node) }
                    for node in nodes - failed..<nodes { tally.record(.failed(.timedOut), of: node) }
                    let isWon = policy.quorum.isMet(by: tally.granted)
                    let isLost = policy.quorum.isOutOfReach(without: tally.declined)
                    #expect(isWon == (granted >= needed))
                    // Lost if and only if not even all remaining nodes could complete a quorum.
                    #expect(isLost == (nodes - refused - failed < needed))
                    #expect(policy.quorum.isOutOfReach(without: tally.failed) == (nodes - failed < needed))
                    #expect(tally.pending.count == nodes - granted - refused - failed)
                    #expect(!(isWon && isLost))
                    if tally.isComplete { #expect(isWon || isLost) }
                }
            }
        }
    }
}

// MARK: - Repair

extension RulesTests {
    @Test("The pauses between repairs grow and are random")
    func repairPauses() {
        for (repairs, half) in [(0, 250), (1, 500), (2, 1_000), (3, 1_000), (1_000, 1_000)] as [(Int, Int64)] {
            let least = Rules.repairDelay(ttl: .seconds(10), repairs: repairs, random: 0)
            let most = Rules.repairDelay(ttl: .seconds(10), repairs: repairs, random: UInt64(half * 1_000_000))
            #expect(least == .milliseconds(half))
            #expect(most == .milliseconds(half * 2))
        }
        #expect(Rules.repairDelay(ttl: .milliseconds(3), repairs: 0, random: .max) > .zero)
    }

}

/// Quorums of one list of nodes, and of an old and a new one.
@Suite(.throttled(.computation))
struct QuorumTests {
    private func set(_ nodes: Int...) -> NodeSet { nodes.reduce(into: NodeSet()) { $0.insert($1) } }

    /// Old: nodes 0 to 2. New: nodes 2 to 6.
    private var joint: Quorum { Quorum(nodes: 7, lists: [set(0, 1, 2), set(2, 3, 4, 5, 6)]) }

    @Test("a joint quorum needs enough nodes of both lists")
    func needsBothLists() {
        #expect(joint.isMet(by: set(1, 2, 3, 4)), "node 2 counts for both lists")
        #expect(!joint.isMet(by: set(0, 1, 2, 3)), "two of the new list")
        #expect(!joint.isMet(by: set(2, 3, 4, 5, 6)), "one of the old list")
    }

    @Test("a joint quorum is out of reach as soon as that of one list is")
    func outOfReach() {
        #expect(!joint.isOutOfReach(without: set(0, 3, 4)))
        #expect(joint.isOutOfReach(without: set(0, 1)))
        #expect(joint.isOutOfReach(without: set(3, 4, 5)))
    }

    @Test("any two joint quorums, and a joint one and one of either list, share a node")
    func overlap() {
        let old = Quorum(nodes: 7, lists: [set(0, 1, 2)])
        let new = Quorum(nodes: 7, lists: [set(2, 3, 4, 5, 6)])
        let sets = (0..<128).map { bits in
            (0..<7).reduce(into: NodeSet()) { if bits >> $1 & 1 == 1 { $0.insert($1) } }
        }
        for nodes in sets where joint.isMet(by: nodes) {
            for other in sets where old.isMet(by: other) || new.isMet(by: other) {
                if nodes.intersection(other).isEmpty { Issue.record("\(Array(nodes)) and \(Array(other))") }
            }
        }
    }

    @Test("quorums before and after adding one node always overlap", arguments: 1..<Limits.nodes)
    func oneNodeMore(nodes: Int) {
        // Two sets of this many nodes that share none would need more nodes than there are.
        #expect(Rules.quorum(of: nodes) + Rules.quorum(of: nodes + 1) > nodes + 1)
    }

    @Test("A new node list with a single node takes part in the joint quorum")
    func listOfOne() {
        let quorum = Quorum(nodes: 4, lists: [NodeSet(first: 3), NodeSet(3)])
        #expect(quorum.isMetInOneList(by: NodeSet(3)))
        #expect(quorum.spare(among: NodeSet(first: 4)) == 0)
        #expect(Quorum(nodes: 3, lists: []).spare(among: NodeSet(first: 3)) == 1)
    }
}
