import RedlockSimulation
import Testing

@testable import RedlockCore

/// Single decisions about an attempt and its lease, on three nodes and without an engine.
@Suite struct HoldTests {
    private static let start = Instant(nanoseconds: 0)
    private let policy = Policy(Parameters(nodes: 3))

    private func at(_ milliseconds: Int64) -> Context {
        Context(now: Self.start + .milliseconds(milliseconds), policy: policy, generator: SplitMix64(seed: 1))
    }

    /// A request whose first attempt these nodes have granted.
    private func machine(grants: Int, number: Int64? = nil, _ change: (inout AcquireRequest) -> Void = { _ in })
        -> LockMachine
    {
        var request = AcquireRequest(key: [1], ttl: .seconds(10), deadline: Self.start + .seconds(1))
        change(&request)
        var machine = LockMachine(request: request)
        var now = at(0)
        machine.beginAttempt(at: &now, fresh: OwnerID(number: 1), proposing: number)
        for node in 0..<grants { _ = machine.count(.granted, of: node, attempt: 1, at: &now) }
        return machine
    }

    private func hold(grants: Int = 3, _ change: (inout AcquireRequest) -> Void = { _ in }) throws -> Hold {
        let hold = machine(grants: grants, change).hold
        return try #require(hold).value
    }

    /// Counts these votes on the last extension. Returns what they decide.
    @discardableResult
    private func count(_ votes: [Vote], _ hold: inout Hold) -> Hold.ExtensionOutcome? {
        var now = at(1_000)
        var outcome: Hold.ExtensionOutcome?
        for (node, vote) in votes.enumerated() {
            outcome = hold.countExtension(vote, of: node, round: hold.rounds, at: &now) ?? outcome
        }
        return outcome
    }

    private func extend(_ hold: inout Hold, by seconds: Int64 = 10) {
        _ = hold.extend(for: [ExtensionID(number: 1)], ttl: .seconds(seconds), at: at(1_000))
    }

    // MARK: Rounds that take time

    @Test("A node that fails an extension is still known to have its older key, and one that extended is not")
    func keysOfUnheard() throws {
        var hold = try hold()
        let before = hold.guarding.keys
        extend(&hold)
        count([.timedOut, .granted, .granted], &hold)
        #expect(hold.keys(on: 0)?.until == before.until && hold.keys(on: 1)?.wonAt == at(1_000).now)
        _ = hold.distrust(1, .timedOut, endingBefore: .distantFuture, policy)
        #expect(hold.keys(on: 1) == nil)
    }

    @Test("A failed extension is tried again a twentieth to a tenth of the ttl after the failure")
    func retryAfterFailure() throws {
        var hold = try hold { $0.autoRenew = true }
        extend(&hold)
        count([.timedOut, .timedOut, .timedOut], &hold)
        #expect((at(1_500).now...at(2_000).now).contains(hold.nextExtension))
    }

    @Test("A lease in doubt that is renewed asks for its whole ttl")
    func doubtWithWholeTTL() throws {
        var hold = try hold { $0.autoRenew = true }
        #expect(hold.doubt(gain: .seconds(1), at: at(3_000)) == .broadcast(round: 1, ttl: .seconds(10)))
    }

    @Test("A short lease gives repairs a tenth of its ttl and one node timeout")
    func shortRepairTime() throws {
        var hold = try hold(grants: 2) { $0.ttl = .milliseconds(800) }
        var now = at(0)
        hold.countLateVote(.timedOut, of: 2, at: &now)
        _ = hold.updateRisk(at: now)
        #expect(hold.riskDeadline(policy) == at(180).now)
    }

    /// A request whose release leaves a minimum hold of 20 s.
    private func keeping() throws -> LockMachine {
        var machine = machine(grants: 3)
        machine.changeHold { $0.hasWorked = true }
        let hold = machine.hold
        let keeping = KeepingRelease(
            try #require(hold).value, minimumHold: .seconds(20), isValid: true, remembered: nil, at: at(0))
        _ = machine.beginRelease(keeping)
        return machine
    }

    @Test("A release names the nodes that keep what it leaves")
    func marked() throws {
        var machine = try keeping()
        let outcomes = (0..<2).map { machine.countRelease(.granted, of: $0, nil, at: at(0)) }
        #expect(outcomes.map(\.marked) == [nil, NodeSet(first: 2)])
    }

    @Test(
        "A release that is given up misses its minimum hold only if that is not over",
        arguments: [19_999, 20_000] as [Int64])
    func givenUp(time: Int64) throws {
        var machine = try keeping()
        var now = at(time)
        let outcome = LockMachine.ReleaseOutcome(wonAt: Self.start, marked: time < 20_000 ? NodeSet() : nil)
        #expect(machine.onTimer(at: &now) == .endRelease(outcome))
    }

    @Test("A release that leaves something is repeated after the retry delay")
    func repeatedAfterRetryDelay() throws {
        var parameters = Parameters(nodes: 3)
        parameters.retryDelay = .milliseconds(70)
        let now = Context(now: Self.start, policy: Policy(parameters))
        #expect(KeepingRelease(try hold(), isValid: true, remembered: .seconds(60), at: now)?.nextTry == at(70).now)
    }

    // MARK: Attempts

    @Test("A grant is taken back only from its node, and only if its key ends within the quarantine")
    func takenBack() {
        let (machine, end) = (machine(grants: 1), Self.start + .seconds(10))
        #expect(machine.attemptGranted(by: 0, endingBefore: end) == 1)
        #expect(machine.attemptGranted(by: 0, endingBefore: end - Nanoseconds(1)) == nil)
        #expect(machine.attemptGranted(by: 1, endingBefore: end) == nil)
    }

    @Test("A gain of the clock does not move the start of an attempt that is won")
    func wonAttempt() {
        var machine = machine(grants: 2)
        machine.attemptMayBeOlder(by: .seconds(1))
        #expect(machine.attempt?.start == Self.start)
    }

    @Test("A late vote on a raise makes a guard, unless it is of another attempt", arguments: [1, 2] as [UInt32])
    func lateRaise(attempt: UInt32) {
        var machine = machine(grants: 2, number: 5)
        var now = at(1)
        _ = machine.countRaise(.granted, of: 2, attempt: attempt, round: 0, at: &now)
        #expect(machine.readHold(\.guarding.nodes.count) == (attempt == 1 ? 3 : 2))
    }

    @Test("A number beyond all clocks is plausible only near the proposal of the attempt under way")
    func oldNumbers() {
        let last = Limits.fencingProposal
        var machine = machine(grants: 0, number: last)
        let votes = [(last + 1, 1), (last + 1, 0), (last, 0)].map { number, attempt in
            machine.checked(.fencingTokenTooLow(number), of: 0, attempt: UInt32(attempt), policy)
        }
        #expect(
            votes == [.fencingTokenTooLow(last + 1), .failed(.implausibleNumber(last + 1)), .fencingTokenTooLow(last)])
    }

    @Test("There is no raise without a number that is too low, and none above the last number")
    func noRaise() {
        var tally = Tally(nodes: 3).unanimous
        var (low, last) = (Fencing(proposing: 1), Fencing(proposing: Limits.highestFencingToken))
        #expect(low.nextRaise(&tally, policy.quorum) == nil)
        tally.record(.fencingTokenTooLow(1), of: 0)
        #expect(last.nextRaise(&tally, policy.quorum) == nil)
    }

    @Test("Only the last word of a node about its number counts")
    func lastWord() {
        let high = Limits.fencingProposal + 1_000_000
        var (fencing, tally) = (Fencing(proposing: 1), Tally(nodes: 3))
        _ = fencing.check(.fencingTokenTooLow(high), of: 0, policy)
        var corrected = fencing
        _ = corrected.check(.fencingTokenTooLow(Limits.fencingProposal), of: 0, policy)
        #expect(corrected.check(.fencingTokenTooLow(high), of: 1, policy) == .failed(.implausibleNumber(high)))

        tally.record(.missing, of: 0)
        _ = fencing.hear(fencing.check(.fencingTokenTooLow(high), of: 1, policy), of: 1, &tally, policy)
        #expect(tally[0] == .missing)
    }

    // MARK: Extensions

    @Test("Only the regular extension of a lease begins anew after it has waited for capacity")
    func admitted() throws {
        let starts = try [(10, 0), (10, 1), (20, 0)].map { seconds, callers in
            var hold = try hold { $0.autoRenew = true }
            let callers = Array(repeating: ExtensionID(number: 1), count: callers)
            _ = hold.beginExtension(ttl: .seconds(Int64(seconds)), callers: callers, at: at(0))
            return hold.admitExtension(at: Self.start + .seconds(1))?.start == Self.start
        }
        #expect(starts == [false, true, true])
    }

    @Test("A queued extension waits for the one under way, whose grants alone can be taken back")
    func underWay() throws {
        var hold = try hold()
        for _ in 0..<2 { extend(&hold) }
        count([.granted], &hold)
        let queued = hold.beginQueuedExtension(at: at(1_000))
        #expect(queued == nil)
        #expect([0, 1].map(hold.extensionGranted) == [1, nil])
    }

    @Test("A lease that does not extend itself gets no first extension by spreading")
    func notSpread() throws {
        var hold = try hold()
        hold.spreadFirstExtension(group: 1, policy.rules)
        #expect(hold.nextExtension == .distantFuture)
    }

    @Test("Votes on commands that were sent as a pause ended are after it")
    func votesAtPause() throws {
        #expect(try hold().votes(on: Self.start) == [.granted, .granted, .granted])
    }

    @Test("The old key of a node is known until the node answers in the round that was won")
    func unheard() throws {
        var (refused, silent) = (try hold(), try hold())
        var now = at(1_000)
        extend(&refused)
        refused.activity.extending?.tally.record(.missing, of: 2)
        count([.granted, .granted], &refused)
        extend(&silent)
        count([.granted, .granted], &silent)
        silent.updateGuard(.timedOut, of: 2, round: 0, at: &now)
        #expect(refused.keys(on: 2) == nil && silent.keys(on: 2)?.start == Self.start)
    }

    @Test("A lease is at rest again when all nodes have granted its extension, and nothing else is known")
    func rest() throws {
        let rests = try [(3, 1), (2, 1), (3, 2)].map { grants, round in
            var hold = try hold()
            extend(&hold)
            count(.counts((.granted, grants)), &hold)
            _ = hold.countKeySign(.present, on: 0, round: UInt32(round))
            hold.settle(policy)
            return hold.isAtRest
        }
        #expect(rests == [true, false, false])
    }

    @Test("Distrust of a node that is no guard changes nothing")
    func distrustedStranger() throws {
        var hold = try hold(grants: 2)
        _ = hold.distrust(2, .timedOut, endingBefore: .distantFuture, policy)
        #expect(hold.lastVotes == [.granted, .granted, .pending])
    }

    @Test("The first repair does not wait for a node timeout, and the second does")
    func repairPauses() throws {
        var hold = try hold(grants: 2) { $0.ttl = .milliseconds(200) }
        var now = at(0)
        hold.countLateVote(.heldByAnother, of: 2, at: &now)
        #expect(hold.activity.nextRepair <= Self.start + .milliseconds(10))
        now = at(10)
        _ = hold.beginRepair(isHeld: true, at: &now)
        #expect(hold.activity.nextRepair == Self.start + .milliseconds(110))
    }

    // MARK: Doubt

    @Test(
        "A failed check loses a lease that may be over, and only ends the doubt about another",
        arguments: [false, true])
    func failedCheck(isOver: Bool) throws {
        var hold = try hold()
        _ = hold.doubt(gain: .seconds(isOver ? 60 : 1), at: at(1_000))
        let now = Self.start + .seconds(1)
        #expect(hold.validUntilInDoubt(at: now) == (isOver ? now : hold.validUntil))
        if case .lost(let loss, _) = count([.timedOut, .timedOut], &hold) {
            #expect(isOver && loss.votes == [.timedOut, .timedOut, .pending])
        } else {
            #expect(!isOver && hold.activity.doubt == nil)
        }
    }

    @Test("A check extends by the maximum TTL that was asked for, and a lapsed lease gets none")
    func checkedTTL() throws {
        var hold = try hold()
        let lapsed = hold.doubt(gain: .seconds(1), at: at(10_000))
        extend(&hold, by: 20)
        extend(&hold, by: 30)
        let step = hold.doubt(gain: .seconds(1), at: at(1_000))
        #expect(lapsed == nil && step == .broadcast(round: 2, ttl: .seconds(30)))
    }

    // MARK: Releases

    @Test("What a release leaves is sent again after a tenth of a short ttl")
    func leavingAgain() throws {
        let keeping = KeepingRelease(
            try hold { $0.ttl = .milliseconds(500) }, isValid: true, remembered: .seconds(9), at: at(0))
        #expect(keeping?.nextTry == Self.start + .milliseconds(50))
    }

    @Test("A node that is asked again has not failed any more")
    func askedAgain() {
        var votes = LockMachine.ReleaseVotes()
        for vote in [Vote.timedOut, .pending] { votes.record(vote, of: 0) }
        #expect(votes.failed.isEmpty)
    }

    @Test("Only a repair that set the key counts as done", arguments: [Vote.granted, .heldByAnother])
    func repaired(vote: Vote) throws {
        var hold = try hold(grants: 2)
        var now = at(100)
        let isRepaired = hold.countRepair(vote, of: 2, round: 0, at: &now)
        #expect(isRepaired == (vote == .granted))
    }
}
