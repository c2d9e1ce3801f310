import Testing

@testable import RedlockCore

/// Servers whose data says where it comes from.
struct ProvenanceTests {
    private static func database(
        run: String = "a", up uptime: Nanoseconds = .seconds(5_000), name: String = "data", position: Int64 = 100,
        atStart: Int64 = 0, gap: Nanoseconds = .zero, takenOver: Nanoseconds? = nil, cluster: String? = nil
    ) -> Greeting {
        var facts = NodeFacts(runID: run, uptime: uptime, durability: .everyWrite)
        facts.provenance = Provenance(
            name: name, position: position, positionAtStart: atStart, gap: gap, sinceTakeover: takenOver)
        facts.cluster = cluster
        return .server(facts)
    }

    @Test(
        "A client that trusts durable nodes bars a server whose data lacks what the client saw",
        arguments: [
            (database(), false), (database(position: 101), false), (database(position: 99), true),
            (database(name: "copy"), true), (database(run: "b", up: .seconds(1), atStart: 100), false),
            // Another client has written since the restart.
            (database(run: "b", up: .seconds(1), position: 200, atStart: 99), true),
        ])
    func continues(next: Greeting, isBarred: Bool) {
        QuarantineTests.play {
            $0.trustsDurableNodes = true
        } script: { script in
            script.connected(0, Self.database())
            QuarantineTests.reconnect(script, next)
            let expected = Quarantine(.replaced, since: script.now, until: script.now + QuarantineTests.length)
            #expect(QuarantineTests.refusal(script) == (isBarred ? expected : nil))
        }
    }

    @Test("A new client bars a server for the rest of the longest ttl after a takeover", arguments: [false, true])
    func takeover(trusts: Bool) throws {
        try QuarantineTests.play {
            $0.trustsDurableNodes = trusts
        } script: { script in
            script.connected(0, Self.database(takenOver: .seconds(21)))
            let quarantine = try #require(QuarantineTests.refusal(script))
            #expect(quarantine.reason == .replaced)
            #expect((.seconds(40) ... .seconds(41)).contains(quarantine.until - script.now))
        }
        QuarantineTests.play { script in
            script.connected(0, Self.database(takenOver: .seconds(62)))
            #expect(QuarantineTests.refusal(script) == nil)
        }
    }

    @Test(
        "Trust covers a restart only if the data was written within the longest ttl before it",
        arguments: [(QuarantineTests.length, false), (QuarantineTests.length + Nanoseconds(1), true)])
    func oldData(gap: Nanoseconds, isBarred: Bool) {
        QuarantineTests.play {
            $0.trustsDurableNodes = true
        } script: { script in
            script.connected(0, Self.database(up: .seconds(1), gap: gap))
            #expect(QuarantineTests.refusal(script)?.reason == (isBarred ? .started : nil))
        }
    }

    @Test("Members of one cluster have one vote")
    func cluster() {
        QuarantineTests.play(nodes: 3) { script in
            for node in 0..<3 {
                script.connected(node, Self.database(run: "\(node)", cluster: node < 2 ? "galera" : nil))
            }
            #expect(script.engine.health(at: script.now).voting == NodeSet(0).union(NodeSet(2)))
        }
    }
}
