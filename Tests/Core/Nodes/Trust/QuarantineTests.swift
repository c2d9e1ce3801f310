import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// When a node that may have lost locks grants again, and how its data-loss marker lets clients agree on that.
@Suite(.throttled(.computation))
struct QuarantineTests {
    /// The quarantine of a request.
    static let length = Nanoseconds.seconds(3)

    /// Plays a script to a client that has not been identified yet.
    static func play(nodes: Int = 1, _ change: (inout Settings) -> Void = { _ in }, script: (Script) throws -> Void)
        rethrows
    {
        try RedlockCoreTests.play(nodes: nodes, connected: false, checks: .scripted, change, script: script)
    }

    /// Returns how many seconds a new process has to wait, if it starts at this second. Updates the server's data-loss
    /// marker.
    private func wait(
        at server: inout Script.Server, second: Int64 = 0, for workload: Workload = .request,
        times: QuarantineTimes = .standard
    ) -> Int64 {
        var left = Nanoseconds.zero
        Self.play({ $0.quarantineTimes = times }) { script in
            script.pause(for: .seconds(second))
            script[server: 0] = server
            script.run()
            left = script.quarantineLeft(for: workload)
            server = script[server: 0]
        }
        return left.secondsRoundedUp
    }

    // MARK: How long it lasts

    @Test(
        "The quarantine's length depends on workload and server state, and later clients see the same end",
        arguments: [
            (Script.Server(name: "new"), 3, 3),
            (Script.Server(name: "restarted", marker: "a 1 empty 0"), 3, 36),
            (Script.Server(name: "a", isPromoted: true, marker: "a 1 empty 0"), 3, 36),
            (Script.Server(name: "a", marker: DataLossMarker.deposed.description), 3, 36),
            (Script.Server(name: "a", marker: "restored"), 36, 36),
            (Script.Server(name: "a", marker: "a 1 empty 0"), 0, 0),
        ] as [(Script.Server, Int64, Int64)])
    func lengths(server: Script.Server, request: Int64, job: Int64) {
        var server = server
        for second: Int64 in [0, 2, 35, 36] {
            #expect(wait(at: &server, second: second) == max(request - second, 0))
            #expect(wait(at: &server, second: second, for: .job) == max(job - second, 0))
        }
    }

    @Test(
        "A server counts as new only if its marker is from before an old restart, and it has been alone since",
        arguments: [
            ("a 1 empty 0", 67, true, 3), ("a 1 empty 0", 66, true, 36), ("a 1 empty 0", 67, false, 36),
            ("b 1 lost-data 9000000000000", 67, true, 36), (DataLossMarker.deposed.description, 67, true, 36),
            ("restored", 67, true, 36),
        ] as [(String, Int64, Bool, Int64)])
    func oldRestart(marker: String, uptime: Int64, hasAlwaysBeenAlone: Bool, seconds: Int64) {
        let server = Script.Server(
            name: "b", marker: marker, uptime: .seconds(uptime), hasAlwaysBeenAlone: hasAlwaysBeenAlone)
        var (first, second) = (server, server)
        #expect(wait(at: &first, for: .job) == seconds)
        #expect(wait(at: &second, for: .job, times: QuarantineTimes(all: .seconds(50))) == 50)
    }

    @Test("A fixed quarantine applies to new servers too, and does not lengthen that of another client")
    func fixed() {
        var server = Script.Server(name: "new")
        #expect(wait(at: &server, times: QuarantineTimes(all: .seconds(1_800))) == 1_800)
        #expect(wait(at: &server, second: 1, for: .job) == 2)
    }

    @Test("A marker from the future, as after a clock that was set back, costs one quarantine")
    func futureMarker() {
        var server = Script.Server(name: "a", marker: "a 1 first-use 9000000000000")
        #expect([0, 3].map { wait(at: &server, second: $0) } == [3, 0])
    }

    @Test(
        "A job waits 36 s if its client knew the old server, even if another client marked the node as new",
        arguments: [false, true])
    func knownServer(isMarked: Bool) {
        Self.play { script in
            script.run(for: .seconds(1))
            script.replace(0, by: Script.Server(name: "b", marker: isMarked ? "b 2 first-use 1700000002000" : nil))
            let job = script.acquire(workload: .job)
            script.run(for: .seconds(35))
            #expect(script.isGranted() && !script.wasGranted(job))
            script.run(for: .seconds(1))
            #expect(script.wasGranted(job))
        }
    }

    @Test(
        "Only the automatic quarantine of a renewed job follows its TTL, from 36 s to 66 s",
        arguments: [
            (.job, 10, true, nil, 36), (.job, 48, true, nil, 54), (.job, 3_600, true, nil, 66),
            (.job, 3_600, false, nil, 36), (.request, 48, true, nil, 3), (.job, 48, true, 5, 5),
        ] as [(Workload, Int64, Bool, Int64?, Int64)])
    func raisedTTL(workload: Workload, ttl: Int64, autoRenew: Bool, fixed: Int64?, wait: Int64) {
        let times = fixed.map { QuarantineTimes(all: .seconds($0)) } ?? .standard
        Self.play({ $0.quarantineTimes = times }) { script in
            script[server: 0] = Script.Server(name: "restarted", marker: "a 1 empty 0")
            script.run()
            let lock = script.acquire(ttl: .seconds(ttl), autoRenew: autoRenew, workload: workload)
            script.run(for: .seconds(wait) - .milliseconds(1))
            #expect(!script.wasGranted(lock))
            script.run(for: .milliseconds(1))
            #expect(script.wasGranted(lock))
        }
    }

    @Test("A job with the default TTL has the configured times, however short they are")
    func defaultTTL() {
        let times = QuarantineTimes(short: .seconds(1), long: .seconds(2))
        #expect(times.raised(for: Workload.job.outlasting(Settings.defaultTTL)) == times)
    }

    @Test(
        "The doctor sees what a new client's job waits for: the quarantine, then the recovery",
        arguments: [(2, .dataLoss(.firstUse)), (3, .recovering), (36, nil)] as [(Int64, Quarantine.Reason?)])
    func firstSight(age: Int64, reason: Quarantine.Reason?) {
        let serverInfo = ServerInfo(name: "a", incarnation: "a", clock: .seconds(age), marker: "a 1 first-use 0")
        let found = Quarantine.atFirstSight(of: serverInfo, at: Instant(nanoseconds: 0), policy: Policy(nodes: 1))
        #expect(found?.reason == reason)
    }

    @Test("Health shows no quorum during a long quarantine")
    func health() {
        Self.play { script in
            script[server: 0].marker = "restored"
            script.run()
            #expect(!script.engine.health(at: script.now).hasQuorum)
        }
    }

    @Test(
        "No attempt outlasts the quarantine, unless that is off",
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
        arguments: ["", "a 1 empty", "a x empty 0", "a 1 empty 0 0", "a 1 other 0", "a 1 empty soon"])
    func badMarker(text: String) { #expect(DataLossMarker(text) == nil) }
}

extension Script {
    /// The node of each quarantine that was reported.
    var inQuarantine: [Int] { reports.compactMap { if case .quarantined(let node, _) = $0 { node } else { nil } } }

    /// The reason of each report that a fact about a node is unknown.
    var unverified: [String] { reports.compactMap { if case .unverified(_, let why) = $0 { why } else { nil } } }

    /// How long node 0 stays in quarantine.
    var quarantineLeft: Nanoseconds { quarantineLeft(for: .request) }

    func quarantineLeft(for workload: Workload) -> Nanoseconds {
        engine.quarantine(of: 0, for: workload, at: now).map { $0.until - now } ?? .zero
    }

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
