import SeededRandom
import Testing

@testable import RedlockCore

/// When a waiter tries again, by what it hears of other processes.
@Suite struct WatchTests {
    private static let policy = Policy(Parameters(nodes: 3))
    private static let window = Nanoseconds.milliseconds(1)

    private func moment(_ milliseconds: Int64 = 0) -> Moment {
        var moment = Moment(now: Instant(nanoseconds: 0) + .milliseconds(milliseconds), policy: Self.policy)
        moment.generator = SplitMix64(seed: 1)
        return moment
    }

    @Test("A process that gives way waits longer than any other can")
    func givingWay() {
        var watch = Watch(nodes: 3)
        var now = moment()
        for _ in 0..<20 {
            watch.giveWay(window: Self.window, at: &now)
            #expect(watch.backoff >= Self.window * (1 << Limits.wakeDoublings))
        }
    }

    @Test("News that leaves the resource free does not use up the back-off", arguments: [0, 1] as [Int64])
    func staysFree(milliseconds: Int64) {
        var watch = Watch(nodes: 3)
        var now = moment()
        watch.giveWay(window: Self.window, at: &now)
        let backoff = watch.backoff
        watch.hear(.free, from: 0, ours: nil, at: moment(milliseconds))
        #expect(watch.backoff == backoff)
    }

    /// A watch that hears all nodes, of which node 2 is the arbiter. The resource is taken, and the back-off is not zero.
    private func waiter() -> Watch {
        var watch = Watch(nodes: 3)
        var now = moment()
        (watch.confirmed, watch.arbiter) = (NodeSet(first: 3), 2)
        for node in 0..<3 { watch.hear(.taken(.seconds(60)), from: node, ours: nil, at: now) }
        watch.backOff(afterCollision: false, window: .seconds(1), at: &now)
        return watch
    }

    @Test(
        "A waiter skips its back-off only if it is called, and waits for the turn of an earlier request",
        arguments: [1, 2, 3] as [Int64])
    func calls(called: Int64) {
        var watch = waiter()
        let backoff = watch.backoff
        for node in 0..<3 {
            let call = Channel.Message.turn(Rank(arrival: .seconds(called)), .seconds(5), isEverywhere: false)
            watch.hear(call, from: node, ours: Rank(arrival: .seconds(2)), at: moment())
        }
        let pause = watch.nextAttempt(Self.policy.quorum) - moment().now
        #expect(backoff > .zero)
        // The turn lasts for 5 s, and its key is gone 2 ms later.
        let pauses: [Int64: Nanoseconds] = [1: .milliseconds(5_002) + backoff, 2: .zero, 3: backoff]
        #expect(pause == pauses[called])
        #expect(watch.arbiter == (called == 2 ? nil : 2))
    }

    @Test("Time in which the resource was free counts against the back-off", arguments: [1, 2_000] as [Int64])
    func passedOver(free: Int64) {
        var watch = waiter()
        let backoff = watch.backoff
        watch.hear(.released, from: 2, ours: nil, at: moment(10))
        watch.hear(.taken(.seconds(1)), from: 2, ours: nil, at: moment(10 + free))
        #expect(watch.backoff == max(backoff - .milliseconds(free), .zero))
    }

    @Test("Giving way ends as soon as another process takes the resource", arguments: [0, 1] as [Int64])
    func gaveWay(milliseconds: Int64) {
        var watch = waiter()
        var now = moment()
        watch.giveWay(window: Self.window, at: &now)
        watch.hear(.taken(.seconds(1)), from: 2, ours: nil, at: moment(milliseconds))
        #expect(watch.backoff <= Self.window)
    }

    @Test("After a refusal, the pause that was drawn for giving way does not apply any more")
    func refusedAfterGivingWay() {
        var watch = waiter()
        var now = moment()
        watch.giveWay(window: Self.window, at: &now)
        watch.backOff(afterCollision: false, window: .seconds(1), at: &now)
        let backoff = watch.backoff
        watch.hear(.taken(.seconds(1)), from: 2, ours: nil, at: now)
        #expect(watch.backoff == backoff)
    }

    @Test("The arbiter is asked first again after a grant, or after an attempt at all nodes", arguments: [false, true])
    func arbiterAgain(isGranted: Bool) {
        var watch = waiter()
        for _ in 0..<Limits.arbiterRefusals {
            #expect(watch.mayAskArbiterFirst)
            watch.countAttempt(asksArbiterFirst: true)
        }
        #expect(!watch.mayAskArbiterFirst)
        if isGranted { watch.easeBackOff() } else { watch.countAttempt() }
        #expect(watch.mayAskArbiterFirst)
    }

    @Test(
        "The names that kept an attempt out are forgotten at the next, and when giving way", arguments: [false, true])
    func takenNames(givesWay: Bool) {
        var watch = waiter()
        var now = moment()
        watch.takenNames = 0b10
        if givesWay { watch.giveWay(window: Self.window, at: &now) } else { watch.countAttempt() }
        #expect(watch.takenNames == 0)
    }

    @Test("A grant takes back one doubling of the back-off")
    func easing() {
        var watch = Watch(nodes: 3)
        var now = moment()
        for _ in 0..<2 { watch.backOff(afterCollision: true, window: Self.window, at: &now) }
        watch.easeBackOff()
        let pauses = (0..<100).map { _ in
            watch.backOff(afterCollision: false, window: Self.window, at: &now)
            return watch.backoff
        }
        #expect(pauses.contains { $0 > Self.window } && pauses.allSatisfy { $0 <= Self.window * 2 })
    }

    @Test("A node that is taken again says nothing about the nodes that cannot be heard")
    func takenAgain() {
        var forecast = Forecast(nodes: 3)
        let now = moment().now
        forecast.released(0, at: now)
        #expect(forecast.freeAt(Self.policy.quorum, heard: NodeSet(0)) == now)
        forecast.taken(0, for: .seconds(1), at: now)
        #expect(forecast.freeAt(Self.policy.quorum, heard: NodeSet(0)) == .distantFuture)
    }

    @Test("A refusal after a release says nothing about the nodes that cannot be heard")
    func refusedAgain() {
        var forecast = Forecast(nodes: 3)
        let now = moment().now
        forecast.released(0, at: now)
        forecast.voted(.heldByAnother, of: 0, remaining: .seconds(1), askedAt: now, at: now)
        #expect(forecast.freeAt(Self.policy.quorum, heard: NodeSet(0)) == .distantFuture)
    }

    @Test("A node that granted a refused attempt counts as free")
    func ownGrant() {
        var forecast = Forecast(nodes: 3)
        let now = moment().now
        for node in 0..<2 { forecast.voted(.granted, of: node, remaining: nil, askedAt: now, at: now) }
        #expect(forecast.freeAt(Self.policy.quorum, heard: NodeSet(first: 3)) == now)
    }

    @Test(
        "A release is taken for this process's own only once, and not after the node refused", arguments: [false, true])
    func ownRelease(isRefused: Bool) {
        var forecast = Forecast(nodes: 3)
        let now = moment().now
        forecast.echoing = NodeSet(0)
        if isRefused {
            forecast.voted(.heldByAnother, of: 0, remaining: nil, askedAt: now, at: now)
        } else {
            forecast.heardRelease(of: 0, at: now)
        }
        #expect(forecast.freeAt(Self.policy.quorum, heard: NodeSet(0)) == .distantFuture)
        forecast.heardRelease(of: 0, at: now)
        #expect(forecast.freeAt(Self.policy.quorum, heard: NodeSet(0)) == now)
    }

    @Test("Processes that give way draw different pauses, before and after others have had the resource")
    func drawnPauses() {
        var now = moment()
        let pauses = (0..<10).map { _ in
            var watch = Watch(nodes: 3)
            watch.confirmed = NodeSet(first: 3)
            watch.giveWay(window: Self.window, at: &now)
            let before = watch.backoff
            for node in 0..<2 { watch.hear(.taken(.seconds(1)), from: node, ours: nil, at: now) }
            return (before: before, after: watch.backoff)
        }
        #expect(Set(pauses.map(\.before)).count == 10 && Set(pauses.map(\.after)).count == 10)
    }

    @Test("What a slow vote says about a key counts from when it arrives")
    func slowVote() {
        var forecast = Forecast(nodes: 2)
        for (node, vote) in [Vote.granted, .heldByAnother].enumerated() {
            forecast.voted(vote, of: node, remaining: .seconds(1), askedAt: moment().now, at: moment(80).now)
        }
        #expect(forecast.freeAt == [moment(80).now, moment(1_082).now])
    }
}
