import RedlockSimulation
import Testing

@testable import RedlockCore

/// The small values that pass between the core and the links, and the arithmetic at its bounds.
@Suite struct ContractValueTests {
    private let origin = Instant(nanoseconds: 0)

    @Test("A number after another prefix is no count of permits")
    func foreignPermits() {
        let bytes = [UInt8]("another:permits 5".utf8)
        #expect(StoredValue(bytes) == .other(bytes))
    }

    @Test("Seconds are rounded up")
    func seconds() {
        #expect([0, 1, 1_000_000_000, 1_000_000_001].map { Nanoseconds($0).secondsRoundedUp } == [0, 1, 1, 2])
    }

    @Test("Requests are equal if their options are")
    func requests() {
        let requests = [1, 1, 2].map { AcquireRequest(key: [1], ttl: .zero, deadline: origin, maximumAttempts: $0) }
        #expect(requests[0] == requests[1] && requests[0] != requests[2])
    }

    @Test("A new list of one node counts like any other")
    func listOfOne() {
        let quorum = Quorum(nodes: 4, lists: [NodeSet(first: 3), NodeSet(3)])
        #expect(quorum.isMetInOneList(by: NodeSet(3)))
        #expect(quorum.spare(among: NodeSet(first: 4)) == 0)
        #expect(Quorum(nodes: 3, lists: []).spare(among: NodeSet(first: 3)) == 1)
    }

    @Test("Random pauses reach the end of their range, and not beyond")
    func pauses() {
        let fallbacks = [500_000_000, 500_000_001].map { Rules.fallbackDelay(.seconds(1), random: $0) }
        #expect(fallbacks == [.milliseconds(1_500), .seconds(1)])
        #expect(Rules.repairDelay(ttl: Nanoseconds(40), repairs: 0, random: 2) == Nanoseconds(1))
    }

    @Test("The last number of a clock is plausible, and the last number of all is not")
    func lastNumbers() {
        #expect(Rules.isPlausible(number: Limits.fencingProposal, proposed: 0, isConfirmed: false))
        #expect(
            Rules.highestPlausible(among: [Limits.highestFencingToken, Limits.highestFencingToken, 1], spare: 1) == 1)
    }

    @Test("A client's wall clock may gain exactly the drift", arguments: [12_000, 12_001] as [Int64])
    func clientGain(gain: Int64) {
        var clocks = ClientClocks()
        let policy = Policy(Parameters(nodes: 1))
        _ = clocks.detectGain(wall: 0, at: Context(now: origin, policy: policy))
        let found = clocks.detectGain(wall: 1_000_000 + gain, at: Context(now: origin + .seconds(1), policy: policy))
        #expect((found != nil) == (gain > 12_000))
    }

    @Test("A sum of pauses ends with the last of the longest")
    func sumOfPauses() {
        var pauses = Pauses()
        #expect(pauses.sum(since: origin, atLeast: .zero) == nil)
        for (start, length) in [(10, 2), (20, 2), (30, 1)] as [(Int64, Int64)] {
            pauses.expectCall(at: origin + .seconds(start))
            pauses.detectPause(at: origin + .seconds(start + length))
        }
        #expect(
            pauses.sum(since: origin, atLeast: .zero) == Pauses.Sum(length: .seconds(5), end: origin + .seconds(22)))
    }

    @Test("Deadlines that were moved anywhere in a deep heap come out in order")
    func movedDeadlines() {
        var (queue, random) = (DeadlineQueue(), SplitMix64(seed: 1))
        for _ in 0..<10 {
            for step in 0..<300 { queue.set(step % 100, to: Instant(nanoseconds: Int64(random.next() % 1_000))) }
            var order: [Instant] = []
            while let (deadline, index) = queue.first {
                order.append(deadline)
                queue.set(index, to: .distantFuture)
            }
            #expect(order == order.sorted())
        }
    }
}
