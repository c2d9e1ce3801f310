import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Confidence intervals", .throttled(.computation))
struct EstimateTests {
    /// Those with 263, 148, 20 and 29 are examples of Newcombe, "Two-sided confidence intervals for the single
    /// proportion: comparison of seven methods", Statistics in Medicine 17 (1998), table I, method 3.
    @Test(
        "a proportion has the Wilson score interval",
        arguments: [
            (81, 263, 25.53, 36.62), (15, 148, 6.24, 16.05), (0, 20, 0, 16.11), (1, 29, 0.61, 17.18),
            (10, 10, 72.25, 100),
        ] as [(Int, Int, Double, Double)])
    func share(count: Int, total: Int, low: Double, high: Double) {
        let interval = Estimate(count: count, of: total).interval
        #expect(abs(interval.lowerBound - low) < 0.005 && abs(interval.upperBound - high) < 0.005)
    }

    /// The values are 99 and 101 in turn, so the standard error is 1 / sqrt(n - 1).
    @Test("a mean has Student's t interval", arguments: [(2, 12.706), (4, 3.182), (6, 2.571), (50, 2.010)])
    func mean(count: Int, t: Double) throws {
        let estimate = try #require(Estimate(meanOf: (0..<count).map { 99 + Double($0 % 2 * 2) }, atMost: .infinity))
        #expect(estimate.value == 100)
        #expect(abs((estimate.interval.upperBound - 100) * Double(count - 1).squareRoot() - t) < 0.01)
    }

    @Test("an interval stays within the possible values")
    func limits() {
        #expect(Estimate(meanOf: [1, 99], atMost: 100)?.interval == 0...100)
        #expect(Estimate(meanOf: [], atMost: 100) == nil)
    }
}
