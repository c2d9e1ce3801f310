import SeededRandom
import Testing

@testable import RedlockCore

/// The contention for one resource alone: the transitions of each state, and the steps that each event asks of the
/// engine.
@Suite("Contention") struct ContentionTests {
    private static let later = Instant(nanoseconds: 60_000_000_000)

    /// A contention and its events, at a time that only the test moves.
    private struct Scene {
        var contention = Contention(key: ResourceKey(bytes: [1]))
        var now = Instant(nanoseconds: 1_000_000_000)
        /// When the front tries next, by the last step that said so.
        private(set) var next = Instant(nanoseconds: 0)
        private var generator: any RandomNumberGenerator = SplitMix64(seed: 1)
        var mayWatch = true
        var isShuttingDown = false
        var policy = Policy(Parameters(nodes: 3))

        mutating func tell(_ event: Contention.Input) -> [Contention.Step] {
            var steps: [Contention.Step] = []
            let context = Contention.Context(
                roundTrip: .milliseconds(1), mayWatch: mayWatch, isShuttingDown: isShuttingDown)
            var moment = Moment(now: now, policy: policy, generator: generator)
            contention.on(event, context, at: &moment, into: &steps)
            generator = moment.generator
            for case .wait(_, let until) in steps { next = until }
            return steps
        }

        mutating func join(_ place: Int, until deadline: Instant = later) -> [Contention.Step] {
            tell(.joined(place: place, deadline: deadline))
        }

        mutating func refuse(
            _ reason: Refusal.Reason = .heldByAnother, isFinal: Bool = false, votes: [Vote]? = nil,
            hasFreePermit: Bool = false, presence: Refusal.Presence? = nil
        ) -> [Contention.Step] {
            let votes = votes ?? [Vote](repeating: .heldByAnother, count: 3)
            var refusal = Refusal(reason: reason, attempts: 1, votes: votes)
            (refusal.hasFreePermit, refusal.presence) = (hasFreePermit, presence)
            return tell(.refused(refusal, isFinal: isFinal, owned: NodeSet()))
        }

        /// All nodes report that their keys live for this much longer.
        mutating func hearRemaining(_ time: Nanoseconds) {
            for node in 0..<3 {
                _ = tell(.voted(.heldByAnother, node: node, remaining: time, askedAt: now))
            }
        }

        var state: Contention.State { contention.state }
    }

    private func approach(
        takingOverFrom token: Token? = nil, isContended: Bool = false, asksFirst: Int? = nil
    ) -> Contention.Approach {
        Contention.Approach(takingOverFrom: token, isContended: isContended, asksFirst: asksFirst)
    }

    private func token() -> Token {
        var generator: any RandomNumberGenerator = SplitMix64(seed: 2)
        return Token(using: &generator)
    }

    /// A scene with rivals and enough requests, in which the first one asks.
    private func rivalled() -> Scene {
        var scene = Scene()
        _ = scene.tell(.rivals(true))
        for place in 0..<20 { _ = scene.join(place) }
        return scene
    }

    /// The front is granted the lock, holds it for this time, and releases it. The front is vacant then.
    private func useLock(_ scene: inout Scene, for time: Nanoseconds = .zero) {
        _ = scene.tell(.advance)
        _ = scene.tell(.due)
        _ = scene.tell(.granted)
        scene.now = scene.now + time
        _ = scene.tell(.released(token()))
    }

    private func refused(_ steps: [Contention.Step]) -> [Int] {
        steps.compactMap { if case .refuse(let place, _) = $0 { place } else { nil } }
    }

    // MARK: Pauses

    @Test(
        "pauses that the fallback delay limits are drawn, so that waiters do not come together",
        arguments: [false, true])
    func drawnFallback(isOutage: Bool) {
        var parameters = Parameters(nodes: 3)
        parameters.retryDelay = .seconds(60)
        var scene = Scene()
        scene.policy = Policy(parameters)
        _ = scene.join(1)
        _ = scene.refuse()
        let pauses = (0..<5).map { _ in
            _ = scene.tell(.due)
            scene.hearRemaining(.seconds(60))
            _ = scene.refuse(isOutage ? .unavailable : .heldByAnother)
            return scene.next
        }
        #expect(Set(pauses).count == 5)
    }

    @Test("a request that misses a free permit again and again pauses before the next try")
    func permitPause() {
        var scene = Scene()
        _ = scene.join(1)
        for _ in 0..<5 {
            _ = scene.tell(.due)
            _ = scene.refuse(hasFreePermit: true)
        }
        #expect(scene.next > scene.now)
    }

    @Test("a new front takes its place in the lines after the retry delay")
    func newFrontInLines() {
        var parameters = Parameters(nodes: 3)
        (parameters.lines, parameters.retryDelay) = (NodeSet(first: 3), .milliseconds(70))
        var scene = Scene()
        scene.policy = Policy(parameters)
        for place in 1...2 { _ = scene.join(place) }
        _ = scene.refuse()
        _ = scene.tell(.left(place: 1, nil))
        _ = scene.tell(.advance)
        #expect(scene.next == scene.now + .milliseconds(70))
    }

    @Test("the time that a key has left counts from the vote, and not from the question")
    func remainingFromVote() {
        var scene = watching()
        let askedAt = scene.now
        scene.now = scene.now + .milliseconds(8)
        for node in 0..<3 {
            _ = scene.tell(.voted(.heldByAnother, node: node, remaining: .milliseconds(20), askedAt: askedAt))
        }
        #expect(scene.contention.watch?.value.freeAt(scene.policy.quorum) == askedAt + .milliseconds(30))
    }

    // MARK: The watch

    /// A front that was refused, and watches the resource.
    private func watching() -> Scene {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.refuse()
        return scene
    }

    @Test("a watch begins with the nodes free at which the refused attempt had the key")
    func ownedAreFree() {
        var scene = Scene()
        _ = scene.join(1)
        let refusal = Refusal(reason: .heldByAnother, attempts: 1, votes: [.granted, .heldByAnother, .heldByAnother])
        _ = scene.tell(.refused(refusal, isFinal: false, owned: NodeSet(0)))
        #expect(scene.contention.watch?.value.forecast.freeAt == [scene.now, .distantFuture, .distantFuture])
    }

    @Test("a message about a resource that is not watched changes no plan")
    func unwatchedMessage() {
        var scene = Scene()
        scene.mayWatch = false
        _ = scene.join(1)
        _ = scene.refuse()
        #expect(scene.tell(.heard(.released, node: 0)) == [])
    }

    @Test("a contention that is made late is as if it had been there from the start")
    func madeLate() {
        var scene = Scene()
        _ = scene.join(1)
        #expect(Contention(key: scene.contention.key, tryingFor: 1, deadline: Self.later).state == scene.state)
    }

    @Test("a grant lets the arbiter be asked first again")
    func arbiterAfterGrant() {
        var scene = watching()
        for node in 0..<3 { _ = scene.tell(.subscribed(node: node)) }
        for _ in 0..<Limits.arbiterRefusals {
            _ = scene.refuse()
            _ = scene.tell(.heard(.released, node: 2))
            _ = scene.tell(.due)
        }
        #expect(scene.contention.watch?.value.mayAskArbiterFirst == false)
        _ = scene.tell(.granted)
        #expect(scene.contention.watch?.value.mayAskArbiterFirst == true)
    }

    @Test("a call of another request takes the node, unless the front still needs a rank", arguments: [false, true])
    func callOfAnother(isHeld: Bool) {
        var scene = watching()
        if isHeld { _ = scene.tell(.due) + scene.tell(.granted) }
        _ = scene.tell(.heard(.turn(Rank(arrival: .seconds(1)), .seconds(1), isEverywhere: false), node: 0))
        #expect((scene.contention.watch?.value.forecast.freeAt[0] == scene.now) == !isHeld)
    }

    @Test("a confirmed subscription does not cut the back-off for a free resource short")
    func confirmedWhileFree() {
        var scene = watching()
        _ = scene.tell(.heard(.released, node: 0))
        for node in 0..<3 { _ = scene.tell(.subscribed(node: node)) }
        #expect(scene.next > scene.now)
    }

    // MARK: Vacant

    @Test("vacant: the first request asks all nodes at once, with a plain SET", arguments: [0, 3])
    func vacantToAcquiring(lines: Int) {
        var parameters = Parameters(nodes: 3)
        parameters.lines = NodeSet(first: lines)
        var scene = Scene()
        scene.policy = Policy(parameters)
        #expect(scene.join(7) == [.attempt(place: 7, approach())])
        guard case .acquiring(let front, triesFree: false) = scene.state else { return #expect(Bool(false)) }
        #expect(front.place == 7 && front.hasTried)
    }

    @Test("vacant: the second request is queued, and asks no node")
    func queued() {
        var scene = Scene()
        _ = scene.join(1)
        #expect(scene.join(2) == [.queued(place: 2, 0)])
        #expect(scene.contention.front?.place == 1)
    }

    @Test("vacant: after enough turns in a row, the next request waits first if other processes wait")
    func vacantToWaiting() {
        var scene = Scene()
        _ = scene.tell(.rivals(true))
        for place in 0..<Limits.grantsInARow {
            _ = scene.join(place)
            _ = scene.tell(.granted)
            _ = scene.tell(.released(token()))
            _ = scene.tell(.advance)
        }
        let steps = scene.join(9)
        #expect(steps.first == .watch)
        guard case .waiting(let front, _) = scene.state else { return #expect(Bool(false)) }
        #expect(front.place == 9 && scene.next > scene.now)
        #expect(!steps.contains { if case .attempt = $0 { true } else { false } })
    }

    @Test("vacant: an unused contention is removed, lingers if others contend, and stays while a lost lease is out")
    func retires() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.tell(.granted)
        #expect(scene.tell(.released(token())) == [.vacated])
        #expect(scene.tell(.advance) == [.retire(lingers: false)])

        _ = scene.join(2)
        _ = scene.tell(.granted)
        #expect(scene.tell(.lost) == [.vacated])
        #expect(scene.tell(.advance) == [])
        #expect(scene.tell(.lostLeaseReleased(NodeSet())) == [.vacated])
        _ = scene.tell(.rivals(true))
        #expect(scene.tell(.advance) == [.retire(lingers: true)])
        scene.isShuttingDown = true
        #expect(scene.tell(.advance) == [.retire(lingers: false)])
    }

    @Test("vacant: a contention that lingers refuses no new request with an old refusal")
    func oldRefusal() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.refuse()
        _ = scene.tell(.left(place: 1, nil))
        #expect(scene.tell(.advance) == [.retire(lingers: true)])
        _ = scene.join(2)
        #expect(scene.join(3, until: scene.now).last == .overdue(place: 3))
    }

    // MARK: Acquiring

    @Test("acquiring: a refusal that is not final starts a wait and a watch")
    func acquiringToWaiting() {
        var scene = Scene()
        _ = scene.join(1)
        let steps = scene.refuse()
        guard case .waiting(let front, _) = scene.state else { return #expect(Bool(false)) }
        #expect(front.place == 1 && scene.next > scene.now)
        #expect(steps == [.watch, .wait(place: 1, until: scene.next)])
    }

    @Test(
        "acquiring: without room for a watch, during an outage or close to the deadline, it waits without a watch",
        arguments: [0, 1, 2])
    func acquiringToWaitingUnwatched(_ why: Int) {
        var scene = Scene()
        scene.mayWatch = why != 1
        _ = scene.join(1, until: why == 2 ? scene.now + Limits.shortestWatchedWait : Self.later)
        #expect(!scene.refuse(why == 0 ? .unavailable : .heldByAnother).contains(.watch))
        #expect(!scene.contention.isWatched)
    }

    @Test("acquiring: after the final refusal the next in the queue takes over the plan")
    func acquiringToVacant() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2)
        #expect(scene.refuse(isFinal: true) == [.vacated])
        guard case .vacant(.asPlanned) = scene.state else { return #expect(Bool(false)) }
        let steps = scene.tell(.advance)
        guard case .waiting(let front, _) = scene.state else { return #expect(Bool(false)) }
        #expect(front.place == 2 && scene.next > scene.now)
        #expect(steps == [.wait(place: 2, until: scene.next)])
    }

    @Test("A reader behind a writer that gives up asks at once, except in an outage", arguments: [true, false])
    func readerAfterWriter(isCancelled: Bool) {
        for reason in [Refusal.Reason.heldByAnother, .unavailable] {
            var scene = Scene()
            _ = scene.join(1)
            _ = scene.tell(.joined(place: 2, deadline: Self.later, hasRows: true))
            _ = scene.refuse(reason, isFinal: !isCancelled)
            if isCancelled { _ = scene.tell(.left(place: 1, nil)) }
            let isWaiting = scene.tell(.advance) == [.wait(place: 2, until: scene.next)]
            #expect(isWaiting == (reason == .unavailable) && scene.contention.front?.hasTried == !isWaiting)
        }
    }

    @Test("A reader behind a reader that gives up takes over its plan")
    func readerAfterReader() {
        var scene = Scene()
        for place in 1...2 { _ = scene.tell(.joined(place: place, deadline: Self.later, hasRows: true)) }
        _ = scene.refuse(isFinal: true)
        #expect(scene.tell(.advance) == [.wait(place: 2, until: scene.next)])
    }

    @Test("acquiring: after the final refusal nothing is planned if the queue is empty")
    func acquiringToVacantAlone() {
        var scene = Scene()
        _ = scene.join(1)
        #expect(scene.refuse(isFinal: true) == [.vacated])
        #expect(scene.state == .vacant(.atOnce(takingOverFrom: nil)))
    }

    @Test("acquiring: after a final refusal that names a free permit, the next in the queue asks at once")
    func freePermitForNext() {
        var scene = rivalled()
        _ = scene.refuse(isFinal: true, hasFreePermit: true)
        #expect(scene.tell(.advance) == [.attempt(place: 1, approach())])
    }

    @Test("acquiring: a permit that is called free is tried at once, and later ones after a pause in a doubling range")
    func permitPauses() {
        var scene = rivalled()
        for range: Int64 in [0, 1, 3, 7] {
            _ = scene.refuse(hasFreePermit: true)
            let pause = scene.next - scene.now
            #expect(pause >= .zero && pause <= .milliseconds(range))
            _ = scene.tell(.due)
        }
    }

    @Test(
        "acquiring: a refusal by the lines shows rivals, and a request without a place there retries soon",
        arguments: [nil, false, true] as [Bool?])
    func refusedByLines(isOutside: Bool?) {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.refuse()
        _ = scene.tell(.due)
        scene.hearRemaining(.seconds(20))
        _ = scene.refuse(presence: isOutside.map { Refusal.Presence(isOutside: $0, nextAttempt: .distantFuture) })
        #expect(scene.contention.hasRivals == (isOutside != nil))
        #expect((scene.next - scene.now < scene.policy.parameters.fallbackDelay) == (isOutside == true))
    }

    @Test(
        "acquiring: while nothing is known of the keys, the pause doubles with each refusal, until a grant",
        arguments: [Contention.Input.granted, .grantedBesideOthers])
    func growingPauses(grant: Contention.Input) {
        var parameters = Parameters(nodes: 3)
        (parameters.retryJitter, parameters.fallbackDelay) = (.zero, .seconds(60))
        var scene = rivalled()
        scene.policy = Policy(parameters)
        for _ in 0..<2 {
            for factor: Int64 in [1, 2, 4, 8] {
                _ = scene.refuse()
                #expect(scene.next - scene.now == parameters.retryDelay * factor)
                _ = scene.tell(.due)
            }
            _ = scene.tell(grant)
            _ = scene.tell(.released(token()))
            _ = scene.tell(.advance)
        }
    }

    @Test(
        "acquiring: a grant replaces the refusal before it for the requests in the queue",
        arguments: [Contention.Input.granted, .grantedBesideOthers])
    func grantAfterRefusal(grant: Contention.Input) {
        var scene = rivalled()
        _ = scene.refuse()
        _ = scene.tell(.due)
        _ = scene.tell(grant)
        _ = scene.tell(.released(token()))
        _ = scene.tell(.advance)
        #expect(scene.join(99, until: scene.now).last == .overdue(place: 99))
        var refusal = Refusal(reason: .heldByAnother, attempts: 1, votes: [])
        scene.contention.addAhead(&refusal, nil)
        #expect(refusal.changedHands)
    }

    @Test("acquiring: a request that gives up leaves the front to the next one at once")
    func acquiringLeft() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2)
        #expect(scene.tell(.left(place: 1, nil)) == [.vacated])
        #expect(scene.tell(.advance) == [.attempt(place: 2, approach())])
    }

    @Test("acquiring: a grant changes the state to held")
    func acquiringToHeld() {
        var scene = Scene()
        _ = scene.join(1)
        #expect(scene.tell(.granted) == [])
        #expect(scene.contention.isHeld)
    }

    // MARK: Waiting

    @Test("waiting: a request that is due asks by the script")
    func waitingToAcquiring() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.refuse()
        #expect(scene.tell(.due) == [.attempt(place: 1, approach(isContended: true))])
        guard case .acquiring = scene.state else { return #expect(Bool(false)) }
    }

    @Test("waiting: a release makes the attempt due soon, and the node that announced it is asked first")
    func waitingHearsRelease() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.refuse()
        for node in 0..<3 { _ = scene.tell(.subscribed(node: node)) }
        // After all nodes confirmed the subscription, it made one more attempt at once.
        guard case .acquiring = scene.state else { return #expect(Bool(false)) }
        scene.hearRemaining(.seconds(20))
        _ = scene.refuse()
        guard case .waiting = scene.state else { return #expect(Bool(false)) }
        let before = scene.next
        let steps = scene.tell(.heard(.released, node: 2))
        let expected: Contention.Step = .attempt(place: 1, approach(isContended: true, asksFirst: 2))
        if case .waiting = scene.state {
            let next = scene.next
            #expect(next < before && next <= scene.now + .milliseconds(1))
            #expect(scene.tell(.due) == [expected] || next > scene.now)
        } else {
            #expect(steps.last == expected)
        }
        #expect(scene.contention.arbiter == 2)
    }

    @Test("waiting: a request that gives up leaves its plan to the next one")
    func waitingLeft() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2)
        _ = scene.refuse()
        guard case .waiting = scene.state else { return #expect(Bool(false)) }
        let until = scene.next
        #expect(scene.tell(.left(place: 1, nil)) == [.vacated])
        #expect(scene.tell(.advance) == [.wait(place: 2, until: until)])
    }

    @Test("waiting: with lines, the next request asks for its place within the retry delay", arguments: [false, true])
    func nextTakesPlace(hasLines: Bool) {
        var parameters = Parameters(nodes: 3)
        if hasLines { parameters.lines = NodeSet(first: 3) }
        var scene = rivalled()
        scene.policy = Policy(parameters)
        _ = scene.refuse()
        _ = scene.tell(.due)
        scene.hearRemaining(.seconds(20))
        _ = scene.refuse()
        let planned = scene.next
        _ = scene.tell(.left(place: 0, nil))
        _ = scene.tell(.advance)
        #expect(planned >= scene.now + parameters.fallbackDelay)
        #expect(scene.next == (hasLines ? scene.now + parameters.retryDelay : planned))
    }

    @Test("waiting: after an outage, a release does not make the next attempt earlier")
    func outageIgnoresRelease() {
        var scene = rivalled()
        _ = scene.refuse()
        _ = scene.tell(.due)
        _ = scene.refuse(.unavailable)
        let planned = scene.next
        #expect(scene.tell(.heard(.released, node: 2)) == [.wait(place: 0, until: planned)])
    }

    @Test("waiting: the release of a lost lease of this process makes the next attempt due soon")
    func lostLeaseReleased() {
        var scene = rivalled()
        for input: Contention.Input in [.granted, .lost, .advance] { _ = scene.tell(input) }
        _ = scene.refuse()
        _ = scene.tell(.due)
        scene.hearRemaining(.seconds(20))
        _ = scene.refuse()
        _ = scene.tell(.lostLeaseReleased(NodeSet(first: 3)))
        #expect(scene.next <= scene.now + .milliseconds(1))
    }

    @Test("waiting: a node that fails is not the arbiter any more", arguments: 1...2)
    func failedArbiter(node: Int) {
        var scene = rivalled()
        _ = scene.refuse()
        _ = scene.tell(.announced(by: 2))
        _ = scene.tell(.voted(.timedOut, node: node, remaining: nil, askedAt: scene.now))
        #expect(scene.contention.arbiter == (node == 2 ? nil : 2))
    }

    // MARK: Held

    @Test("held: a release hands the lock to the next request of this process, by its token")
    func heldHandsOver() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2)
        _ = scene.tell(.granted)
        let token = token()
        #expect(scene.tell(.released(token)) == [.vacated])
        #expect(scene.contention.handsOver)
        #expect(scene.tell(.advance) == [.attempt(place: 2, approach(takingOverFrom: token))])
    }

    @Test("held: after enough turns in a row the next request lets other processes go first")
    func heldGivesWay() {
        var scene = Scene()
        _ = scene.tell(.rivals(true))
        for place in 0...Limits.grantsInARow { _ = scene.join(place) }
        for _ in 0..<Limits.grantsInARow {
            _ = scene.tell(.granted)
            _ = scene.tell(.released(token()))
            if scene.contention.handsOver { _ = scene.tell(.advance) }
        }
        #expect(scene.state == .vacant(.givingWay))
        _ = scene.tell(.advance)
        guard case .waiting = scene.state else { return #expect(Bool(false)) }
    }

    @Test("held: the pause for others counts from the release, however long ago the nodes were heard to be free")
    func givesWayAgain() {
        var scene = Scene()
        _ = scene.tell(.rivals(true))
        for place in 0...2 * Limits.grantsInARow { _ = scene.join(place) }
        for _ in 0..<2 {
            for _ in 0..<Limits.grantsInARow {
                _ = scene.tell(.granted)
                scene.now = scene.now + .milliseconds(100)
                _ = scene.tell(.released(token()))
                _ = scene.tell(.advance)
            }
            #expect(scene.next > scene.now)
            _ = scene.tell(.due)
        }
    }

    @Test("held: giving way postpones the gap only if another client has taken the lock", arguments: [false, true])
    func gapAfterGivingWay(isTaken: Bool) {
        var scene = Scene()
        _ = scene.tell(.rivals(true))
        for place in 0..<8 { _ = scene.join(place) }
        for grant in 1...6 {
            _ = scene.tell(.granted)
            scene.now = scene.now + .milliseconds(200)
            _ = scene.tell(.released(token()))
            _ = scene.tell(.advance)
            guard grant == Limits.grantsInARow else { continue }
            if isTaken { _ = scene.tell(.heard(.taken(.seconds(1)), node: 0)) }
            _ = scene.tell(.due)
        }
        #expect((scene.next == scene.now + Limits.handOverGap) == !isTaken)
    }

    @Test(
        "held: grants in a row and the time until a gap count anew after another process had the lock, not after an outage",
        arguments: [Refusal.Reason.heldByAnother, .unavailable], [Nanoseconds.zero, .milliseconds(400)])
    func countsAnew(reason: Refusal.Reason, hold: Nanoseconds) {
        var scene = rivalled()
        for _ in 1..<Limits.grantsInARow { useLock(&scene, for: hold) }
        _ = scene.tell(.advance)
        _ = scene.refuse(reason)
        useLock(&scene, for: hold)
        #expect(scene.contention.handsOver == (reason == .heldByAnother))
    }

    @Test("held: a pause after an outage that is cut short does not bring a gap nearer")
    func outageIsNoGap() {
        var scene = rivalled()
        _ = scene.refuse(.unavailable)
        useLock(&scene, for: .milliseconds(900))
        #expect(scene.contention.handsOver)
    }

    @Test("held: a shutdown hands nothing over")
    func heldAtShutdown() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2)
        _ = scene.tell(.granted)
        scene.isShuttingDown = true
        _ = scene.tell(.released(token()))
        #expect(!scene.contention.handsOver)
    }

    @Test("held: after a loss the next request asks, and its refusal names the lost lease")
    func heldLost() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2)
        _ = scene.tell(.granted)
        _ = scene.tell(.lost)
        #expect(scene.tell(.advance) == [.attempt(place: 2, approach())])
        var refusal = Refusal(reason: .heldByAnother, attempts: 1, votes: [])
        scene.contention.addAhead(&refusal, nil)
        #expect(refusal.ahead == .lostHolder && refusal.changedHands)
        var outage = Refusal(reason: .unavailable, attempts: 1, votes: [])
        scene.contention.addAhead(&outage, nil)
        #expect(outage.ahead == nil)
    }

    // MARK: The deadline of a wait

    @Test("A request whose wait ends in the queue is refused at once if the holder is known, else later")
    func waitOver() {
        var scene = Scene()
        _ = scene.join(1)
        #expect(scene.join(2, until: scene.now) == [.queued(place: 2, 0), .overdue(place: 2)])
        #expect(scene.tell(.granted) == [.refuse(place: 2, nil)])
        #expect(scene.tell(.left(place: 2, 0)) == [])
        #expect(scene.join(3, until: scene.now) == [.queued(place: 3, 0), .refuse(place: 3, nil)])
    }

    @Test("An overdue request gets the result of the attempt in progress, and only once")
    func overdueAfterRefusal() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2, until: scene.now)
        _ = scene.join(3)
        let votes: [Vote] = [.failed(.timedOut), .failed(.timedOut), .granted]
        let told = Refusal(reason: .unavailable, attempts: 0, votes: votes)
        #expect(scene.refuse(.unavailable, isFinal: true, votes: votes) == [.refuse(place: 2, told), .vacated])
        #expect(scene.tell(.left(place: 2, 0)) == [])
        _ = scene.tell(.advance)
        #expect(scene.contention.front?.place == 3)
    }

    @Test("A request whose wait ends is refused at once if the front of the queue only waits")
    func waitOverWhileGivingWay() {
        var scene = Scene()
        _ = scene.join(1)
        let told = Refusal(reason: .heldByAnother, attempts: 0, votes: [.notAsked, .notAsked, .notAsked])
        // Nothing is known, because the attempt of the previous request was given up.
        _ = scene.tell(.granted)
        for turn in 0..<Limits.grantsInARow {
            _ = scene.join(10 + turn)
            _ = scene.tell(.rivals(true))
            _ = scene.tell(.released(token()))
            _ = scene.tell(.advance)
            if case .waiting = scene.state { break }
            _ = scene.tell(.granted)
        }
        guard case .waiting = scene.state else { return #expect(Bool(false), "it never gave way") }
        #expect(scene.join(2, until: scene.now).last == .refuse(place: 2, told))
    }

    @Test(
        "A request whose wait ends between two fronts is refused as soon as the next front lets others go first",
        arguments: [Nanoseconds.zero, .milliseconds(400)])
    func waitOverWhileVacant(hold: Nanoseconds) {
        var scene = rivalled()
        // After long holds the next front leaves a gap. After short ones it gives way.
        for _ in 0..<Limits.grantsInARow { useLock(&scene, for: hold) }
        #expect(scene.join(99, until: scene.now).last == .overdue(place: 99))
        #expect(refused(scene.tell(.advance)) == [99])
    }

    @Test("An overdue request is refused only when the front has stopped trying permits that nodes call free")
    func overdueBehindPermits() {
        var scene = Scene()
        for place in 0...1 { _ = scene.join(place) }
        // The tries of an earlier front do not count.
        _ = scene.refuse(hasFreePermit: true)
        _ = scene.tell(.due)
        _ = scene.refuse(isFinal: true, hasFreePermit: true)
        _ = scene.tell(.advance)
        _ = scene.join(2, until: scene.now)
        for attempt in 1...Limits.permitTries {
            #expect(refused(scene.refuse(hasFreePermit: true)) == (attempt == Limits.permitTries ? [2] : []))
            #expect(scene.contention.overdueCount == (attempt == Limits.permitTries ? 0 : 1))
            _ = scene.tell(.due)
        }
    }

    @Test("An overdue request that reaches the front asks for itself")
    func overdueToFront() {
        var scene = Scene()
        _ = scene.join(1)
        _ = scene.join(2, until: scene.now)
        _ = scene.tell(.left(place: 1, nil))
        #expect(scene.tell(.advance) == [.attempt(place: 2, approach())])
        #expect(scene.tell(.granted) == [])
    }

    @Test("An overdue request that leaves the queue, or reaches the front, is not counted as overdue any more")
    func overdueLeaves() {
        var scene = Scene()
        for place in 1...3 { _ = scene.join(place, until: scene.now) }
        _ = scene.join(4)
        #expect(scene.contention.overdueCount == 2)
        _ = scene.tell(.left(place: 4, 2))
        _ = scene.tell(.left(place: 3, 1))
        #expect(scene.contention.overdueCount == 1)
        _ = scene.tell(.left(place: 1, nil))
        _ = scene.tell(.advance)
        #expect(scene.contention.overdueCount == 0)
    }

    @Test("A request whose wait ends during an attempt is refused with it, also the second time")
    func overdueTwice() {
        play(nodes: 1) { script in
            let first = script.acquire(wait: .seconds(60))
            script.acquire(wait: .seconds(60))
            let overdue = script.acquire()
            script.timer()
            script.refuse(0)
            #expect(script.refusal(of: overdue) != nil)
            while !script.isGranted(first) {
                script.advance(by: .milliseconds(10))
                script.serve(0)
            }
            script.release(first)
            let again = script.acquire()
            script.timer()
            #expect(script.refusal(of: again) == nil)
            while !script.unanswered(0).isEmpty { script.refuse(0) }
            #expect(script.refusal(of: again) != nil)
        }
    }
}

/// Requests wait in order, and can leave from any place.
@Suite("The queue of waiters") struct WaiterQueueTests {
    private func waiter(_ place: Int) -> Waiter {
        Waiter(place: place, deadline: .distantFuture, grantsBefore: 0, hasRows: false)
    }

    private func places(_ queue: WaiterQueue) -> [Int] {
        var places: [Int] = []
        queue.forEach { places.append(queue[$0].place) }
        return places
    }

    @Test("behaves like an array for random joins and departures", arguments: 0..<20)
    func agrees(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var queue = WaiterQueue()
        var model: [(place: Int, index: WaiterQueue.Index)] = []
        for place in 0..<300 {
            if model.isEmpty || random.next() % 5 < 3 {
                model.append((place, queue.append(waiter(place))))
            } else {
                let leaving = model.remove(at: Int(random.next() % UInt64(model.count)))
                #expect(queue.remove(leaving.index).place == leaving.place)
            }
            #expect(places(queue) == model.map(\.place))
            #expect(queue.ends?.oldest == model.first?.index && queue.ends?.newest == model.last?.index)
            #expect(queue.isEmpty == model.isEmpty)
        }
    }

    @Test("uses no more space than the largest number of simultaneous waiters needs")
    func room() {
        var queue = WaiterQueue()
        let first = queue.append(waiter(0))
        for place in 1..<1_000 {
            let place = queue.append(waiter(place))
            #expect(place == 1)
            _ = queue.remove(place)
        }
        _ = queue.remove(first)
        #expect(queue.isEmpty)
    }
}
