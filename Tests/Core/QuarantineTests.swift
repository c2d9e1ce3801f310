import RedlockNodeModel
import Testing

@testable import RedlockCore

/// When a node that may have lost locks grants again, and how its record lets clients agree on that.
struct QuarantineTests {
    /// The maximum TTL of 15 s, 5 s for a confirmation, and the drift of both.
    static let length = Nanoseconds.milliseconds(20_202)

    /// Plays a script to a client that has not been identified yet.
    static func play(nodes: Int = 1, _ change: (inout Parameters) -> Void = { _ in }, script: (Script) throws -> Void)
        rethrows
    {
        try RedlockCoreTests.play(nodes: nodes, connected: false) {
            ($0.quarantines, $0.maximumTTL) = (true, .seconds(15))
            change(&$0)
        } script: {
            try script($0)
        }
    }

    /// How long a new process has to wait, this long after `server` was last seen by another. Updates the server's record.
    private func wait(
        at server: inout Script.Server, after time: Nanoseconds = .zero, maximumTTL: Nanoseconds = .seconds(15)
    )
        -> Nanoseconds
    {
        var left = Nanoseconds.zero
        Self.play({ $0.maximumTTL = maximumTTL }) { script in
            script.pause(for: time)
            script[server: 0] = server
            script.run()
            (left, server) = (script.quarantineLeft, script[server: 0])
        }
        return left
    }

    private static let start = Instant(nanoseconds: 1_000_000_000)

    // MARK: From when it counts

    @Test("A server that has run for longer than a quarantine grants at once, and gets a record")
    func oldServer() throws {
        var server = Script.Server(name: "a")
        #expect(wait(at: &server) == .zero)
        let record = try #require(server.record.flatMap { NodeRecord($0) })
        #expect(
            record.incarnation == "a" && record.grantsFrom < .seconds(1_700_000_000)
                && record.maximumTTL == .seconds(15))
    }

    @Test("It counts from the start of a server, on the safe side of whole seconds and of the drift")
    func startedServer() {
        var server = Script.Server(name: "a", startedAt: Self.start - .seconds(11))
        #expect(wait(at: &server) == Self.length - .milliseconds(9_898))
    }

    @Test(
        "It counts from the first client that notices, and later processes share it",
        arguments: [
            Script.Server(name: "promoted", startedAt: nil),
            Script.Server(name: "promoted", startedAt: nil, record: "a 1 0 15000"),
            Script.Server(name: nil), Script.Server(name: "a", record: "restored"),
        ])
    func firstClient(server: Script.Server) {
        var server = server
        let waits = [0, 8, 21].map { wait(at: &server, after: .seconds($0)) }
        #expect(waits == [Self.length, Self.length - .seconds(8), .zero])
    }

    @Test("A new server that was declared empty grants at once")
    func declaredEmpty() {
        var server = Script.Server(name: "a", startedAt: Self.start, record: "a 1 0 0")
        #expect(wait(at: &server) == .zero)
        #expect(server.record == "a 1 0 15000")
    }

    @Test("A record that ends too late, as after a clock that was set back, costs one quarantine")
    func distantEnd() {
        var server = Script.Server(name: "a", record: "a 1 9000000000000 15000")
        #expect([0, 21].map { wait(at: &server, after: .seconds($0)) } == [Self.length, .zero])
    }

    @Test("The node grants at the end of the quarantine, and not before; both are reported")
    func end() {
        Self.play { script in
            script[server: 0].startedAt = script.now
            script.run(for: Self.length - Nanoseconds(1))
            #expect(!script.isGranted() && !script.operations(0).contains(.verb(.acquire(milliseconds: 10_000))))
            script.run(for: Nanoseconds(1))
            #expect(script.isGranted())
            #expect(
                script.inQuarantine == [0]
                    && script.reports.count { if case .quarantineOver = $0 { true } else { false } } == 1)
        }
    }

    // MARK: What a client sees happen

    @Test("A reconnect to the same data begins none", arguments: ["a", nil])
    func reconnect(name: String?) {
        Self.play { script in
            script[server: 0].name = name
            script.run(for: Self.length)
            script.disconnect(0)
            script.run(for: .seconds(1))
            #expect(script.isGranted())
        }
    }

    @Test("A server that shows neither its name nor its record has one after each reconnect")
    func blind() {
        Self.play { script in
            var facts = NodeFacts()
            facts.hidden = "INFO: NOPERM"
            for _ in 1...2 {
                while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
                script.connected(0, .server(facts))
                #expect(script.quarantineLeft == Self.length)
                script.advance(by: Self.length)
                script.disconnect(0)
            }
            #expect(script.unverified == ["INFO: NOPERM"])
        }
    }

    @Test(
        "An uptime or a record is not believed if the client has used another server since",
        arguments: [Script.Server(name: "b"), Script.Server(name: "b", record: "b 1 0 15000")])
    func otherServer(server: Script.Server) {
        Self.play { script in
            script.run(for: .seconds(30))
            script.replace(0, by: server)
            #expect(script.quarantineLeft == Self.length)
            let end = script.now + Self.length
            var shared = script[server: 0]
            #expect(wait(at: &shared, after: script.now - Self.start) >= end - script.now, "new processes learn of it")
        }
    }

    @Test(
        "A change on an open connection is noticed before the vote that follows it",
        arguments: [{ $0.record = nil }, { $0.startedAt = nil }] as [@Sendable (inout Script.Server) -> Void])
    func openConnection(change: @Sendable (inout Script.Server) -> Void) {
        Self.play { script in
            script.run(for: .seconds(1))
            change(&script[server: 0])
            #expect(!script.isGranted())
            #expect(script.quarantineLeft == Self.length)
        }
    }

    @Test("Of two clients that write a record at once, the loser takes that of the winner")
    func race() {
        Self.play { script in
            script[server: 0].startedAt = nil
            script.connected(0)
            let theirs = "node-0/promoted 7 1700000022000 15000"
            script[server: 0] = Script.Server(name: "node-0", startedAt: nil, record: theirs)
            script.serve(0)
            #expect(script[server: 0].record == theirs)
        }
    }

    @Test("A client keeps its own quarantine if the node refuses the record, and says so")
    func recordDenied() {
        Self.play { script in
            script[server: 0].startedAt = nil
            script.connected(0)
            script.reply(0, .failed(.denied, "NOPERM"))
            script.serve(0)
            #expect(script.quarantineLeft == Self.length && script.unverified == ["its record: NOPERM"])
        }
    }

    @Test("A server is probed before a command, at most once a second, and every second while a lease is held")
    func probeRate() {
        Self.play { script in
            script[server: 0] = Script.Server(name: "a", record: "a 1 0 15000")
            func probes() -> Int { script.operations(0).count { $0 == .ask(.identity) } }
            script.run(for: .seconds(30))
            #expect(probes() == 0)
            for _ in 1...5 { #expect(script.isGranted()) }
            #expect(probes() == 1)
            script.acquire()
            script.run(for: .seconds(5))
            #expect(probes() == 6)
        }
    }

    @Test("A node that gives no locks is reported once, not asked, and dialled again", arguments: [false, true])
    func unfit(isReplica: Bool) {
        let reason = isReplica ? Handshake.replica : "it has no table"
        Self.play { script in
            let lock = script.acquire()
            for _ in 1...4 {
                while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
                script.connected(0, isReplica ? .server(NodeFacts("a", isReplica: true)) : .unfit(reason))
            }
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.failed(.unreachable(reason))])
            #expect(script.news() == [.refused(lock, refusal)] && script.sent(0).isEmpty)
            #expect(script.reports.count { if case .disconnected(0, reason, _) = $0 { true } else { false } } == 1)
        }
    }

    @Test("A node that becomes a replica is disconnected")
    func demotion() {
        Self.play { script in
            script.run(for: .seconds(1))
            script[server: 0].isReplica = true
            script.acquire()
            script.serve(0)
            #expect(script.connection(0) == nil)
        }
    }

    // MARK: Settings

    @Test("The largest maximum TTL of all clients sets the length, also after a failover")
    func largestMaximumTTL() {
        var server = Script.Server(name: "a")
        for ttl: Int64 in [2, 15, 2] { _ = wait(at: &server, maximumTTL: .seconds(ttl)) }
        (server.name, server.startedAt) = ("b", nil)
        #expect(wait(at: &server, maximumTTL: .seconds(2)) == Self.length)
    }

    @Test("A larger maximum TTL and an eviction policy are reported once each")
    func warnings() {
        Self.play { script in
            script[server: 0] = Script.Server(name: "a", record: "a 1 0 60000", evictionPolicy: "volatile-lru")
            script.acquire()
            script.run(for: .seconds(5))
            #expect(
                script.reports.count { if case .largerMaximumTTL(0, .seconds(60)) = $0 { true } else { false } } == 1)
            #expect(script.reports.count { if case .evicts(0, "volatile-lru") = $0 { true } else { false } } == 1)
        }
    }

    @Test("With the quarantine off, a node is sent nothing but locks, and grants at once")
    func off() {
        Self.play({ $0.quarantines = false }) { script in
            script[server: 0].startedAt = script.now
            script.run(for: .seconds(5))
            #expect(script.isGranted() && script.sent(0).count == 2)
        }
    }

    @Test(
        "A record is read only if it is whole",
        arguments: ["", "a 1 0", "a x 0 0", "a 1 0 0 0", "a 1 0 99999999999999"])
    func badRecord(text: String) { #expect(NodeRecord(text) == nil) }
}

extension Script {
    /// The node of each quarantine that was reported.
    var inQuarantine: [Int] { reports.compactMap { if case .quarantined(let node, _) = $0 { node } else { nil } } }

    /// The reason of each report that a fact about a node is unknown.
    var unverified: [String] { reports.compactMap { if case .unverified(_, let why) = $0 { why } else { nil } } }

    /// How long node 0 stays in quarantine.
    var quarantineLeft: Nanoseconds { engine.quarantine(of: 0, at: now).map { $0.until - now } ?? .zero }

    /// Whether a lock of another name is granted now. It is released again.
    func isGranted() -> Bool {
        let lock = acquire("another")
        run()
        guard told.contains(where: { if case .granted(lock, _) = $0 { true } else { false } }) else { return false }
        release(lock)
        run()
        return true
    }

    /// Ends the node's connection, and lets the next one reach a server without keys; by default one that has just started.
    func replace(_ node: Int, by server: Server? = nil) {
        disconnect(node)
        expireKeys(on: node)
        while connection(node) == nil { advance(to: nextDeadline) }
        self[server: node] = server ?? Server(name: "\(node).\(dials(node))", startedAt: now)
        run()
    }
}
