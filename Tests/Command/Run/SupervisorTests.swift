import RedlockJobs
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockCLI

private let start = ContinuousClock.now
private let grace = Supervisor.Rules.plain.grace

extension Supervisor.Rules {
    fileprivate static let plain = Self(grace: .seconds(10))
    fileprivate static let leader = Self(grace: plain.grace, isLeader: true)
    fileprivate static let recorded = Self(grace: plain.grace, trustsExitCode: false)
    fileprivate static let signalAll = Self(grace: plain.grace, signalsAll: true)
    fileprivate static let releaseAtExit = Self(grace: plain.grace, releasesAtExit: true)
}

extension Supervisor.Event {
    fileprivate static var loss: Self { .lockLost(expiry: start + grace * 10) }
    fileprivate static var expiry: Self { .lockLost(expiry: start) }

    fileprivate static func signal(_ number: Int32) -> Self { .received(.init(number: number)) }
    fileprivate static func terminal(_ number: Int32) -> Self { .received(.init(number: number, isFromTerminal: true)) }

    fileprivate static func exit(_ code: Int32, leaving remains: Supervisor.Remains = .nothing) -> Self {
        .exited(.code(code), leaving: remains)
    }

    fileprivate static func death(_ signal: Int32, hadTerminal: Bool = false) -> Self {
        .exited(.signal(signal), leaving: .work, hadTerminal: hadTerminal)
    }
}

extension Supervisor {
    fileprivate init(_ rules: Rules, after events: [Event]) {
        self.init(rules)
        for event in events {
            // The command has exited so early that its descendants have had their time to settle.
            let time = if case .exited = event { start - Self.settlingTime } else { start }
            _ = handle(event, at: time)
        }
    }

    fileprivate var verdict: Verdict? { if case .done(let verdict) = phase { verdict } else { nil } }
}

@Suite("The rules of the supervisor", .throttled(.computation))
struct SupervisorTests {
    /// A history, and the actions that its last event causes.
    struct Row: Sendable {
        let rules: Supervisor.Rules
        let events: [Supervisor.Event]
        let delay: Duration
        let actions: [Supervisor.Action]

        init(
            _ rules: Supervisor.Rules, _ events: Supervisor.Event..., after delay: Duration = .zero,
            does actions: [Supervisor.Action]
        ) {
            self.rules = rules
            self.events = events
            self.delay = delay
            self.actions = actions
        }

        func check() throws {
            var supervisor = Supervisor(rules, after: events.dropLast())
            let last = try #require(events.last)
            #expect(supervisor.handle(last, at: start + delay) == actions)
        }
    }

    /// The history of a command that has started, and its verdict once nothing is left.
    struct End: Sendable {
        let rules: Supervisor.Rules
        let events: [Supervisor.Event]
        let verdict: Verdict
        let startsAgain: Bool

        init(_ rules: Supervisor.Rules, _ events: Supervisor.Event..., is verdict: Verdict, startsAgain: Bool = false) {
            self.rules = rules
            self.events = events
            self.verdict = verdict
            self.startsAgain = startsAgain
        }
    }

    private static let notice = Supervisor.Action.check(at: start + Supervisor.noticeDelay)
    private static let gracePeriod: [Supervisor.Action] = [.terminateAll, .check(at: start + grace)]
    private static let ctrlC = Supervisor.Action.keep(TerminalKey(number: SIGINT, missedThisGroup: false))
    private static let missedCtrlC = Supervisor.Action.keep(TerminalKey(number: SIGINT, missedThisGroup: true))

    @Test(
        "A signal ends the wait, unless it is meant for a running leader",
        arguments: [
            Row(.plain, .signal(SIGTERM), does: [.endWait]),
            Row(.plain, .signal(SIGUSR1), does: [.endWait]),
            Row(.plain, .terminal(SIGWINCH), does: []),
            Row(.leader, .signal(SIGQUIT), does: [.endWait]),
            Row(.leader, .signal(SIGHUP), does: []),
            Row(.leader, .signal(SIGUSR1), does: []),
            Row(.leader, .signal(SIGUSR2), does: []),
            Row(.leader, .signal(SIGALRM), does: []),
            Row(.leader, .terminal(SIGHUP), does: [.endWait]),
        ])
    func waiting(row: Row) throws { try row.check() }

    @Test(
        "A signal goes to the command or its orphans, and to more only from the terminal or with --signal-all",
        arguments: [
            Row(.plain, .started, .signal(SIGTERM), does: [.forward(SIGTERM, to: .command), notice]),
            Row(.plain, .started, .signal(SIGTERM), .signal(SIGTERM), does: [.forward(SIGTERM, to: .command)]),
            Row(.leader, .started, .signal(SIGHUP), does: [.forward(SIGHUP, to: .command)]),
            Row(.plain, .started, .terminal(SIGINT), does: [.forward(SIGINT, to: .group)]),
            Row(.plain, .started, .terminal(SIGWINCH), does: [.forward(SIGWINCH, to: .group)]),
            Row(.signalAll, .started, .signal(SIGTERM), does: [.forward(SIGTERM, to: .all), notice]),
            Row(.signalAll, .started, .signal(SIGHUP), does: [.forward(SIGHUP, to: .command)]),
            Row(.plain, .exit(0, leaving: .work), .signal(SIGHUP), does: [.forward(SIGHUP, to: .orphans)]),
            Row(.plain, .exit(0), .checked(.nothing), .signal(SIGTERM), does: []),
        ])
    func forwarding(row: Row) throws { try row.check() }

    @Test(
        "A key that the command has not handled ends redlock",
        arguments: [
            Row(.plain, .terminal(SIGINT), does: [ctrlC, .endWait]),
            Row(.plain, .started, .terminal(SIGINT), .death(SIGINT), does: [ctrlC]),
            Row(.plain, .started, .terminal(SIGINT), .exit(130), does: []),
            Row(.plain, .started, .death(SIGINT), does: []),
            Row(.plain, .started, .death(SIGINT, hadTerminal: true), does: [missedCtrlC]),
            Row(.plain, .started, .death(SIGSEGV, hadTerminal: true), does: []),
            Row(.plain, .started, .signal(SIGINT), .death(SIGINT, hadTerminal: true), does: []),
            Row(.plain, .started, .signal(SIGTERM), .death(SIGINT, hadTerminal: true), does: []),
            Row(.plain, .started, .loss, .death(SIGINT, hadTerminal: true), does: []),
            Row(.plain, .exit(0), .terminal(SIGINT), does: [ctrlC, .forward(SIGINT, to: .group)]),
            Row(.plain, .exit(0), .checked(.nothing), .terminal(SIGINT), does: [ctrlC]),
        ])
    func keys(row: Row) throws { try row.check() }

    @Test(
        "Descendants are terminated after a request to stop or the end of a leader, and daemons also after a failure",
        arguments: [
            Row(.plain, .exit(1), .checked(.work), does: []),
            Row(.plain, .exit(0), .checked(.daemons), does: []),
            Row(.plain, .exit(1), .checked(.daemons), does: gracePeriod),
            Row(
                .plain, .exit(1), .checked(.daemons), .checked(.daemons), after: grace,
                does: [.killAll, .report(.gracePeriod)]),
            Row(.recorded, .started, .signal(SIGHUP), .exit(0), .checked(.daemons), does: gracePeriod),
            Row(.plain, .started, .signal(SIGINT), .exit(0), .checked(.daemons), does: gracePeriod),
            Row(.plain, .started, .signal(SIGHUP), .death(SIGHUP), .checked(.work), does: [.terminateOrphans]),
            Row(.plain, .started, .signal(SIGHUP), .exit(0), .checked(.work), does: []),
            Row(.plain, .exit(0), .signal(SIGINT), .checked(.work), does: [.terminateOrphans]),
            Row(.plain, .exit(0), .terminal(SIGQUIT), .checked(.work), does: [.terminateOrphans]),
            Row(.releaseAtExit, .exit(1), .checked(.daemons), does: []),
            Row(.releaseAtExit, .started, .signal(SIGTERM), .exit(1), .checked(.work), does: [.terminateOrphans]),
            Row(.leader, .exit(0), .checked(.daemons), does: gracePeriod),
            Row(.leader, .started, .signal(SIGTERM), .exit(0), .checked(.work), does: [.terminateOrphans]),
        ])
    func descendants(row: Row) throws { try row.check() }

    @Test(
        "A lost lock terminates all work once, and kills it after the grace period",
        arguments: [
            Row(.plain, .started, .loss, does: gracePeriod),
            Row(.plain, .started, .signal(SIGTERM), .loss, does: gracePeriod),
            Row(.plain, .exit(0, leaving: .work), .loss, does: gracePeriod),
            Row(.plain, .exit(0, leaving: .daemons), .loss, does: []),
            Row(.leader, .exit(0), .checked(.work), .loss, does: []),
            Row(.plain, .started, .loss, .checked(.work), after: grace - .milliseconds(1), does: []),
            Row(.plain, .started, .loss, .checked(.work), after: grace, does: [.killAll]),
            Row(
                .plain, .started, .loss, .exit(0), .checked(.work), after: grace * 2,
                does: [.killAll, .report(.gracePeriod)]),
            Row(.plain, .started, .lockLost(expiry: start + grace * 2), does: gracePeriod),
            Row(
                .plain, .started, .lockLost(expiry: start + grace / 2),
                does: [.terminateAll, .check(at: start + grace / 2)]),
            Row(.plain, .started, .expiry, does: [.killAll]),
            Row(.leader, .exit(0), .checked(.work), .expiry, does: [.killAll]),
            Row(
                .leader, .exit(0), .checked(.work), .lockLost(expiry: start + grace / 2), .checked(.work),
                after: grace / 2, does: [.killAll, .report(.gracePeriod)]),
            Row(.leader, .exit(0, leaving: .work), .expiry, does: [.killAll]),
            Row(.plain, .started, .expiry, .checked(.work), does: [.killAll]),
        ])
    func loss(row: Row) throws { try row.check() }

    @Test(
        "A delay is reported once",
        arguments: [
            ([.signal(SIGTERM)], .commandStopping), ([.exit(0)], .descendantsWorking),
            ([.signal(SIGTERM), .exit(0)], .descendantsStopping), ([.loss, .exit(0)], .gracePeriod),
        ] as [([Supervisor.Event], Supervisor.Delay)])
    func notices(events: [Supervisor.Event], delay: Supervisor.Delay) {
        var supervisor = Supervisor(.plain, after: [.started] + events)
        let reports = [2, 3, 4].map {
            supervisor.handle(.checked(.work), at: start + .seconds($0)).contains(.report(delay))
        }
        #expect(reports == [false, true, false])
    }

    @Test(
        "Only a leader waits for a process that survives SIGKILL",
        arguments: [Supervisor.Rules.plain, .releaseAtExit, .leader])
    func unkillable(rules: Supervisor.Rules) {
        var supervisor = Supervisor(rules, after: [.started, .loss, .exit(0)])
        _ = supervisor.handle(.checked(.daemons), at: start + grace)
        #expect(supervisor.verdict == nil)
        _ = supervisor.handle(.checked(.daemons), at: start + grace + Supervisor.killTimeout)
        #expect(supervisor.verdict == (rules.isLeader ? nil : .lost))
    }

    @Test("The lock covers background work, daemons only after a failure, and nothing with --release-at-exit")
    func release() {
        #expect(Supervisor(.plain, after: [.exit(0), .checked(.work)]).verdict == nil)
        #expect(Supervisor(.plain, after: [.exit(0), .checked(.daemons)]).verdict == .succeeded)
        #expect(Supervisor(.plain, after: [.exit(1), .checked(.daemons)]).verdict == nil)
        #expect(Supervisor(.releaseAtExit, after: [.exit(0), .checked(.work)]).verdict == .succeeded)
    }

    @Test(
        "Each history has one verdict",
        arguments: [
            End(.recorded, .exit(0), is: .succeeded),
            End(.recorded, .signal(SIGUSR1), .exit(0), is: .succeeded),
            End(.recorded, .exit(0, leaving: .work), .signal(SIGWINCH), is: .succeeded),
            End(.plain, .signal(SIGTERM), .exit(0), is: .succeeded),
            End(.plain, .exit(0), .signal(SIGTERM), is: .succeeded),
            End(.plain, .exit(0), .loss, is: .succeeded),
            End(.leader, .exit(0), is: .succeeded),

            End(.recorded, .exit(3), is: .failed(exitCode: 3), startsAgain: true),
            End(.recorded, .death(SIGTERM), is: .failed(exitCode: 143), startsAgain: true),
            End(.recorded, .exit(3), .checked(.nothing), .signal(SIGTERM), is: .failed(exitCode: 3)),
            End(.recorded, .signal(SIGTERM), .death(SIGKILL), is: .failed(exitCode: 137)),
            End(.recorded, .signal(SIGTERM), .exit(137), is: .failed(exitCode: 137)),
            End(.leader, .exit(3), .checked(.work), is: .failed(exitCode: 3)),
            End(.leader, .exit(3, leaving: .work), .loss, is: .failed(exitCode: 3)),

            End(.plain, .signal(SIGTERM), .death(SIGTERM), is: .interrupted(.signal(SIGTERM))),
            End(.plain, .death(SIGTERM), .signal(SIGTERM), is: .interrupted(.signal(SIGTERM))),
            End(.plain, .signal(SIGUSR1), .death(SIGUSR1), is: .interrupted(.signal(SIGUSR1))),
            End(.plain, .death(SIGINT, hadTerminal: true), is: .interrupted(.signal(SIGINT))),
            End(.plain, .signal(SIGTERM), .exit(143), is: .interrupted(.code(143))),
            End(.plain, .signal(SIGQUIT), .exit(2), is: .interrupted(.code(2))),

            End(.recorded, .signal(SIGHUP), .exit(0), is: .unconfirmed(signal: SIGHUP)),
            End(.recorded, .exit(0), .signal(SIGTERM), is: .unconfirmed(signal: SIGTERM)),

            End(.plain, .signal(SIGTERM), .exit(0), .checked(.work), is: .cutShort(.signal(SIGTERM))),
            End(.plain, .exit(0, leaving: .work), .signal(SIGUSR1), is: .cutShort(.signal(SIGUSR1))),
            End(.leader, .signal(SIGHUP), .exit(0), .checked(.daemons), is: .cutShort(.code(143))),

            End(.recorded, .loss, .exit(0), is: .lost, startsAgain: true),
            End(.recorded, .expiry, .death(SIGKILL), is: .lost, startsAgain: true),
            End(.leader, .signal(SIGHUP), .loss, .death(SIGTERM), is: .lost, startsAgain: true),
            End(.leader, .loss, .exit(0), .checked(.nothing), .signal(SIGHUP), is: .lost, startsAgain: true),
            End(.leader, .loss, .signal(SIGTERM), .exit(0), is: .lost),
        ])
    func verdict(end: End) {
        let supervisor = Supervisor(end.rules, after: [.started] + end.events + [.checked(.nothing)])
        #expect(supervisor.verdict == end.verdict)
        #expect(supervisor.startsAgain == end.startsAgain)
    }

    @Test("A process that outlives SIGKILL is a survivor", arguments: [Supervisor.Remains.work, .nothing])
    func survivors(remains: Supervisor.Remains) {
        var supervisor = Supervisor(.recorded, after: [.started, .loss, .exit(0, leaving: .work)])
        // This program was paused, so the first SIGKILL is late.
        _ = supervisor.handle(.checked(.work), at: start + grace * 2)
        #expect(supervisor.verdict == nil)
        _ = supervisor.handle(.checked(remains), at: start + grace * 2 + Supervisor.killTimeout)
        #expect(supervisor.verdict == .lost && supervisor.hasSurvivors == (remains == .work))
    }

    @Test("A signal that a standby has ignored does not count for the verdict")
    func ignoredSignal() {
        let supervisor = Supervisor(.leader, after: [.signal(SIGHUP), .started, .death(SIGHUP), .checked(.nothing)])
        #expect(supervisor.verdict == .failed(exitCode: 129))
    }

    @Test(
        "The exit status and the job record follow from the verdict",
        arguments: [
            (.succeeded, .code(0), .succeeded),
            (.failed(exitCode: 3), .code(3), .failed(reason: "exit code 3", exitCode: 3)),
            (.interrupted(.code(3)), .code(3), .interrupted),
            (.unconfirmed(signal: SIGTERM), .signal(SIGTERM), .interrupted),
            (.cutShort(.signal(SIGINT)), .signal(SIGINT), .interrupted),
            (.lost, .code(76), .failed(reason: "expired", exitCode: 76)),
        ] as [(Verdict, Exit, RunAttempt.Outcome)])
    func consequences(verdict: Verdict, exit: Exit, outcome: RunAttempt.Outcome) {
        #expect(verdict.exit == exit)
        #expect(verdict.outcome(lossReason: "expired") == outcome)
    }

    @Test(
        "A helper that ends by itself just after the command gets no signal, and costs no success",
        arguments: [(.leader, []), (.plain, [.signal(SIGTERM)]), (.signalAll, [.signal(SIGTERM)])]
            as [(Supervisor.Rules, [Supervisor.Event])])
    func settling(rules: Supervisor.Rules, events: [Supervisor.Event]) {
        var supervisor = Supervisor(rules, after: [.started] + events + [.exit(0, leaving: .work)])
        #expect(supervisor.handle(.checked(.work), at: start - .milliseconds(1)).isEmpty != rules.signalsAll)
        _ = supervisor.handle(.checked(.nothing), at: start)
        #expect(supervisor.verdict == (rules.signalsAll ? .cutShort(.signal(SIGTERM)) : .succeeded))
    }

    @Test("The workers of a leader that is stopping do not outlast a lost lock")
    func lossDuringStop() throws {
        try Row(.leader, .started, .signal(SIGTERM), .exit(0, leaving: .work), .loss, does: Self.gracePeriod)
            .check()
    }
}
