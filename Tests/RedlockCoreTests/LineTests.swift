import NodeModel
import Testing

@testable import RedlockCore

/// What a request says to the nodes' lines. RedlockTestingTests has the order that results.
@Suite("The place of a request in the lines")
struct LineTests {
    /// Nodes with lines, whose clocks were read a moment ago.
    private func play(nodes: Int = 3, _ change: (inout Parameters) -> Void = { _ in }, script: (Script) throws -> Void)
        rethrows
    {
        try RedlockCoreTests.play(nodes: nodes) {
            ($0.lines, $0.watchesClocks) = (NodeSet(first: $0.nodes), true)
            change(&$0)
        } script: { stage in
            for node in 0..<nodes { stage.serve(node) }
            try script(stage)
        }
    }

    /// Lets each node answer takes like this, until an attempt has asked all nodes with a place.
    private func stand(_ script: Script, _ answer: (Int) -> Answer) -> LinePlace? {
        for _ in 0..<1_000 {
            var place: LinePlace?
            for node in 0..<script.nodeCount {
                while let command = script.unanswered(node).first {
                    if command.isTake { place = command.line ?? place }
                    script.reply(node, command.isTake ? answer(node) : script.execute(command, on: node))
                }
            }
            if let place { return place }
            script.advance(by: .milliseconds(5))
        }
        return nil
    }

    @Test(
        "A take names the grace time, and has no rank if the clocks were not read lately", arguments: [0, 3] as [Int64])
    func firstTake(age: Int64) {
        play { script in
            script.pause(for: .seconds(age))
            script.acquire(wait: .seconds(60), mode: .shared)
            let place = script.sent(0).last?.line
            #expect(place?.grace == 200 && (place?.rank == .last) == (age > 0))
        }
    }

    @Test("A take that asks for no place is sent as a digest")
    func digestWithoutPlace() {
        play { script in
            script.acquire(wait: .seconds(60), attempts: 2)
            #expect(stand(script) { _ in .refused() }?.stay == 0)
            #expect(script.sent(0).allSatisfy { $0.spelling == .digest })
        }
    }

    @Test("A position in the line is reported once")
    func samePosition() {
        play { script in
            script.acquire(wait: .seconds(60))
            for _ in 0..<3 { _ = stand(script) { _ in .refused(.line(ahead: 1), milliseconds: 60_000) } }
            #expect(script.reports.count { if case .queued = $0 { true } else { false } } == 1)
        }
    }

    @Test("A release looks for the line that its take consulted, without a rank if no place is left")
    func releaseWithoutPlace() {
        play { script in
            let lock = script.acquire(wait: .seconds(60), mode: .shared)
            script.reply(0..<3, .granted)
            script.release(lock)
            #expect(script.sent(0).last?.line == LinePlace())
        }
    }

    @Test("A detached lease leaves a line with a token that deletes no key")
    func leavesWithOtherToken() {
        play { script in
            let lock = script.acquire(wait: .seconds(60), mode: .shared)
            script.reply(0..<2, .granted)
            script.detach(lock)
            let commands = script.sent(2).suffix(2)
            #expect(commands.map(\.isRelease) == [false, true] && Set(commands.map(\.token)).count == 2)
        }
    }

    @Test("A request without a place plans no renewal")
    func noRenewal() {
        var line = LineState()
        let now = Instant(nanoseconds: 0)
        line.renewsAt = now
        line.planRenewal(hasAskedAll: true, metReaders: false, at: now, Policy(Parameters(nodes: 3)))
        #expect(line.renewsAt == .distantFuture)
    }

    @Test("Only a leader reads lines, and only of nodes that keep them", arguments: [false, true], [0, 3])
    func readsLines(stepsDown: Bool, lines: Int) {
        play(nodes: 3, { $0.lines = NodeSet(first: lines) }) { script in
            let lock = script.acquire(stepsDown: stepsDown)
            script.reply(0..<3, .granted)
            var nodes = script.engine.nodes
            var batch = Batch(moment: script.moment)
            script.engine.requests.checkChallenge(to: Int(lock.place), by: nil, on: nodes.all, &nodes, &batch)
            let asks = !batch.directives.isEmpty
            #expect(asks == (stepsDown && lines > 0))
        }
    }

    @Test("A rank has 16 digits, and one that arrives beyond all clocks is still before the last")
    func ranks() {
        #expect(Rank("ff") == nil && Rank("ff00000000000001") != nil)
        let latest = Rank(arrival: .forever, random: 0xff)
        #expect(latest < .last && latest.priority == 0 && latest > Rank(arrival: .seconds(4_000_000_000)))
        #expect(LinePlace().admission == nil && !LinePlace().isCutOff)
    }

    @Test("A request counts as cut off for 5 s after a node timed out, although the node answers again")
    func slowNode() {
        let second = Answer.refused(.line(ahead: 1), milliseconds: 60_000)
        play { script in
            script.acquire(wait: .seconds(600))
            func isCutOff() -> Bool? { stand(script) { _ in second }?.isCutOff }
            #expect(isCutOff() == false)
            while !script.unanswered(2).contains(where: \.isTake) {
                for node in 0..<3 { script.serve(node) }
                script.advance(by: .milliseconds(5))
            }
            for node in 0...1 {
                while let command = script.unanswered(node).first {
                    script.reply(
                        node, command.isTake ? second : script.execute(command, on: node))
                }
            }
            script.advance(by: script.engine.policy.parameters.nodeTimeout)
            let timedOutAt = script.now
            _ = isCutOff()
            #expect(isCutOff() == true)
            while script.now < timedOutAt + Limits.slowAfterTimeout { _ = isCutOff() }
            #expect(isCutOff() == false)
        }
    }

    @Test("A request counts as cut off if it is first in line and has waited for the fallback delay")
    func passedUnseen() {
        play { script in
            let start = script.now
            script.acquire(wait: .seconds(600))
            for _ in 0..<12 {
                let place = stand(script) { _ in .refused(milliseconds: 300) }
                #expect(place?.isCutOff == (script.now - start >= script.engine.policy.parameters.fallbackDelay))
            }
            #expect(script.now - start > .seconds(1))
        }
    }

    @Test("A request that is cut off asks all nodes at once when it is called", arguments: [false, true])
    func asksAll(isCutOff: Bool) throws {
        try play { script in
            func refuse() -> LinePlace? { stand(script) { _ in .refused(milliseconds: 60_000) } }
            script.acquire(wait: .seconds(600))
            var place = refuse()
            for node in 0..<3 { script.listening(node) }
            repeat { place = refuse() } while place?.rank == .last || isCutOff && place?.isCutOff == false
            script.tell(2, .turn(try #require(place).rank, .seconds(1), isEverywhere: true))
            #expect((0..<3).map { script.unanswered($0).contains(where: \.isTake) } == [isCutOff, isCutOff, true])
        }
    }

    @Test("A request that a quorum has called does not wait for the arbiter")
    func calledByOthers() {
        var watch = Watch(nodes: 3)
        let moment = Moment(now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 3)))
        (watch.confirmed, watch.arbiter) = (NodeSet(first: 3), 2)
        let rank = Rank(arrival: .seconds(1))
        for node in 0...1 {
            watch.hear(.turn(rank, .seconds(1), isEverywhere: false), from: node, ours: rank, at: moment)
        }
        let (next, now) = (watch.nextAttempt(moment.policy.quorum), moment.now)
        #expect(next == now)
    }

    @Test("A rank is the time of the median clock")
    func median() {
        RedlockCoreTests.play(nodes: 5, { ($0.lines, $0.watchesClocks) = (NodeSet(first: $0.nodes), true) }) { script in
            for node in 0..<5 {
                script.setClock(node, by: .seconds(Int64(100 * node)))
                script.serve(node)
            }
            let arrival = Nanoseconds.seconds(1_700_000_200) + Nanoseconds(script.now.nanoseconds)
            script.acquire(wait: .seconds(60))
            let error = (stand(script) { _ in .refused(milliseconds: 60_000) }?.rank.arrival ?? .zero) - arrival
            #expect(abs(error.count) < Nanoseconds.milliseconds(1).count)
        }
    }

    @Test("Only the release of a hold that was not brief looks for a line", arguments: [false, true])
    func briefHold(isLong: Bool) {
        play { script in
            let lock = script.acquire()
            for node in 0..<3 { script.serve(node) }
            script.advance(by: Limits.briefHold + Nanoseconds(isLong ? 1 : 0))
            script.release(lock)
            #expect((script.sent(0).last?.line != nil) == isLong)
        }
    }

    @Test("Without lines, the release of a long hold looks for none")
    func noLines() {
        RedlockCoreTests.play { script in
            let lock = script.hold()
            script.advance(by: Limits.briefHold * 2)
            script.release(lock)
            #expect(script.sent(0).last?.usesLine == false)
        }
    }

    @Test("One node that calls a permit free is enough to ask for it at once")
    func freePermit() {
        var attempt = Attempt(
            number: 1, token: Token(number: 1), start: Instant(nanoseconds: 0), tally: Tally(nodes: 3))
        attempt.countFreePermits([false, false])
        #expect(!attempt.hasFreePermit)
        attempt.countFreePermits([false, true])
        #expect(attempt.hasFreePermit)
    }

    @Test("A request without a wait tries a limited number of permits that nodes call free")
    func permitTries() {
        RedlockCoreTests.play(nodes: 1) { script in
            let lock = script.acquire(mode: .permit(0, of: 2))
            for _ in 0..<Limits.permitTries {
                #expect(script.refusal(of: lock) == nil)
                script.reply(0, .refused(.permitTaken(free: [true, true]), milliseconds: 60_000))
                script.reply(0, .missing)
                script.advance(by: .milliseconds(10))
            }
            #expect(script.refusal(of: lock)?.attempts == Int(Limits.permitTries))
        }
    }

    @Test(
        "A waiter that only the arbiter refuses renews its places at all nodes before they expire",
        arguments: [100, 1_000, 60_000] as [Int64])
    func renewal(retryDelay: Int64) throws {
        try play({ $0.retryDelay = .milliseconds(retryDelay) }) { script in
            // The holder's key seems to expire again and again.
            func refuse() -> LinePlace? { stand(script) { _ in .refused(.line(ahead: 1), milliseconds: 700) } }
            script.acquire(wait: .seconds(600))
            _ = refuse()
            for node in 0..<3 { script.listening(node) }
            _ = refuse()
            script.tell(2, .released)
            var (asked, askedAt) = (0, script.now)
            for _ in 0..<30 {
                let stay = Nanoseconds.milliseconds(Int64(try #require(refuse()).stay))
                #expect(script.now - askedAt < stay)
                if script.asked[0] > asked { (asked, askedAt) = (script.asked[0], script.now) }
            }
            #expect(script.asked[2] > script.asked[0] + 5, "some attempts ask only the arbiter")
        }
    }

    @Test("The first take that asks for a place on a connection has the source of its script")
    func firstPlace() {
        play { script in
            func spellings() -> [Command.Spelling] {
                (0..<2).compactMap { _ in
                    _ = stand(script) { _ in .refused(milliseconds: 60_000) }
                    return script.sent(0).last(where: \.isTake)?.spelling
                }
            }
            let first = script.acquire(wait: .seconds(600))
            #expect(spellings() == [.source, .digest])
            script.disconnect(1)
            #expect(spellings() == [.digest, .digest])
            script.connected(1)
            #expect(spellings().contains(.source) && spellings() == [.digest, .digest])
            while !script.unanswered(2).contains(where: \.isTake) {
                for node in 0..<3 { script.serve(node) }
                script.advance(by: .milliseconds(5))
            }
            _ = stand(script) { $0 < 2 ? .refused(milliseconds: 60_000) : .error("NOSCRIPT") }
            #expect(spellings() == [.source, .digest], "the scripts were flushed")
            script.cancel(first)
            script.acquire(wait: .seconds(600), mode: .shared)
            #expect(spellings().contains(.source) && spellings() == [.digest, .digest])
        }
    }

    @Test("While nothing is subscribed to, the source of the script is sent with the second attempt, and not the first")
    func sourceWithoutWatch() {
        play { script in
            script.acquire(wait: .seconds(600))
            // The attempt fails by time-outs, so the request does not subscribe.
            script.advance(by: script.engine.policy.parameters.nodeTimeout)
            script.refuse(0..<3)
            _ = stand(script) { _ in .refused(milliseconds: 60_000) }
            #expect(script.sent(0).filter(\.isTake).map(\.spelling) == [.digest, .source])
        }
        play { script in
            script.acquire(wait: .seconds(600), mode: .shared)
            #expect(script.sent(0).last?.line?.stay ?? 0 > 0 && script.sent(0).last?.spelling == .digest)
        }
    }

    @Test("A waiter that has no rank has no places to renew, and asks the arbiter first however long it has waited")
    func noRank() {
        RedlockCoreTests.play({ $0.lines = NodeSet(first: $0.nodes) }) { script in
            script.acquire(wait: .seconds(600))
            // No node reports its clock.
            for _ in 0..<400 {
                for node in 0..<3 {
                    while !script.unanswered(node).isEmpty { script.refuse(node) }
                    script.listening(node)
                }
                script.advance(by: .milliseconds(5))
            }
            let before = script.asked
            script.tell(2, .released)
            script.advance(by: .milliseconds(10))
            #expect(script.asked == [before[0], before[1], before[2] + 1])
        }
    }

    @Test("The other nodes are told that the arbiter has granted")
    func admittedByArbiter() throws {
        try play { script in
            func refuse() -> LinePlace? { stand(script) { _ in .refused(.line(ahead: 1), milliseconds: 60_000) } }
            script.acquire(wait: .seconds(600))
            _ = refuse()
            for node in 0..<3 { script.listening(node) }
            script.tell(2, .turn(try #require(refuse()).rank, .seconds(1), isEverywhere: true))
            #expect(script.unanswered(2).last?.line?.admission == nil)
            script.serve(2)
            #expect(script.unanswered(0).last?.line?.admission == .arbiter)
        }
    }

    @Test("A request passes a lasting reservation after half of its remaining wait")
    func patience() {
        play { script in
            func refuse() -> LinePlace? {
                stand(script) { _ in .refused(.line(ahead: 1, isReserved: true), milliseconds: 60_000) }
            }
            let lock = script.acquire(wait: .seconds(10))
            _ = refuse()
            for node in 0..<3 { script.listening(node) }
            while refuse().map({ $0.admission != .patience }) == true {}
            let line = script.machine(of: lock).attempt?.line
            #expect(line?.passesAt == script.machine(of: lock).attempt?.start)
            let later = (1...2).map { _ in stand(script) { _ in .refused(milliseconds: 60_000) }?.admission }
            #expect(later == [.patience, nil], "it does not pass the line behind an ordinary holder")
        }
    }

    @Test("After an outage a request leaves the lines, and reports no place")
    func outage() {
        play { script in
            let lock = script.acquire(wait: .seconds(600))
            for node in 0..<3 { script.refuse(node) }
            let place = stand(script) { _ in .error("LOADING") }
            #expect(place?.stay ?? 0 > 0)
            #expect(script.machine(of: lock).attempt?.line?.nodes.isEmpty == true)
            while !script.unanswered(0).contains(where: \.isTake) {
                for node in 0..<3 { script.serve(node) }
                script.advance(by: .milliseconds(5))
            }
            #expect(script.machine(of: lock).attempt?.line?.nodes.isEmpty == true)
            #expect(!script.reports.contains { if case .queued = $0 { true } else { false } })
        }
    }

    @Test(
        "A request that readers keep out asks all nodes next, because readers skip the arbiter",
        arguments: [false, true])
    func keptOutByReaders(metReaders: Bool) {
        let (now, later) = (Instant(nanoseconds: 0), Instant(nanoseconds: 1_000))
        var line = LineState(place: LinePlace(stay: 1), renewsAt: later)
        line.planRenewal(hasAskedAll: false, metReaders: metReaders, at: now, Policy(Parameters(nodes: 3)))
        #expect(line.renewsAt == (metReaders ? now : later))
    }

    @Test("A request takes a place only if its wait is worth it", arguments: [0, 1] as [Int64])
    func shortWait(excess: Int64) {
        play { script in
            script.acquire(wait: Limits.shortestWatchedWait + Nanoseconds(excess), mode: .shared)
            #expect((script.sent(0).last?.line?.stay == 0) == (excess == 0))
        }
    }

    @Test("A request takes no place while failures that come after its refusals leave no quorum")
    func lateOutage() {
        play { script in
            script.acquire(wait: .seconds(600))
            script.refuse(0)
            script.reply(1..<3, .error("OOM"))
            #expect(stand(script) { _ in .refused(milliseconds: 1) }?.stay == 0)
            #expect(stand(script) { _ in .refused(milliseconds: 1) }?.stay ?? 0 > 0, "the nodes are well again")
        }
    }

    @Test("Clocks that are not watched are read for a rank, at most once a second")
    func unwatchedClocks() {
        RedlockCoreTests.play(nodes: 1, { ($0.lines, $0.retryDelay) = (NodeSet(0), .milliseconds(10)) }) { script in
            script.acquire(wait: .seconds(600))
            for _ in 0..<3 { _ = stand(script) { _ in .refused(milliseconds: 1) } }
            #expect(script.now < Instant(nanoseconds: 0) + .seconds(2))
            #expect(script.operations(0).count { $0 == .ask(.clock) } == 1)
        }
    }

    @Test("A leader looks for a higher priority at once only if it has waited", arguments: [false, true])
    func leaderLooks(hasWaited: Bool) {
        play { script in
            let lock = script.acquire(wait: .seconds(600), stepsDown: true)
            if hasWaited { _ = stand(script) { _ in .refused(milliseconds: 1) } }
            while !script.isGranted(lock) {
                script.advance(by: .milliseconds(5))
                for node in 0..<3 { script.serve(node) }
            }
            #expect(script.operations(0).contains(.ask(.key)) == hasWaited)
        }
    }

    @Test("A leader steps down only if a quorum has a higher priority in its lines")
    func challenge() {
        play { script in
            let lock = script.acquire(stepsDown: true)
            for node in 0..<3 { script.serve(node) }
            let rank = Rank(priority: 1, arrival: .seconds(1))
            var report = KeyReport()
            report.line = [LineEntry(rank: rank, want: .whole)]
            for node in 0..<2 {
                script.listening(node)
                script.serve(node)
                #expect(script.steppingDown == [])
                script.tell(node, .wanted(rank))
                script.reply(node, .key(report))
            }
            #expect(script.steppingDown == [lock])
        }
    }

    @Test("Leaders step down twice for the same request, and again when they have forgotten it")
    func uselessChallenge() {
        play(nodes: 1) { script in
            func stepsDown(for seconds: Int64...) -> Bool {
                let lock = script.acquire(wait: .seconds(600), stepsDown: true)
                while !script.isGranted(lock) {
                    script.advance(by: .milliseconds(1))
                    script.serve(0)
                }
                script.listening(0)
                script.serve(0)
                var report = KeyReport()
                report.line = seconds.map { LineEntry(rank: Rank(priority: 1, arrival: .seconds($0)), want: .whole) }
                script.tell(0, .wanted(report.line[0].rank))
                script.reply(0, .key(report))
                script.release(lock)
                script.serve(0)
                return script.steppingDown.contains(lock)
            }
            #expect((0..<3).map { _ in stepsDown(for: 1) } == [true, true, false])
            #expect(stepsDown(for: 1, 2), "it hides no other request")
            for other in 3..<Int64(Limits.rememberedStepDowns) { _ = stepsDown(for: other) }
            #expect(!stepsDown(for: 1))
            #expect(stepsDown(for: 2) && stepsDown(for: 1))
        }
    }

    @Test("A request that ends leaves the line of each node that has refused it")
    func leaving() {
        play { script in
            let lock = script.acquire(wait: .seconds(600))
            _ = stand(script) { _ in .refused(milliseconds: 60_000) }
            #expect(script.machine(of: lock).attempt?.line?.nodes == NodeSet(first: 3))
            script.cancel(lock)
            #expect((0..<3).allSatisfy { script.unanswered($0).last?.line?.stay == 0 })
        }
    }

    @Test(
        "A request that has queued in its process for a retry delay asks all nodes at once", arguments: [false, true])
    func queuedInProcess(isLong: Bool) {
        play { script in
            let first = script.acquire(wait: .seconds(600))
            _ = stand(script) { _ in .refused(milliseconds: 60_000) }
            for node in 0..<3 { script.listening(node) }
            script.tell(2, .released)
            while !script.isGranted(first) {
                for node in 0..<3 { script.serve(node) }
                script.advance(by: .milliseconds(1))
            }
            script.acquire(wait: .seconds(600))
            script.advance(by: script.engine.policy.parameters.retryDelay - Nanoseconds(isLong ? 0 : 1))
            script.release(first)
            #expect((0..<3).count { script.unanswered($0).contains(where: \.isTake) } == (isLong ? 3 : 1))
        }
    }

    @Test("A lease leaves the line of a node that was stalled when it was won")
    func stalledAtGrant() throws {
        try play(nodes: 4) { script in
            let lock = script.acquire(wait: .seconds(600))
            let place = stand(script) { _ in .refused(milliseconds: 60_000) }
            let rank = try #require(place).rank
            // Node 3 stalls in a renewal, and the next attempt wins.
            while !script.isGranted(lock) {
                let isStalled = !script.engine.nodes.isResponsive(3)
                for node in 0..<3 {
                    while let command = script.unanswered(node).first {
                        let answer = command.isTake && !isStalled ? Answer.refused(milliseconds: 60_000) : nil
                        script.reply(node, answer ?? script.execute(command, on: node))
                    }
                }
                script.advance(by: .milliseconds(5))
            }
            #expect(script.machine(of: lock).attempt?.asked == NodeSet(first: 3))
            script.release(lock)
            #expect(script.sent(3).last?.line == LinePlace(rank: rank))
        }
    }

    @Test(
        "A hand-over inside a process is announced, and its take consults the lines, though no rival is known",
        arguments: [[], ["a", "b"]])
    func handOver(names: [String]) {
        play { script in
            let locks = (0..<3).map { _ in script.acquire(wait: .seconds(600), names: names) }
            for lock in locks.dropLast() {
                for node in 0..<3 { script.serve(node) }
                script.release(lock)
                let commands = (0..<3).flatMap(script.unanswered)
                #expect(commands.count { $0.isRelease && $0.notice == .everywhere } == 1)
                #expect(commands.count { $0.isTake && $0.usesLine } == 3)
            }
        }
    }

    @Test(
        "Lines are used unless the other stores make a quorum, and a node with a line announces the release",
        arguments: [("rrrpp", 2, true), ("pprrr", 4, true), ("rrpp", 1, true), ("rpp", 2, false), ("ppr", 2, false)])
    func mixedStores(list: String, announcer: Int, hasLines: Bool) {
        play(nodes: list.count) {
            $0.adapt(to: list.map { $0 == "r" ? .redis : .postgreSQL })
            #expect($0.hasLines == hasLines)
        } script: { script in
            let lock = script.acquire()
            for node in 0..<list.count { script.serve(node) }
            script.release(lock)
            #expect(script.unanswered(announcer).first?.notice == .everywhere)
        }
    }

    @Test("While the list of nodes changes, lines are used only if both lists have them", arguments: [false, true])
    func twoLists(isFromRedis: Bool) {
        var parameters = Parameters(nodes: 4)
        parameters.lists = [NodeSet(0), NodeSet(first: 4).subtracting(NodeSet(0))]
        parameters.adapt(to: [isFromRedis ? .redis : .postgreSQL, .redis, .redis, .redis])
        #expect(parameters.hasLines == isFromRedis)
    }

    enum End: CaseIterable {
        case minimumHold, marker, ticket
    }

    @Test(
        "A lease that keeps its keys at its end leaves the line of a node that has not granted", arguments: End.allCases
    )
    func endWithKeys(end: End) throws {
        try play { script in
            let lock = script.acquire(wait: .seconds(600), minimumHold: end == .minimumHold ? .seconds(5) : nil)
            let place = stand(script) { _ in .refused(milliseconds: 1) }
            let rank = try #require(place).rank
            while !script.isGranted(lock) {
                script.advance(by: .milliseconds(5))
                for node in 0..<2 { script.serve(node) }
                while !script.unanswered(2).isEmpty { script.refuse(2) }
            }
            script.beginWork(lock)
            switch end {
            case .minimumHold: script.release(lock)
            case .marker: script.finish(lock, .succeeded, remembered: .seconds(5))
            case .ticket: script.detach(lock)
            }
            #expect((0..<3).map { script.leaves($0, rank) } == [false, false, true])
            for node in 0..<3 { script.serve(node) }
            #expect(script.hasKey(0))
        }
    }

    @Test("A waiter that finds its work done leaves the lines")
    func doneMeanwhile() throws {
        try play { script in
            let lock = script.acquire(wait: .seconds(600), mode: .once)
            let place = stand(script) { _ in .refused(milliseconds: 1) }
            let rank = try #require(place).rank
            _ = stand(script) { _ in .refused(.done, milliseconds: 60_000) }
            #expect(script.refusal(of: lock)?.reason == .alreadyDone)
            #expect((0..<3).allSatisfy { script.leaves($0, rank) })
        }
    }

    @Test("A request that takes a new rank gives up its old place", arguments: [1, 3])
    func newRank(fallbackDelay: Int64) throws {
        try play {
            $0.fallbackDelay = .seconds(fallbackDelay)
        } script: { script in
            func refuse() -> LinePlace? { stand(script) { _ in .refused(milliseconds: 60_000) } }
            script.acquire(wait: .seconds(600))
            let old = try #require(refuse()).rank
            for node in 0..<3 { script.setClock(node, by: .seconds(-10)) }
            for _ in 0..<10 where !script.leaves(0, old) { _ = refuse() }
            #expect(refuse()?.rank != old && (0..<3).allSatisfy { script.leaves($0, old) })
        }
    }

    @Test("A request with a priority keeps its rank when clocks are set")
    func keptRank() throws {
        try play { script in
            func refuse() -> Rank? { stand(script) { _ in .refused(milliseconds: 60_000) }?.rank }
            script.acquire(wait: .seconds(600), priority: 1)
            let first = try #require(refuse())
            for node in 0..<3 { script.setClock(node, by: .seconds(-10)) }
            let later = (0..<10).map { _ in refuse() }
            #expect(first.priority == 1 && Set(later) == [first])
        }
    }

    @Test("Without lines, tasks that take turns leave a gap after each fallback delay")
    func gaps() {
        RedlockCoreTests.play(nodes: 1) { script in
            let locks = (0..<7).map { _ in script.acquire(wait: .seconds(600)) }
            var gaps: [Bool] = []
            for (lock, next) in zip(locks, locks.dropFirst()) {
                script.serve(0)
                script.advance(by: .milliseconds(600))
                script.release(lock)
                script.serve(0)
                gaps.append(!script.isGranted(next))
                if gaps.last == true { script.advance(by: Limits.handOverGap) }
            }
            #expect(gaps == [false, false, true, false, false, true])
        }
    }

    @Test(
        "After a gap that the deadline of the next task cuts to a third, the next gap comes after a third of the time",
        arguments: [300, 360])
    func shortGap(hold: Int64) {
        RedlockCoreTests.play(nodes: 1) { script in
            let locks = [600_000, 600_000, 1_050, 600_000].map { script.acquire(wait: .milliseconds($0)) }
            for (lock, (gap, hold)) in zip(locks, [(0, 0), (0, 1_000), (50, hold)]) {
                script.advance(by: .milliseconds(Int64(gap)))
                script.serve(0)
                script.advance(by: .milliseconds(hold))
                script.release(lock)
                script.serve(0)
            }
            #expect(script.isGranted(locks[3]) == (hold == 300))
        }
    }

    @Test("A leader asks for no line if its subscription is refused, and does not listen without lines")
    func leaderWithoutSubscription() {
        play { script in
            script.acquire(stepsDown: true)
            for node in 0..<3 { script.serve(node) }
            script.listening(0, confirming: false)
            script.push(0, .refused("NOPERM"))
            #expect(!script.operations(0).contains(.ask(.key)))
        }
        RedlockCoreTests.play { script in
            script.acquire(stepsDown: true)
            script.reply(0..<3, .granted)
            #expect(!script.isBeingListenedTo(0))
        }
    }

    @Test(
        "A leader steps down for a higher priority only, and if the reports are at most half a fallback delay apart",
        arguments: [(2, 500, true), (2, 501, false), (1, 0, false)] as [(UInt8, Int64, Bool)])
    func challengeBounds(priority: UInt8, gap: Int64, stepsDown: Bool) {
        play { script in
            let lock = script.acquire(stepsDown: true, priority: 1)
            for node in 0..<3 { script.serve(node) }
            var report = KeyReport()
            report.line = [LineEntry(rank: Rank(priority: priority, arrival: .seconds(1)), want: .whole)]
            for node in 0..<2 {
                if node == 1 { script.advance(by: .milliseconds(gap)) }
                script.listening(node)
                script.reply(node, .key(report))
            }
            #expect(script.steppingDown == (stepsDown ? [lock] : []))
        }
    }

    @Test("A request that has no fresh clocks asks for its rank after the longest retry delay")
    func rankSoon() {
        RedlockCoreTests.play({ ($0.lines, $0.retryJitter) = (NodeSet(first: $0.nodes), .milliseconds(30)) }) {
            script in
            script.acquire(wait: .seconds(600), mode: .shared)
            for node in 0..<2 { while !script.unanswered(node).isEmpty { script.refuse(node) } }
            #expect(script.lastRefusal?.presence?.nextAttempt == script.now + .milliseconds(130))
        }
    }

    @Test("Each attempt but the last takes a place", arguments: [1, 2])
    func lastAttempt(attempts: Int) {
        play { script in
            script.acquire(wait: .seconds(600), attempts: attempts, mode: .shared)
            #expect((script.sent(0).last?.line?.stay == 0) == (attempts == 1))
        }
    }

    @Test("A refusal says whether the request stands outside of the lines", arguments: [false, true])
    func outside(isOutage: Bool) {
        play { script in
            script.acquire(wait: .seconds(600), mode: .shared)
            script.reply(0..<3, isOutage ? .error("OOM") : .refused(milliseconds: 60_000))
            let presences = script.reports.compactMap {
                if case .refused(_, let refusal, _, _) = $0 { refusal.presence?.isOutside } else { nil }
            }
            #expect(presences == [isOutage])
        }
    }

    @Test("A clock is read for a rank again after exactly one interval")
    func sampleInterval() {
        RedlockCoreTests.play(nodes: 1, { $0.lines = NodeSet(0) }) { script in
            for name in ["a", "b"] {
                script.acquire(name, mode: .shared)
                script.serve(0)
                script.advance(by: Nodes.sampleInterval)
            }
            #expect(script.operations(0).count { $0 == .ask(.clock) } == 2)
        }
    }

    @Test(
        "A first place lasts for two fallback delays and two grace times, and is renewed after the shorter delay",
        arguments: [(70, 70), (5_000, 1_000)] as [(Int64, Int64)])
    func firstRenewal(retryDelay: Int64, renewal: Int64) {
        play({ $0.retryDelay = .milliseconds(retryDelay) }) { script in
            let line = script.machine(of: script.acquire(wait: .seconds(600), mode: .shared)).attempt?.line
            #expect(line?.place.stay == 2_400 && line?.renewsAt == script.now + .milliseconds(renewal))
        }
    }

    @Test("A node counts as failing until it has granted or refused")
    func failingUntilAnswer() {
        play(nodes: 5, { ($0.retryDelay, $0.retryJitter) = (.milliseconds(5), .zero) }) { script in
            let lock = script.acquire(wait: .seconds(600), mode: .shared)
            script.reply(3..<5, .error("OOM"))
            for attempt in 1...2 {
                if attempt == 2 { script.serve(3) }
                for node in 0..<3 { while !script.unanswered(node).isEmpty { script.refuse(node) } }
                script.advance(by: .milliseconds(10))
            }
            #expect(script.machine(of: lock).attemptNumber == 3)
            #expect(script.machine(of: lock).attempt?.line?.failing == NodeSet(4))
        }
    }

    @Test("After an outage a request is outside the lines, although a reservation kept it out before")
    func outsideAfterReservation() {
        play { script in
            script.acquire(wait: .seconds(600))
            _ = stand(script) { _ in .refused(.line(ahead: 1, isReserved: true), milliseconds: 60_000) }
            _ = stand(script) { _ in .error("LOADING") }
            #expect(script.lastRefusal?.presence?.isOutside == true)
        }
    }

    @Test("A request that ends after only the arbiter was asked leaves the lines of all nodes")
    func leavesAllLines() throws {
        try play { script in
            let second = Answer.refused(.line(ahead: 1), milliseconds: 60_000)
            let lock = script.acquire(wait: .seconds(600))
            _ = stand(script) { _ in second }
            for node in 0..<3 { script.listening(node) }
            let rank = try #require(stand(script) { _ in second }).rank
            script.tell(2, .turn(rank, .seconds(1), isEverywhere: true))
            script.cancel(lock)
            #expect(
                (0..<3).allSatisfy { script.sent($0).last?.isRelease == true && script.sent($0).last?.line?.stay == 0 })
        }
    }

    @Test("The release of a lease has its rank while a node that did not grant may keep its place")
    func releaseWithPlace() {
        play { script in
            let lock = script.acquire(wait: .seconds(60), mode: .shared)
            let rank = script.sent(2).last?.line?.rank
            script.reply(0..<2, .granted)
            script.release(lock)
            #expect(rank != .last && script.sent(2).last?.line?.rank == rank)
        }
    }

    @Test("Clocks are read again for a rank if they are old now, although they were fresh when the request came")
    func oldClocks() {
        play { script in
            let requestedAt = script.now
            script.pause(for: .seconds(3))
            var nodes = script.engine.nodes
            var batch = Batch(moment: script.moment)
            _ = nodes.wallClock(at: requestedAt, &batch)
            #expect(batch.directives.count == 3)
        }
    }

    @Test("After reports that came too far apart, a leader counts anew from the last one")
    func challengeAnew() {
        play { script in
            let lock = script.acquire(stepsDown: true, priority: 1)
            for node in 0..<3 { script.serve(node) }
            var report = KeyReport()
            report.line = [LineEntry(rank: Rank(priority: 2, arrival: .seconds(1)), want: .whole)]
            for node in 0..<3 {
                if node == 1 { script.advance(by: .milliseconds(501)) }
                script.listening(node)
                script.reply(node, .key(report))
            }
            #expect(script.steppingDown == [lock])
        }
    }

    @Test("While something is subscribed to, a first attempt that asks for a place has the source of its script")
    func sourceWithWatch() {
        play { script in
            script.acquire("other", wait: .seconds(600))
            _ = stand(script) { _ in .refused(milliseconds: 60_000) }
            script.acquire(wait: .seconds(600), mode: .shared)
            #expect(script.sent(0).last?.spelling == .source)
        }
    }

    @Test("A request that gets a new rank asks all nodes at once, because it has left their lines")
    func newRankRenews() throws {
        try play { script in
            let lock = script.acquire(wait: .seconds(600))
            let old = try #require(stand(script) { _ in .refused(milliseconds: 60_000) }).rank
            for node in 0..<3 { script.setClock(node, by: .seconds(-10)) }
            for _ in 0..<2_000 where script.machine(of: lock).attempt?.line?.place.rank == old {
                for node in 0..<3 {
                    while let command = script.unanswered(node).first {
                        script.reply(
                            node, command.isTake ? .refused(milliseconds: 300) : script.execute(command, on: node))
                    }
                }
                script.advance(by: .milliseconds(5))
            }
            let attempt = try #require(script.machine(of: lock).attempt)
            #expect(attempt.line?.place.rank != old && attempt.line?.renewsAt == attempt.start)
        }
    }

    @Test("A leader does not read the line of a node that refuses its subscription")
    func noLookWithoutSubscription() {
        play { script in
            script.acquire(stepsDown: true)
            for node in 0..<3 { script.serve(node) }
            script.listening(0, confirming: false)
            script.push(0, .refused("NOPERM"))
            #expect(!script.operations(0).contains(.ask(.key)))
        }
    }
}

extension Script {
    /// Whether the node was told to delete the place with this rank.
    fileprivate func leaves(_ node: Int, _ rank: Rank) -> Bool {
        sent(node).contains { $0.verb == .release() && $0.line == LinePlace(rank: rank) }
    }
}
