import RedlockSimulation
import Testing

@testable import RedlockCore

/// The states of one lock, one transition at a time. The engine's tests cover what the nodes see.
@Suite struct LockMachineTests {
    private let start = Instant(nanoseconds: 0)

    /// A state without its data, for comparison.
    private enum Phase: Hashable {
        case queued
        case acquiring
        case waiting(until: Instant)
        case held
        case lost(Loss.Reason)
        case releasing
        case ended

        init(_ state: LockMachine.State) {
            switch state {
            case .queued: self = .queued
            case .acquiring: self = .acquiring
            case .waiting(_, let until): self = .waiting(until: until)
            case .held: self = .held
            case .lost(_, let reason): self = .lost(reason)
            case .releasing: self = .releasing
            case .ended: self = .ended
            }
        }
    }

    /// A machine with its own time, randomness and policy.
    private final class Stage {
        var machine: LockMachine
        private var context = Context(
            now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 3)), generator: SplitMix64(seed: 1))
        var now: Instant {
            get { context.now }
            set { context.now = newValue }
        }

        init(wait: Nanoseconds = .zero, autoRenew: Bool = false) {
            let request = AcquireRequest(
                key: [1], ttl: .seconds(10), deadline: context.now + wait, autoRenew: autoRenew)
            machine = LockMachine(request: request)
            beginAttempt(1)
            machine.recordAsked(NodeSet(first: 3))
        }

        static func held(autoRenew: Bool = false) -> Stage {
            let stage = Stage(autoRenew: autoRenew)
            _ = stage.count(.granted, of: 0)
            _ = stage.count(.granted, of: 1)
            return stage
        }

        var phase: Phase { Phase(machine.state) }
        var deadline: Instant { machine.deadline(context.policy) }

        func beginAttempt(_ ownerID: UInt64) {
            machine.beginAttempt(at: &context, fresh: OwnerID(number: ownerID))
        }
        func count(_ vote: Vote, of node: Int, attempt: UInt32 = 1) -> LockMachine.AcquireStep? {
            machine.count(vote, of: node, attempt: attempt, at: &context)
        }
        func refuse() -> LockMachine.AcquireStep? {
            _ = count(.heldByAnother, of: 0)
            return count(.heldByAnother, of: 1)
        }
        func timer(at instant: Instant) -> LockMachine.TimerStep? {
            now = instant
            return machine.onTimer(at: &context)
        }
        func extend(_ caller: UInt64) -> Hold.ExtendStep {
            machine.extend(ExtensionID(number: caller), ttl: .seconds(10), at: context)
        }
        func countExtension(_ vote: Vote, of node: Int, round: UInt32) -> Hold.ExtensionOutcome? {
            machine.countExtension(vote, of: node, round: round, at: &context)
        }
        func abandon(_ reason: Refusal.Reason) -> Refusal? { machine.abandon(reason, context.policy) }
        func beginRelease() -> Bool { machine.beginRelease() }
        func countRelease(_ vote: Vote, of node: Int) -> Bool {
            machine.countRelease(vote, of: node, nil, at: context).wonAt != nil
        }
    }

    @Test("A quorum moves the machine from acquiring to held")
    func granted() {
        let stage = Stage()
        #expect(stage.phase == .acquiring)
        #expect(stage.count(.granted, of: 2) == nil)
        #expect(stage.phase == .acquiring)
        let grant = Grant(
            validUntil: start + .milliseconds(9_898), attempts: 1, votes: [.granted, .pending, .granted])
        #expect(stage.count(.granted, of: 0) == .granted(grant))
        #expect(stage.phase == .held)
    }

    @Test("A refusal before the deadline moves the machine to waiting, and then to acquiring again")
    func retried() {
        let stage = Stage(wait: .seconds(60))
        guard case .retry = stage.refuse() else {
            Issue.record("no retry")
            return
        }
        #expect(stage.phase == .waiting(until: stage.machine.request.deadline))
        let again = start + .milliseconds(150)
        stage.machine.wait(until: again, at: again)
        #expect(stage.phase == .waiting(until: again))
        #expect(stage.deadline == again)
        #expect(stage.timer(at: again - Nanoseconds(1)) == nil)
        #expect(stage.timer(at: again) == .beginAttempt)
        stage.beginAttempt(2)
        #expect(stage.phase == .acquiring)
        #expect(stage.machine.attempt?.number == 2)
        #expect(stage.machine.attempt?.ownerID == OwnerID(number: 2))
        #expect(stage.machine.attempt?.start == again)
        #expect(stage.machine.attempt?.tally.votes == [.pending, .pending, .pending])
        #expect(stage.machine.attempt?.asked.isEmpty == true)
    }

    @Test("The end of validity moves the machine from acquiring to ended")
    func attemptExpired() {
        let stage = Stage()
        let end = start + .milliseconds(9_898)
        #expect(stage.deadline == end)
        #expect(stage.timer(at: end - Nanoseconds(1)) == nil)
        let refusal = Refusal(reason: .expired, attempts: 1, votes: [.pending, .pending, .pending])
        #expect(stage.timer(at: end) == .acquire(.refused(refusal)))
        #expect(stage.phase == .ended)
    }

    @Test("Abandoning moves the machine from acquiring to ended")
    func abandonedAttempt() {
        let stage = Stage(wait: .seconds(60))
        let refusal = Refusal(reason: .cancelled, attempts: 1, votes: [.pending, .pending, .pending])
        #expect(stage.abandon(.cancelled) == refusal)
        #expect(stage.phase == .ended)
        #expect(stage.abandon(.cancelled) == nil)
    }

    @Test("Abandoning moves the machine from waiting to ended")
    func abandonedWait() {
        let stage = Stage(wait: .seconds(60))
        _ = stage.refuse()
        #expect(stage.abandon(.shutDown)?.reason == .shutDown)
        #expect(stage.phase == .ended)
    }

    @Test("A held lock cannot be abandoned")
    func heldNotAbandoned() {
        let stage = Stage.held()
        #expect(stage.abandon(.cancelled) == nil)
        #expect(stage.phase == .held)
    }

    @Test("A held lock becomes lost, then releasing, then ended")
    func lost() {
        let stage = Stage.held()
        let loss = stage.deadline
        #expect(loss == start + .milliseconds(8_898))
        #expect(stage.timer(at: loss - Nanoseconds(1)) == nil)
        let expected = Loss(
            reason: .notExtended, validUntil: start + .milliseconds(9_898), votes: [.granted, .granted, .pending])
        #expect(stage.timer(at: loss) == .lost(expected))
        #expect(stage.phase == .lost(.notExtended))
        #expect(stage.deadline == .distantFuture)

        #expect(stage.beginRelease())
        #expect(stage.phase == .releasing)
        #expect(!stage.beginRelease())
        #expect(!stage.countRelease(.granted, of: 0))
        #expect(stage.countRelease(.missing, of: 2))
        #expect(stage.phase == .ended)
        #expect(!stage.countRelease(.granted, of: 1))
        #expect(!stage.beginRelease())
    }

    @Test("A release moves the machine from held to releasing")
    func released() {
        let stage = Stage.held()
        #expect(stage.beginRelease())
        #expect(stage.phase == .releasing)
        #expect(stage.deadline == .distantFuture)
        #expect(stage.abandon(.cancelled) == nil)
    }

    @Test("A release counts one vote for each node: the last one")
    func releaseVotes() {
        let stage = Stage.held()
        _ = stage.beginRelease()
        #expect(!stage.countRelease(.failed(.timedOut), of: 0))
        #expect(!stage.countRelease(.granted, of: 0))
        #expect(!stage.countRelease(.granted, of: 0))
        #expect(stage.countRelease(.granted, of: 1))
    }

    @Test("A held lock is renewed after a third of the ttl")
    func selfExtension() {
        let stage = Stage.held(autoRenew: true)
        let third = start + .seconds(10) / 3
        #expect(stage.deadline == third)
        let step = stage.timer(at: third)
        #expect(step == .extend(.broadcast(round: 1, ttl: .seconds(10))))
        #expect(stage.deadline == start + .milliseconds(4_898), "while it extends, only the risk and the loss are due")
        #expect(stage.timer(at: third) == nil)
    }

    @Test("Votes on an extension that is not open are ignored")
    func otherExtension() {
        let stage = Stage.held()
        let nothing = stage.countExtension(.granted, of: 0, round: 0)
        #expect(nothing == nil)
        #expect(
            stage.extend(1)
                == .broadcast(round: 1, ttl: .seconds(10)))
        for node in 0..<3 { #expect(stage.countExtension(.granted, of: node, round: 0) == nil) }
        #expect(stage.phase == .held)
    }

    @Test("Votes on another attempt are ignored")
    func otherAttempt() {
        let stage = Stage()
        for number: UInt32 in [0, 2] {
            for node in 0..<3 {
                let step = stage.count(.granted, of: node, attempt: number)
                #expect(step == nil)
            }
        }
        #expect(stage.phase == .acquiring)
        #expect(stage.machine.attempt?.tally.granted.isEmpty == true)
    }

    @Test("Repeated votes of one node count once")
    func repeatedVote() {
        let stage = Stage()
        for _ in 1...3 {
            #expect(stage.count(.granted, of: 0, attempt: 1) == nil)
        }
        #expect(stage.machine.attempt?.tally.granted.count == 1)
    }
}

// MARK: - Inputs that no shell may give
