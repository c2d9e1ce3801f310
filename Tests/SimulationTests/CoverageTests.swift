import RedlockCore
import Testing

@testable import RedlockSimulation

@Suite("Coverage")
struct CoverageTests {
    private static let grant = Coverage.Situation(.asking, .take(milliseconds: 1), .granted, isLate: false)
    private static let lateGrant = Coverage.Situation(.givenUp, .take(milliseconds: 1), .granted, isLate: true)

    @Test("names what was not reached, and counts a pair of situations beside the two")
    func situations() {
        var coverage = Coverage()
        #expect(coverage.missing.count == Coverage.possibleCount)
        #expect(coverage.missing.contains("take/granted/late when givenUp"))
        coverage.insert(Self.grant, after: nil)
        coverage.insert(Self.lateGrant, after: Self.grant)
        #expect(coverage.count == 3 && coverage.missing.count == Coverage.possibleCount - 2)
        #expect(!coverage.missing.contains("take/granted/late when givenUp"))
    }

    @Test("a threshold counts within a millisecond, on each side")
    func thresholds() {
        var coverage = Coverage()
        coverage.insert(.takeAtExpiry, left: 1_000_001)
        #expect(coverage.count == 0)
        coverage.insert(.takeAtExpiry, left: 1_000_000)
        #expect(coverage.missing.filter { $0.hasPrefix("a take") } == ["a take just after the key expires"])
    }

    @Test("a corpus keeps only schedules that reach something new, and the latest at its limit")
    func corpus() {
        var (corpus, reached) = (Corpus(), Coverage())
        #expect(corpus.variant(0, .tolerated) == nil)
        corpus.offer(Schedule(seed: 0), reached)
        #expect(corpus.schedules.isEmpty)
        corpus.offer(Schedule(seed: 0), reached, tookNewBranch: true)
        #expect(corpus.schedules.count == 1)
        let situations = Coverage.Stage.allCases.flatMap { stage in
            [Answer.granted, .missing, .refused(), .tooLow(1)].map {
                Coverage.Situation(stage, .raise(to: 1), $0, isLate: false)
            }
        }
        for (seed, pair) in situations.flatMap({ one in situations.map { (one, $0) } }).enumerated() {
            reached.insert(pair.0, after: pair.1)
            corpus.offer(Schedule(seed: UInt64(seed)), reached)
        }
        #expect(corpus.schedules.count == Corpus.limit && corpus.schedules.last?.seed == 399)
    }
}
