import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct BackoffTests {
    @Test(
        "After split votes, the range of the pause grows exponentially from the round trip, up to its limit",
        arguments: [(1, 0), (2, 30), (3, 150), (4, 500)] as [(UInt8, Int64)])
    func splitVotes(splits: UInt8, longest: Int64) {
        let pauses = (0..<1_000 as Range<UInt64>).map {
            Rules.splitDelay(after: splits, roundTrip: Nanoseconds(10), atMost: Nanoseconds(500), random: $0).count
        }
        #expect(pauses.min() == 0 && pauses.max() == longest)
    }

    @Test("With a short quarantine, a node is dialled at least three times before the quarantine can end")
    func shortQuarantine() {
        play(nodes: 1, { $0.quarantineLength = .init(.milliseconds(1_200)) }) { script in
            for _ in 0..<12 {
                script.awaitDial(0)
                script.disconnect(0)
            }
            #expect(script.nextDeadline - script.now == .milliseconds(400))
        }
    }

    @Test("Random pauses reach the end of their range, and not beyond")
    func pauses() {
        let fallbacks = [500_000_000, 500_000_001].map { Rules.fallbackDelay(.seconds(1), random: $0) }
        #expect(fallbacks == [.milliseconds(1_500), .seconds(1)])
        #expect(Rules.repairDelay(ttl: Nanoseconds(40), repairs: 0, random: 2) == Nanoseconds(1))
    }
}
