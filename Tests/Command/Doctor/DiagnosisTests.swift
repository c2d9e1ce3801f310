import RedlockCore
import RedlockIO
import RedlockRedis
import RedlockTestSupport
import Testing

@testable import RedlockAdmin
@testable import RedlockCLI

@Suite("Findings about a set of nodes", .throttled(.servers))
struct DiagnosisTests {
    /// Diagnoses nodes that are different servers on different hosts, except for the given changes.
    private static func diagnose(
        _ count: Int, down: Int = 0, lists: [NodeSet] = [], _ expected: Expectations = Expectations(),
        _ change: (Int, inout Answers) -> Void = { _, _ in },
        host: (Int) -> String = { "host\($0)" }
    ) -> Diagnosis {
        let reports = (0..<count).map { index in
            var answers = healthy { $0.server["run_id"] = "run\(index)" }
            change(index, &answers)
            return NodeReport(
                node: "node\(index)", host: host(index),
                outcome: index < down ? .failure(.connection(.refused)) : .success(answers.report()))
        }
        return Diagnosis(reports, expected, lists: lists)
    }

    @Test(
        "The verdict depends on how many nodes can still vote",
        arguments: [
            (1, 0, "fine", "1 node, quorum 1"),
            (1, 1, "noQuorum", "1 node, quorum 1: none can vote, so nobody can acquire a lock"),
            (3, 0, "fine", "3 nodes, quorum 2: tolerates 1 failure"),
            (3, 1, "warnings", "3 nodes, quorum 2: tolerates 1 failure; 1 cannot vote now, so it tolerates no more"),
            (5, 0, "fine", "5 nodes, quorum 3: tolerates 2 failures"),
            (5, 1, "warnings", "5 nodes, quorum 3: tolerates 2 failures; 1 cannot vote now, so it tolerates 1 more"),
            (5, 2, "warnings", "5 nodes, quorum 3: tolerates 2 failures; 2 cannot vote now, so it tolerates no more"),
            (5, 3, "noQuorum", "5 nodes, quorum 3: only 2 can vote, so nobody can acquire a lock"),
            (4, 0, "fine", "4 nodes, quorum 3: tolerates 1 failure"),
        ])
    func verdict(_ count: Int, _ down: Int, _ verdict: String, _ summary: String) {
        let diagnosis = Self.diagnose(count, down: down)
        #expect(diagnosis.verdict.rawValue == verdict)
        #expect(diagnosis.summary == summary)
        let codes = diagnosis.findings.filter { $0.nodes.isEmpty }.map(\.code)
        let votes = count - down
        #expect(codes.contains(.noQuorum) == (votes < diagnosis.quorum))
        #expect(codes.contains(.noSpare) == (votes == diagnosis.quorum))
        #expect(codes.contains(.evenNumber) == count.isMultiple(of: 2))
    }

    @Test("While the node list changes, both the old and the new list need a quorum")
    func twoLists() {
        let new = [2, 3, 4, 5, 6].reduce(into: NodeSet()) { $0.insert($1) }
        let lists = [NodeSet(first: 3), new]
        #expect(Self.diagnose(7, lists: lists).summary == "3 nodes, quorum 2 | 5 nodes, quorum 3: tolerates 1 failure")
        let poor = Self.diagnose(7, down: 1, lists: lists)
        #expect(poor.verdict == .warnings && poor.toleratesMore == 0)
        #expect(poor.findings.contains { $0.code == .noSpare && $0.seen.contains("old list") })
        let none = Self.diagnose(7, down: 2, lists: lists)
        #expect(none.verdict == .noQuorum)
        #expect(none.findings.contains { $0.seen == "only 1 of 3 nodes of the old list can vote; a quorum is 2" })
    }

    @Test("Two names of one server count as one vote")
    func sameServer() {
        let diagnosis = Self.diagnose(3) { $1.server["run_id"] = $0 < 2 ? "same" : "other" }
        #expect(diagnosis.voters == ["node0", "node2"])
        #expect(diagnosis.findings.first { $0.code == .sameServer }?.nodes == ["node0", "node1"])
        #expect(Self.diagnose(3) { $1.server["run_id"] = "same" }.verdict == .noQuorum)
    }

    @Test("The votes of a replica and of a node that denies INFO do not count")
    func noVotes() {
        let diagnosis = Self.diagnose(5) { index, answers in
            if index == 0 { answers.replication["role"] = "slave" }
            if index == 1 {
                answers.refusals["+info"] = "NOPERM"
            }
        }
        #expect(diagnosis.voting == 3 && diagnosis.toleratesMore == 0)
        #expect(!diagnosis.votes("node0") && !diagnosis.votes("node1") && diagnosis.votes("node2"))
    }

    @Test(
        "The doctor advises to wait if only quarantines keep the nodes from a quorum",
        arguments: [(0, "Wait until the quarantine ends."), (2, "Fix the problems above.")])
    func quarantined(replicas: Int, advice: String) {
        let diagnosis = Self.diagnose(3) { index, answers in
            answers.marker = "ID 1 lost-data 1699999990000"
            if index < replicas { answers.replication["role"] = "slave" }
        }
        #expect(diagnosis.verdict == .noQuorum)
        #expect(diagnosis.findings.first { $0.code == .noQuorum }?.change == advice)
    }

    @Test("A host whose failure takes the quorum away gets a note")
    func sameHost() {
        #expect(Self.diagnose(5, host: { $0 < 2 ? "one" : "host\($0)" }).findings == [])
        let diagnosis = Self.diagnose(5, host: { $0 < 3 ? "one" : "host\($0)" })
        #expect(diagnosis.findings.map(\.code) == [.sameHost])
        #expect(diagnosis.verdict == .fine)
    }

    @Test("If most nodes agree on the time, the local clock is off")
    func ownClock() {
        let ours = Self.diagnose(3) { $1.clockOffset = $0 < 2 ? 3_000_000 : 0 }
        #expect(ours.findings.map(\.code) == [.ownClockOff])
        #expect(ours.findings[0].seen.contains("3 s behind the clocks of 2 nodes"))
        let theirs = Self.diagnose(3) { $1.clockOffset = [3_000_000, -3_000_000, 0][$0] }
        #expect(theirs.findings.map(\.code) == [.clockOff, .clockOff])
        // With a single node there is no majority to compare with.
        #expect(Self.diagnose(1) { $1.clockOffset = 3_000_000 }.findings.map(\.code) == [.clockOff, .noSpare])
    }

    @Test(
        "The doctor warns of a quarantine below 8 s, and names the one that covers the TTL",
        arguments: [
            (30, 36, nil), (2, 8, nil), (30, 8, "--quarantine 36s"), (30, 7, "8 s or more"),
            (60, 36, "--quarantine 66s"), (60, 66, nil),
        ]
            as [(Int64, Int64, String?)])
    func quarantineLength(ttl: Int64, length: Int64, advice: String?) {
        var settings = Settings.standard
        settings.quarantineLength = .init(.seconds(length))
        var expected = Expectations()
        expected.policy = Policy(settings, stores: [.redis])
        expected.ttl = .seconds(ttl)
        let finding = Self.diagnose(3, expected).findings.first { [.shortQuarantine, .uncoveredTTL].contains($0.code) }
        #expect(advice.map { finding?.change.contains($0) == true } ?? (finding == nil))
    }
}
