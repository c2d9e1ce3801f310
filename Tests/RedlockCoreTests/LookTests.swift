import NodeModel
import Testing

@testable import RedlockCore

/// Servers that the client asks again, on an open connection, which server they are.
struct LookTests {
    private typealias Base = QuarantineTests

    /// The answers to looks, by name.
    @TaskLocal private static var answers: [String: Greeting] = [:]

    private static func play(
        nodes: Int = 1, _ answers: [String: Greeting], _ change: (inout Parameters) -> Void = { _ in },
        script: (Script) throws -> Void
    ) rethrows {
        try $answers.withValue(answers) {
            try Base.play(
                nodes: nodes,
                {
                    $0.looksAgain = true
                    change(&$0)
                }, script: script)
        }
    }

    private static func durable(_ runID: String, up uptime: Nanoseconds = .seconds(5_000)) -> Greeting {
        Base.facts(runID, up: uptime, .everyWrite)
    }

    private static func answer(_ name: String, _ script: Script) {
        script.reply(0, answers[name].map { .identity($0) } ?? .failed(.other, name))
    }

    private static func looks(_ script: Script) -> Int { script.operations(0).count { $0 == .ask(.identity) } }

    /// Acquires and releases, and answers the look if one is sent first.
    private static func use(_ script: Script, look name: String) {
        let before = looks(script)
        let lock = script.acquire(ttl: .seconds(10))
        if looks(script) > before { answer(name, script) }
        script.reply(0, .granted)
        script.release(lock)
        script.serve(0)
        _ = script.news()
    }

    /// Lets this much time pass; meanwhile the client looks once a second.
    private static func watch(_ script: Script, for time: Nanoseconds, look name: String) {
        let end = script.now + time
        while script.now < end {
            script.advance(by: min(.seconds(1), end - script.now))
            use(script, look: name)
        }
    }

    /// The process dies and starts again after this time. Until then its host refuses connections.
    private static func restart(
        _ script: Script, after time: Nanoseconds, refusing: Bool = true, as greeting: Greeting
    ) {
        let end = script.now + time
        script.disconnect(0, kind: .unreachable)
        while script.now < end {
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            guard script.now < end else { break }
            script.disconnect(0, kind: refusing ? .refused : .unreachable)
        }
        while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
        script.connected(0, greeting)
    }

    // MARK: When the client looks

    @Test("A look is sent before a command, at most once a second")
    func rate() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            Self.use(script, look: "a")
            #expect(Self.looks(script) == 0, "the greeting was a look")
            script.advance(by: .seconds(1))
            for _ in 1...5 { Self.use(script, look: "a") }
            #expect(Self.looks(script) == 1)
            script.advance(by: .seconds(30))
            #expect(Self.looks(script) == 1, "without locks there is no traffic")
            for _ in 1...5 { Self.use(script, look: "a") }
            #expect(Self.looks(script) == 2, "looks are not made up for")
        }
    }

    @Test("A server is looked at once a second while a lease is held")
    func heldLease() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            let lock = script.acquire(ttl: .seconds(30))
            script.reply(0, .granted)
            for second in 1...5 {
                script.advance(by: .seconds(1))
                #expect(Self.looks(script) == second)
                Self.answer("a", script)
            }
            script.release(lock)
            script.serve(0)
        }
    }

    @Test("A server that denies a look is not asked again, and this is reported once")
    func deniedLook() {
        Self.play(["no": .unknown("INFO: NOPERM")]) { script in
            script.connected(0, .unknown("INFO: NOPERM"))
            script.advance(by: Base.length)
            Self.use(script, look: "none")
            #expect(Self.looks(script) == 0)
            Base.reconnect(script, Base.facts("a", up: .seconds(5_000)))
            script.advance(by: Base.length)
            for _ in 1...3 { Self.watch(script, for: .seconds(1), look: "no") }
            #expect(Self.looks(script) == 1, "the right was taken away")
            let told = script.reports.count { if case .unverified = $0 { true } else { false } }
            #expect(told == 1)
        }
    }

    @Test("A look that is denied after a greeting that was not is reported")
    func deniedLater() {
        Self.play(["no": .unknown("INFO: NOPERM")]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: .seconds(1), look: "no")
            #expect(script.unverified == ["INFO: NOPERM"])
        }
    }

    @Test("Without quarantine there are no looks")
    func quarantineOff() {
        Self.play(["a": Self.durable("a")], { $0.quarantine = .zero }) { script in
            script.connected(0, Self.durable("a"))
            script.advance(by: .seconds(5))
            Self.use(script, look: "a")
            #expect(Self.looks(script) == 0)
        }
    }

    // MARK: Durability

    @Test(
        "A node that was seen to persist every write for the longest ttl votes at once after its restart",
        arguments: [Nanoseconds.milliseconds(500), .seconds(20)])
    func durableRestart(away: Nanoseconds) {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: Base.length, look: "a")
            Self.restart(script, after: away, as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script) == nil)
        }
    }

    @Test("After a restart, the node is barred until locks from before the first look have expired")
    func beforeFirstLook() {
        Self.play(["a": Self.durable("a")]) { script in
            // The server may have become durable while the greeting was under way.
            script.advance(by: .milliseconds(500))
            script.connected(0, Self.durable("a"))
            let since = script.now
            Self.watch(script, for: .seconds(20), look: "a")
            Self.restart(script, after: .milliseconds(500), as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script)?.until == since + Base.length)
            script.advance(by: since + Base.length - script.now)
            #expect(Base.refusal(script) == nil)
        }
    }

    @Test("After a gap in the looks, a restarted node is barred for the full time")
    func gapInLooks() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: Base.length, look: "a")
            script.advance(by: .milliseconds(3_001))
            Self.restart(script, after: .milliseconds(500), as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script)?.until == script.now + Base.length)
        }
    }

    @Test("After a gap in the looks, durability counts from the next look")
    func lookAfterGap() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            script.advance(by: Base.length)
            Self.use(script, look: "a")
            let since = script.now
            Self.restart(script, after: .milliseconds(500), as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script)?.until == since + Base.length)
        }
    }

    @Test("A look that is read late confirms durability only up to when it was sent")
    func lateLook() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: Base.length, look: "a")
            script.advance(by: .seconds(1))
            script.acquire()
            script.pause(for: .seconds(2))
            Self.answer("a", script)
            script.reply(0, .refused())
            script.pause(for: .milliseconds(1_001))
            Self.restart(script, after: .zero, as: Self.durable("b", up: .zero))
            #expect(script.engine.quarantine(of: 0, at: script.now)?.until == script.now + Base.length)
        }
    }

    @Test("A node that was unreachable during its restart is barred from voting")
    func outOfReach() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: Base.length, look: "a")
            // Dials time out, so another run may have served other clients in the meantime.
            Self.restart(script, after: .seconds(5), refusing: false, as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script) != nil)
        }
    }

    @Test(
        "a change takes effect with the look that shows it",
        arguments: [Base.facts("a", up: .seconds(5_000), .no), .unknown("INFO: NOPERM")])
    func changed(change: Greeting) {
        Self.play(["a": Self.durable("a"), "changed": change]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: Base.length, look: "a")
            Self.watch(script, for: .seconds(1), look: "changed")
            #expect(Base.refusal(script) == nil, "nothing is lost so far")
            Self.restart(script, after: .milliseconds(500), as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script)?.until == script.now + Base.length)
        }
    }

    @Test("Durability that is switched on at run time counts from then on")
    func switchedOn() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Base.facts("a", up: .seconds(5_000), .no))
            script.advance(by: .seconds(30))
            Self.use(script, look: "a")
            let since = script.now
            Self.watch(script, for: .seconds(10), look: "a")
            Self.restart(script, after: .milliseconds(500), as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script)?.until == since + Base.length)
        }
    }

    @Test("A look that fails because the server is loading changes nothing")
    func loading() {
        Self.play(["a": Self.durable("a")]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: Base.length, look: "a")
            Self.watch(script, for: .seconds(1), look: "LOADING")
            Self.watch(script, for: .seconds(1), look: "a")
            Self.restart(script, after: .milliseconds(500), as: Self.durable("b", up: .zero))
            #expect(Base.refusal(script) == nil)
        }
    }

    @Test("A malformed reply to a look bars the node")
    func malformedAnswer() throws {
        try Self.play(["nonsense": .malformed("INFO lacks role")]) { script in
            script.connected(0, Self.durable("a"))
            Self.watch(script, for: .seconds(1), look: "nonsense")
            let quarantine = try #require(Base.refusal(script))
            #expect(quarantine.reason == .malformed("INFO lacks role"))
            #expect(quarantine.until == script.now + Base.length)
        }
    }

    // MARK: Roles

    @Test("A node that becomes a replica is disconnected, and barred after its promotion")
    func demotion() throws {
        let replica = Base.facts("a", up: .seconds(5_000), .everyWrite, isReplica: true)
        try Self.play(["replica": replica]) { script in
            script.connected(0, Self.durable("a"))
            script.advance(by: .seconds(1))
            let lock = script.acquire()
            Self.answer("replica", script)
            guard case .refused(lock, let refusal)? = script.news().first else { return script.complain("not refused") }
            #expect(refusal.votes == [.failed(.connectionLost("it is a replica; writes go to its primary"))])
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            script.connected(0, Self.durable("a"))
            let quarantine = try #require(Base.refusal(script))
            #expect(quarantine.reason == .replaced)
            #expect(quarantine.until == script.now + Base.length)
        }
    }

    @Test(
        "a READONLY error identifies a replica, whatever the greeting said",
        arguments: [Base.facts("a", up: .seconds(5_000), .everyWrite), .unknown("INFO: NOPERM")])
    func readOnly(greeting: Greeting) {
        Self.play([:]) { script in
            script.connected(0, greeting)
            script.advance(by: Base.length)
            let lock = script.acquire()
            if Self.looks(script) > 0 { Self.answer("none", script) }
            script.reply(0, .error("READONLY You can't write against a read only replica."))
            guard case .refused(lock, let refusal)? = script.news().first, case .failed(.errorReply) = refusal.votes[0]
            else { return script.complain("no vote that failed") }
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            script.connected(0, Self.durable("a"))
            #expect(Base.refusal(script)?.reason == .replaced)
        }
    }

    @Test("A promotion between two looks is detected by the replication IDs")
    func unseenPromotion() throws {
        func named(_ present: String, _ earlier: String?) -> Greeting {
            Base.facts(
                "a", up: .seconds(5_000), .everyWrite,
                lineage: NodeFacts.Lineage(present: present, beforePromotion: earlier))
        }
        try Self.play(["backlog": named("y", nil), "promoted": named("z", "x")]) { script in
            script.connected(0, named("x", nil))
            Self.watch(script, for: .seconds(1), look: "backlog")
            #expect(Base.refusal(script) == nil, "a primary that drops its backlog takes a new name, too")
            script.advance(by: .seconds(1))
            script.acquire()
            Self.answer("promoted", script)
            script.reply(0, .granted)
            #expect(script.news().count == 1, "the vote does not count")
            let quarantine = try #require(Base.refusal(script))
            #expect(quarantine.reason == .replaced)
            #expect(quarantine.until == script.now + Base.length)
        }
    }

    @Test("A second promotion between two looks is detected too")
    func secondPromotion() {
        func promoted(_ present: String, from earlier: String) -> Greeting {
            Base.facts("a", up: .seconds(5_000), lineage: NodeFacts.Lineage(present: present, beforePromotion: earlier))
        }
        Self.play(["again": promoted("z", from: "y")]) { script in
            script.connected(0, promoted("y", from: "x"))
            script.advance(by: Base.length)
            script.acquire()
            Self.answer("again", script)
            #expect(script.barred == [0, 0])
        }
    }

    @Test("The uptime of a promoted server does not count")
    func earlierPromotion() {
        Self.play([:]) { script in
            let promoted = NodeFacts.Lineage(present: "z", beforePromotion: "x")
            script.connected(0, Base.facts("a", up: .seconds(5_000), .everyWrite, lineage: promoted))
            #expect(Base.refusal(script)?.until == script.now + Base.length)
            script.advance(by: Base.length)
            Base.reconnect(script, Base.facts("a", up: .seconds(5_070), .everyWrite, lineage: promoted))
            #expect(Base.refusal(script) == nil, "it is known by now")
        }
    }

    @Test("A connection that leads to another server is closed")
    func otherServer() {
        Self.play(["b": Self.durable("b")]) { script in
            script.connected(0, Self.durable("a"))
            script.advance(by: .seconds(1))
            script.acquire()
            Self.answer("b", script)
            #expect(script.connection(0) == nil)
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            script.connected(0, Self.durable("a"))
            #expect(Base.refusal(script)?.reason == .replaced)
        }
    }
}
