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
}
