import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct RiskTests {
    private func risk(_ news: Script.RiskNews?) -> Risk? {
        if case .atRisk(let report) = news { report.risk } else { nil }
    }

    /// For a lease of 10 s.
    private let repairTime = Nanoseconds.seconds(2)

    @Test("A bare quorum is a risk if repair does not add a spare node in time")
    func bareQuorum() {
        play(nodes: 5) { script in
            let start = script.now
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            script.reply(3, .error("LOADING"))
            script.advance(by: .milliseconds(10))
            script.reply(4, .refused())
            while script.now < start + .milliseconds(2_009) {
                script.advance(to: min(script.nextDeadline, start + .milliseconds(2_009)))
                for node in 3...4 where !script.unanswered(node).isEmpty { script.reply(node, .error("LOADING")) }
            }
            let tries = script.operations(3).count { if case .verb(.repair) = $0 { true } else { false } }
            #expect(tries >= 2)
            #expect(script.risks == [], "counted from the last vote")
            script.advance(by: .milliseconds(1))
            let votes: [Vote] = [.granted, .granted, .granted, .error("LOADING"), .heldByAnother]
            let report = RiskReport(risk: .noSpareNode, validUntil: start + .milliseconds(9_898), votes: votes)
            #expect(script.risks == [.atRisk(report)])
            // A repaired node is a spare node, and that is reported at once.
            while script.unanswered(3).isEmpty { script.advance(to: script.nextDeadline) }
            script.reply(3, .granted)
            #expect(script.risks.count == 2)
            #expect(script.risks.last == .recovered(validUntil: start + .milliseconds(9_898)))
            script.reply(4, .granted)
            #expect(script.risks.count == 2)
            #expect(script.reports.contains { if case .recovered(lock, _) = $0 { true } else { false } })
        }
    }

    @Test("Contention that ends before the first repair is not a risk")
    func shortContention() {
        play(nodes: 5) { script in
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            script.reply(3..<5, .refused())
            // The contender releases these nodes, and the first repair gives them the key.
            script.advance(by: .milliseconds(500))
            script.reply(3..<5, .granted)
            script.advance(by: .seconds(8))
            #expect(script.risks == [])
            _ = lock
        }
    }

    @Test("Contention that ends before the second repair is not a risk")
    func longerContention() {
        play(nodes: 5) { script in
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            script.reply(3..<5, .refused())
            while script.unanswered(3).isEmpty { script.advance(to: script.nextDeadline) }
            script.reply(3..<5, .refused())
            while script.unanswered(3).isEmpty { script.advance(to: script.nextDeadline) }
            script.reply(3..<5, .granted)
            script.advance(by: .seconds(8))
            #expect(script.risks == [])
            _ = lock
        }
    }

    /// Why a node is neither a confirmed node nor repaired.
    enum Absence: CaseIterable {
        case down, hanging, quarantined, overloaded
    }

    @Test(
        "A node that cannot be repaired is reported as a risk before the lease is in danger",
        arguments: Absence.allCases)
    func unrepairedNode(absence: Absence) {
        play(nodes: 3, connected: false) { parameters in
            if absence == .quarantined { parameters.quarantines = true }
            if absence == .overloaded {
                parameters.nodeTimeout = .seconds(1)
                parameters.silenceTimeout = .seconds(60)
            }
        } script: { script in
            for node in 0..<2 { script.connected(node) }
            switch absence {
            case .down: script.disconnect(2, "refused")
            case .hanging: script.connected(2)
            case .quarantined:
                let facts = NodeFacts(name: "new", incarnation: "new")
                script.connected(2, .server(facts))
            case .overloaded:
                script.connected(2)
                script.fill(2, with: .verb(.acquire(milliseconds: 1_000)), times: Limits.commandsPerNode)
            }
            let start = script.now
            let lock = script.acquire(autoRenew: true)
            for node in 0..<2 { script.serve(node) }
            while script.risks.isEmpty, script.now < start + .seconds(9) {
                script.advance(to: script.nextDeadline)
                for node in 0..<2 { script.serve(node) }
                if absence == .down, script.connection(2) != nil { script.disconnect(2, "refused") }
            }
            #expect(risk(script.risks.first) == .noSpareNode)
            // If the node is silent, the node timeout passes first.
            #expect(script.now >= start + repairTime)
            #expect(script.now <= start + repairTime + .seconds(1))
            _ = lock
        }
    }

    @Test("There is no risk if each extension is followed by a successful repair")
    func repeatedRepair() {
        play(nodes: 3) { script in
            let start = script.now
            let lock = script.hold(autoRenew: true)
            // At each extension the node has lost the key, and the repair restores it.
            while script.now < start + .seconds(30) {
                script.advance(to: script.nextDeadline)
                for node in 0..<3 {
                    guard let command = script.unanswered(node).first else { continue }
                    if case .verb(.extend) = command.operation, node == 2 {
                        script.reply(node, .missing)
                    } else {
                        script.reply(node, .granted)
                    }
                }
            }
            #expect(script.risks == [])
            _ = lock
        }
    }

    /// Times in milliseconds.
    @Test(
        "The time allowed for a repair is a share of the TTL",
        arguments: [
            (ttl: 10_000, nodeTimeout: 100, time: 2_000), (1_000, 100, 200), (500, 100, 150), (300, 100, 120),
            (10_000, 2_000, 3_000), (10_000, 60_000, 4_000),
        ] as [(ttl: Int64, nodeTimeout: Int64, time: Int64)])
    func repairTime(ttl: Int64, nodeTimeout: Int64, time: Int64) {
        let repairTime = Rules.repairTime(
            ttl: .milliseconds(ttl), nodeTimeout: .milliseconds(nodeTimeout))
        #expect(repairTime == .milliseconds(time))
    }

    @Test("Missing votes are not a risk before the repair time is over")
    func missingVotes() {
        play(nodes: 5, { $0.silenceTimeout = .seconds(60) }) { script in
            _ = script.acquire()
            script.reply(0..<3, .granted)
            script.advance(by: .milliseconds(100))
            script.advance(by: repairTime - Nanoseconds(1))
            #expect(script.risks == [], "unknown for the node timeout")
            script.advance(by: Nanoseconds(1))
            #expect(risk(script.risks.last) == .noSpareNode)
            script.reply(3, .granted)
            #expect(script.risks.count == 2, "a grant after its time-out guards it all the same")
        }
    }

    @Test("With one or two nodes, having no spare node is not reported as a risk", arguments: 1...2)
    func noSpareNodes(nodes: Int) {
        play(nodes: nodes) { script in
            let lock = script.hold()
            script.extend(lock)
            script.reply(0..<nodes, .granted)
            #expect(script.risks == [])
        }
    }

    @Test("A failed extension is a risk until an extension succeeds")
    func failedExtension() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            for _ in 1...3 {
                script.extend(lock)
                script.reply(0..<2, .error("MISCONF"))
                script.reply(2, .granted)
            }
            let votes: [Vote] = [.error("MISCONF"), .error("MISCONF"), .pending]
            #expect(script.risks == [.atRisk(RiskReport(risk: .notExtended, validUntil: end, votes: votes))])
            script.advance(by: .seconds(1))
            script.extend(lock)
            script.reply(0..<2, .granted)
            #expect(script.risks.count == 1, "two of three: the third has not said yet")
            script.reply(2, .granted)
            #expect(script.risks.last == .recovered(validUntil: script.now + .milliseconds(9_898)))
        }
    }

    @Test("An extension that takes too long is a risk before it fails")
    func slowExtension() {
        play(nodes: 3) {
            $0.nodeTimeout = .seconds(60)
        } script: { script in
            _ = script.hold(ttl: .seconds(10), autoRenew: true)
            let end = script.now + .milliseconds(9_898)
            script.advance(to: end - .seconds(5) - Nanoseconds(1))
            #expect(script.risks == [])
            script.advance(by: Nanoseconds(1))
            #expect(risk(script.risks.last) == .notExtended)
            script.reply(0..<3, .granted)
            #expect(script.risks.count == 2)
        }
    }

    @Test("A lease that does not extend itself is not at risk when it expires")
    func noSelfExtension() {
        play(nodes: 3) { script in
            _ = script.hold(ttl: .seconds(10))
            script.advance(by: .seconds(9))
            #expect(script.risks == [])
        }
    }

    @Test("A lease that is at risk is reported again only if the risk gets worse")
    func greaterRisk() {
        play(nodes: 3) { script in
            let lock = script.acquire()
            script.reply(0..<2, .granted)
            script.reply(2, .error("LOADING"))
            while script.risks.isEmpty {
                script.advance(to: script.nextDeadline)
                if !script.unanswered(2).isEmpty { script.reply(2, .error("LOADING")) }
            }
            script.extend(lock)
            script.reply(0..<3, .error("LOADING"))
            script.extend(lock)
            script.reply(0..<2, .granted)
            script.reply(2, .error("LOADING"))
            script.extend(lock)
            script.reply(0..<3, .error("LOADING"))
            #expect(script.risks.map { risk($0) } == [.noSpareNode, .notExtended])
            script.extend(lock)
            script.reply(0..<3, .granted)
            #expect(script.risks.count == 3)
            #expect(risk(script.risks.last) == nil)
        }
    }

    @Test("A node that fails is no longer a confirmed node after the next extension")
    func lostGuard() {
        play(nodes: 3) { script in
            let lock = script.hold()
            script.disconnect(2)
            #expect(script.risks == [], "its key is there still, as far as anybody knows")
            script.extend(lock)
            script.reply(0..<2, .granted)
            #expect(script.risks == [], "repair has not had its time")
            script.advance(by: repairTime)
            #expect(risk(script.risks.last) == .noSpareNode)
        }
    }

    @Test("No risk is reported after a loss or a release")
    func afterLoss() {
        play(nodes: 3) { script in
            let lost = script.hold()
            for node in 0..<2 { script.disconnect(node) }
            script.extend(lost)
            script.reply(2, .granted)
            script.advance(by: .seconds(20))
            #expect(script.risks.count == 1)
            script.release(lost)
            script.advance(by: .seconds(2))
            #expect(script.risks.count == 1)
        }
    }
}
