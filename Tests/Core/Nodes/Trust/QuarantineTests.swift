import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// When a node that may have lost locks grants again, and how its data-loss marker lets clients agree on that.
@Suite(.throttled(.computation))
struct QuarantineTests {
    static let length = Nanoseconds.seconds(36)

    /// Plays a script to a client that has not been identified yet.
    static func play(nodes: Int = 1, _ change: (inout Settings) -> Void = { _ in }, script: (Script) throws -> Void)
        rethrows
    {
        try RedlockCoreTests.play(nodes: nodes, connected: false, checks: .scripted, change, script: script)
    }

    /// Returns how many seconds a new process has to wait, if it starts at this second. Updates the server's data-loss
    /// marker.
    private func wait(at server: inout Script.Server, second: Int64 = 0, length: QuarantineLength = .standard) -> Int64
    {
        var left = Nanoseconds.zero
        Self.play({ $0.quarantineLength = length }) { script in
            script.pause(for: .seconds(second))
            script[server: 0] = server
            script.run()
            left = script.quarantineLeft
            server = script[server: 0]
        }
        return left.secondsRoundedUp
    }

    // MARK: How long it lasts

    @Test(
        "The quarantine has one length for every cause, and later clients see the same end",
        arguments: [
            (Script.Server(name: "new"), 36),
            (Script.Server(name: "restarted", marker: "a 1 empty 0"), 36),
            (Script.Server(name: "restarted-long-ago", marker: "a 1 empty 0", uptime: .seconds(86_400)), 36),
            (Script.Server(name: "a", isPromoted: true, marker: "a 1 empty 0"), 36),
            (Script.Server(name: "a", marker: DataLossMarker.deposed.description), 36),
            (Script.Server(name: "a", marker: "restored"), 36),
            (Script.Server(name: "a", marker: "a 1 empty 0", evictions: 2), 36),
            (Script.Server(name: "a", marker: "a 700000002 empty 0", evictions: 2), 0),
            (Script.Server(name: "a", marker: "a 1 empty 0", evictions: 0), 0),
        ] as [(Script.Server, Int64)])
    func lengths(server: Script.Server, seconds: Int64) {
        var server = server
        for second: Int64 in [0, 2, 35, 36] { #expect(wait(at: &server, second: second) == max(seconds - second, 0)) }
    }

    @Test("A fixed quarantine applies to new servers too, and does not lengthen that of another client")
    func fixed() {
        var server = Script.Server(name: "new")
        #expect(wait(at: &server, length: .init(.seconds(1_800))) == 1_800)
        #expect(wait(at: &server, second: 1) == 35)
    }

    @Test("A marker from the future, as after a clock that was set back, costs one quarantine")
    func futureMarker() {
        var server = Script.Server(name: "a", marker: "a 1 first-use 9000000000000")
        #expect([0, 36].map { wait(at: &server, second: $0) } == [36, 0])
    }

    @Test("The quarantine does not depend on the TTL", arguments: [10, 48, 3_600] as [Int64], [12, 36] as [Int64])
    func anyTTL(ttl: Int64, length: Int64) {
        Self.play({ $0.quarantineLength = .init(.seconds(length)) }) { script in
            script[server: 0] = Script.Server(name: "restarted", marker: "a 1 empty 0")
            script.run()
            let lock = script.acquire(ttl: .seconds(ttl), isJob: true)
            script.run(for: .seconds(length) - .milliseconds(1))
            #expect(!script.wasGranted(lock))
            script.run(for: .milliseconds(1))
            #expect(script.wasGranted(lock))
        }
    }

    @Test(
        "The doctor sees what a new client waits for",
        arguments: [
            (nil, .dataLoss(.firstUse)), ("a 1 lost-data 1000", .dataLoss(.lostData)), ("a 1 lost-data 0", nil),
        ]
            as [(String?, Quarantine.Reason?)])
    func firstSight(marker: String?, reason: Quarantine.Reason?) {
        let serverInfo = ServerInfo(name: "a", incarnation: "a", clock: .seconds(36), marker: marker)
        let found = FirstContact(with: serverInfo, at: Instant(nanoseconds: 0), policy: Policy(nodes: 1)).quarantine
        #expect(found?.reason == reason)
    }

    // MARK: Who waits

    @Test(
        "After its first grant, a client's request fails at the end of its wait, but its job waits for the quarantine",
        arguments: [false, true])
    func patience(isJob: Bool) {
        Self.play { script in
            #expect(script.isGranted())
            script.replace(0)
            let lock = script.acquire(wait: .seconds(1), isJob: isJob)
            script.run(for: .seconds(1))
            let refusal = script.refusal(of: lock)
            #expect(refusal?.reason == (isJob ? nil : .unavailable))
            #expect(isJob || refusal?.votes[0].quarantine?.until == script.now + .seconds(35))
            script.run(for: .seconds(35))
            #expect(script.wasGranted(lock) == isJob)
        }
    }

    @Test("One request at a time of a starting client waits for a quarantine that began after its start")
    func firstProgram() {
        Self.play { script in
            script[server: 0] = Script.Server(name: "new")
            let (first, other, behind) = (script.acquire("a"), script.acquire("b"), script.acquire("a"))
            script.run(for: .seconds(1))
            #expect(
                [first, other, behind].map { script.refusal(of: $0)?.reason } == [nil, .unavailable, .unavailable])
            script.cancel(first)
            let next = script.acquire("c")
            script.run(for: .seconds(35))
            #expect(script.wasGranted(next))
        }
    }

    @Test(
        "A client that starts during a quarantine keeps the limit of its request, unless that has only just begun",
        arguments: [(400, nil), (600, .unavailable)] as [(Int, Refusal.Reason?)])
    func startInQuarantine(age milliseconds: Int, reason: Refusal.Reason?) {
        Self.play { script in
            script[server: 0] = Script.Server(name: "b", marker: "b 2 lost-data \(1_700_000_001_000 - milliseconds)")
            let lock = script.acquire(wait: .seconds(2))
            script.run(for: .seconds(2))
            #expect(script.refusal(of: lock)?.reason == reason)
        }
    }

    @Test("A request waits for the last 8 s of a quarantine", arguments: [(27, false), (28, true)] as [(Int64, Bool)])
    func lastSeconds(age: Int64, isGranted: Bool) {
        Self.play { script in
            #expect(script.isGranted())
            script.replace(0)
            script.run(for: .seconds(age))
            let lock = script.acquire()
            script.run(for: .seconds(10))
            #expect(script.wasGranted(lock) == isGranted)
        }
    }

    @Test("A request with a long wait asks once a second during a quarantine")
    func pollRate() {
        Self.play { script in
            #expect(script.isGranted())
            script.replace(0)
            let lock = script.acquire(wait: .seconds(60))
            script.run(for: Self.length)
            #expect(script.wasGranted(lock) && script.operations(0).count { $0 == .ask(.key) } == 36)
        }
    }

    // MARK: New servers

    @Test("Initializing ends the quarantine of a new server, but not one after a loss", arguments: [false, true])
    func initialized(wasKnown: Bool) throws {
        try Self.play { script in
            if wasKnown { script.run() }
            script[server: 0].marker = nil
            let lock = script.acquire(isJob: true)
            script.run(for: .milliseconds(5_500))
            if wasKnown { script.release(lock) }
            var marker = try #require(script[server: 0].marker.flatMap(DataLossMarker.init))
            marker.cause = .declaredEmpty
            script[server: 0].marker = marker.description
            script.run(for: .seconds(2))
            #expect(script.wasGranted(lock) && script.isGranted() != wasKnown)
        }
    }

    @Test("An idle client notices that a new server was declared empty, and then stops probing")
    func idleClient() throws {
        try Self.play { script in
            script[server: 0].marker = nil
            script.run(for: .seconds(2))
            var marker = try #require(script[server: 0].marker.flatMap(DataLossMarker.init))
            marker.cause = .declaredEmpty
            script[server: 0].marker = marker.description
            script.run(for: .seconds(1))
            let sent = script.sent(0).count
            script.run(for: .seconds(20))
            #expect(script.quarantineLeft == .zero && script.sent(0).count == sent)
        }
    }

    @Test("A client that knew the server corrects the marker of a process that took it for new")
    func knownServer() {
        Self.play { script in
            script.run(for: .seconds(1))
            script.replace(0, by: Script.Server(name: "b", marker: "b 2 first-use 1700000002000"))
            #expect(script[server: 0].marker == "b 2 lost-data 1700000002000")
        }
    }

    // MARK: Evictions

    @Test("A server that keeps evicting grants nothing, keeps its holder, and is reported once")
    func evicting() {
        Self.play { script in
            script[server: 0].evictions = 0
            let lock = script.acquire(autoRenew: true)
            for count: Int64 in 2...60 {
                script.run(for: .seconds(1))
                script.expireKeys(on: 0)
                script[server: 0].evictions = count
            }
            script.run(for: .seconds(1))
            #expect(script.wasGranted(lock) && script.losses == [])
            #expect(script.hasKey(0) && !script.isGranted())
            #expect(script.engine.quarantine(of: 0, at: script.now)?.reason == .eviction && script.inQuarantine == [0])
            script.run(for: Self.length)
            #expect(script.isGranted())
        }
    }

    // MARK: Attempts

    @Test("Health shows no quorum during a long quarantine")
    func health() {
        Self.play { script in
            script[server: 0].marker = "restored"
            script.run()
            #expect(!script.engine.health(at: script.now).hasQuorum)
        }
    }

    @Test(
        "No attempt lasts until a holder may repair a node that has lost the grant, unless the quarantine is off",
        arguments: [(2_967, true, true), (2_968, true, false), (2_968, false, true)] as [(Int64, Bool, Bool)])
    func slowAttempt(milliseconds: Int64, quarantines: Bool, isGranted: Bool) {
        Self.play({ $0.quarantines = quarantines }) { script in
            script.run()
            let lock = script.acquire()
            script.pause(for: .milliseconds(milliseconds))
            script.serve(0)
            #expect(script.wasGranted(lock) == isGranted)
        }
    }

    @Test("An adoption has the time limit of any attempt")
    func slowAdoption() {
        RedlockCoreTests.play(nodes: 1) { script in
            let lock = script.adopt(OwnerID(number: 1))
            script.pause(for: .seconds(5))
            script.reply(0, .granted)
            #expect(!script.wasGranted(lock))
        }
    }

    @Test("A grant is taken back if its node loses its data before the attempt is won")
    func lostGrant() {
        Self.play(nodes: 3) { script in
            script.run()
            let lock = script.acquire()
            script.serve(0)
            script.disconnect(0)
            script[server: 0] = Script.Server(name: "next")
            script.advance(by: .milliseconds(10))
            script.connected(0)
            script.serve(1)
            script.serve(2)
            #expect(script.session(of: lock).keys.key(on: 0) == nil)
        }
    }

    @Test("A refusal still counts after its node has lost its data")
    func keptRefusal() {
        Self.play(nodes: 3) { script in
            script.run()
            let lock = script.acquire(attempts: 1)
            script.refuse(0)
            script.disconnect(0)
            script[server: 0] = Script.Server(name: "next")
            script.advance(by: .milliseconds(10))
            script.connected(0)
            script.refuse(1)
            #expect(script.refusal(of: lock)?.votes == [.heldByAnother, .heldByAnother, .pending])
        }
    }

    @Test("The node grants at the end of the quarantine, and not before")
    func end() {
        Self.play { script in
            script[server: 0].marker = nil
            script.run(for: Self.length - Nanoseconds(1))
            #expect(!script.isGranted() && !script.operations(0).contains(.verb(.acquire(milliseconds: 10_000))))
            script.run(for: Nanoseconds(1))
            #expect(script.isGranted())
            #expect(script.inQuarantine == [0])
        }
    }

    // MARK: What a client sees happen

    @Test("Reconnecting to a server with the same data starts no quarantine")
    func reconnect() {
        Self.play { script in
            script.run(for: Self.length)
            script.disconnect(0)
            script.run(for: .seconds(1))
            #expect(script.isGranted())
        }
    }

    @Test("A server that hides its data-loss marker is quarantined at first, and not after a reconnect")
    func hiddenMarker() {
        Self.play { script in
            var serverInfo = ServerInfo(name: "a", incarnation: "a")
            serverInfo.clockProblem = "TIME: NOPERM"
            for length in [Self.length, .zero] {
                while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
                script.connected(0, .server(serverInfo))
                #expect(script.quarantineLeft == length)
                script.advance(by: Self.length)
                script.disconnect(0)
            }
            #expect(script.unverified.count == 1 && script.unverified[0].hasSuffix("unnoticed (TIME: NOPERM)"))
        }
    }

    @Test("An old data-loss marker does not prevent a quarantine if the client has used another server since")
    func otherServer() {
        Self.play { script in
            script.run(for: .seconds(30))
            script.replace(0, by: Script.Server(name: "b", marker: "b 1 empty 0"))
            #expect(script.quarantineLeft == Self.length)
        }
    }

    @Test("On etcd, a marker from before the last probe does not prevent a quarantine")
    func otherEtcd() {
        RedlockCoreTests.play(nodes: 1, stores: [.etcd]) { script in
            script.run(for: .seconds(30))
            #expect(script.isGranted())
            script.replace(0, by: Script.Server(name: "b", marker: "b 1 empty 1700000010000"))
            #expect(script.quarantineLeft == Self.length)
        }
    }

    @Test(
        "A change on an open connection is noticed before the vote that follows it",
        arguments: [{ $0.marker = nil }, { $0.isPromoted = true }] as [@Sendable (inout Script.Server) -> Void])
    func openConnection(change: @Sendable (inout Script.Server) -> Void) {
        Self.play { script in
            script.run(for: .seconds(1))
            change(&script[server: 0])
            #expect(!script.isGranted())
            #expect(script.quarantineLeft == Self.length)
        }
    }

    @Test("If two clients race to write the data-loss marker, the loser adopts the winner's marker")
    func race() {
        Self.play { script in
            script[server: 0].isPromoted = true
            script.connected(0)
            let theirs = "node-0/promoted 7 restored 1700000001000"
            script[server: 0].marker = theirs
            script.serve(0)
            #expect(script[server: 0].marker == theirs && script.quarantineLeft == .seconds(36))
        }
    }

    @Test("A client keeps its own quarantine if the node refuses the marker, and says so")
    func recordDenied() {
        Self.play { script in
            script[server: 0].isPromoted = true
            script.connected(0)
            script.reply(0, .clock(.zero))
            script.reply(0, .failed(.denied, "NOPERM"))
            script.serve(0)
            #expect(
                script.quarantineLeft == Self.length
                    && script.unverified == ["cannot store the key redlock:node (NOPERM)"])
        }
    }

    @Test("A server is probed before a command, at most once a second, and every second while a lease is held")
    func probeRate() {
        Self.play { script in
            script[server: 0] = Script.Server(name: "a", marker: "a 1 empty 0")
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

    @Test(
        "A replica or unusable node is reported once, is sent no commands, and is dialled again",
        arguments: [false, true])
    func unfit(isReplica: Bool) {
        let reason = isReplica ? Handshake.replica : "it has no table"
        Self.play { script in
            let lock = script.acquire()
            for _ in 1...4 {
                while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
                script.connected(0, isReplica ? .server(ServerInfo("a", isReplica: true)) : .unfit(reason))
            }
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.failed(.unreachable(reason))])
            #expect(script.takeAnswers() == [.refused(lock, refusal)] && script.sent(0).isEmpty)
            #expect(script.reports.count { if case .disconnected(0, reason, _) = $0 { true } else { false } } == 1)
            #expect(script.engine.nodes.denying(at: script.now).isEmpty == isReplica, "a replica may be promoted")
        }
    }

    @Test("A server that does not identify itself is refused, unless the quarantine is off", arguments: [false, true])
    func unidentified(quarantines: Bool) {
        Self.play({ $0.quarantines = quarantines }) { script in
            script.connected(0, .server(ServerInfo(clock: .zero, marker: "unknown 1 empty 0")))
            #expect(script.isUp(0) != quarantines && script.engine.nodes.denying(at: script.now).isEmpty != quarantines)
        }
    }

    @Test("A server that stops identifying itself is disconnected before its next vote counts")
    func identityWithdrawn() {
        Self.play { script in
            script.run(for: .seconds(1))
            script[server: 0].name = nil
            #expect(!script.isGranted() && !script.isUp(0))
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

    @Test("An eviction policy is reported once")
    func warnings() {
        Self.play { script in
            script[server: 0].evictionPolicy = "volatile-lru"
            script.acquire()
            script.run(for: .seconds(5))
            #expect(script.reports.count { if case .evicts(0, "volatile-lru") = $0 { true } else { false } } == 1)
        }
    }

    @Test("With the quarantine off, a node is sent nothing but locks and clock samples, and grants at once")
    func off() {
        Self.play({ $0.quarantines = false }) { script in
            script[server: 0].marker = nil
            script.run(for: .seconds(5))
            #expect(script.isGranted() && script.operations(0).count { $0 != .ask(.clock) } == 2)
        }
    }

    @Test(
        "An incomplete or malformed data-loss marker is rejected",
        arguments: ["", "a 1 empty", "a x empty 0", "a 1 empty 0 0 0", "a 1 other 0", "a 1 empty soon"])
    func badMarker(text: String) { #expect(DataLossMarker(text) == nil) }
}

extension Script {
    /// The node of each quarantine that was reported.
    var inQuarantine: [Int] { reports.compactMap { if case .quarantined(let node, _) = $0 { node } else { nil } } }

    /// The reason of each report that a fact about a node is unknown.
    var unverified: [String] { reports.compactMap { if case .unverified(_, let why) = $0 { why } else { nil } } }

    /// How long node 0 stays in quarantine.
    var quarantineLeft: Nanoseconds { engine.quarantine(of: 0, at: now).map { $0.until - now } ?? .zero }

    func wasGranted(_ lock: SessionID) -> Bool {
        told.contains { if case .granted(lock, _) = $0 { true } else { false } }
    }

    /// Whether a lock on another resource is granted now. The lock is released again.
    func isGranted() -> Bool {
        let lock = acquire("another")
        run()
        if wasGranted(lock) { release(lock) } else { cancel(lock) }
        run()
        return wasGranted(lock)
    }

    /// Ends the node's connection, and lets the next one reach a server without keys; by default one that has just
    /// started.
    func replace(_ node: Int, by server: Server? = nil) {
        disconnect(node)
        expireKeys(on: node)
        while connection(node) == nil { advance(to: nextDeadline) }
        self[server: node] = server ?? Server(name: "\(node).\(dials(node))")
        run()
    }
}
