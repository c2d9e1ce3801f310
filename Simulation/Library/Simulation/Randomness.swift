import RedlockPlatform

/// A stream of pseudo-random numbers: SplitMix64 (Steele, Lea, Flood 2014).
///
/// Every entity has a separate stream for every purpose, so that drawing from one stream does not affect the others. If
/// a fault is removed from a schedule, the delays of all other messages stay the same as far as possible.
package struct Randomness: RandomNumberGenerator, Sendable {
    private var generator: SplitMix64

    /// Two streams of one state have made the same number of draws.
    package var state: UInt64 { generator.state }

    /// The purpose of a stream.
    package enum Purpose: UInt64, Sendable {
        case options = 1
        case faults
        case network
        case engine
        case workload
        case node
        case clock
        case shell
        case test
        case search
        case fencing
        case experiment
    }

    package init(seed: UInt64, purpose: Purpose, index: Int = 0, epoch: Int = 0) {
        var mixer = SplitMix64(seed: seed ^ (purpose.rawValue &* 0x9e37_79b9_7f4a_7c15))
        mixer = SplitMix64(seed: mixer.next() ^ UInt64(truncatingIfNeeded: index) &* 0xd1b5_4a32_d192_ed03)
        mixer = SplitMix64(seed: mixer.next() ^ UInt64(truncatingIfNeeded: epoch) &* 0x8cb9_2ba7_2f3d_8dd7)
        generator = SplitMix64(seed: mixer.next())
    }

    @inline(__always)
    package mutating func next() -> UInt64 { generator.next() }

    /// Returns a whole number from 0 up to `limit`, which is excluded. The bias of the multiplication is below 2^-32
    /// for the limits in use, and the same on every machine.
    @inline(__always)
    package mutating func below(_ limit: Int64) -> Int64 { generator.below(limit) }

    package mutating func within(_ range: ClosedRange<Int64>) -> Int64 {
        range.lowerBound + below(range.upperBound - range.lowerBound + 1)
    }

    /// True in `share` of a thousand draws.
    package mutating func chance(perMille share: Int64) -> Bool { generator.chance(perMille: share) }

    /// Returns a number from the range. Every order of magnitude is equally likely; both ends must be positive.
    mutating func logarithmic(_ range: ClosedRange<Int64>) -> Int64 {
        let low = range.lowerBound
        let high = range.upperBound
        precondition(low > 0, "a logarithmic range must be positive")
        // First a power of two between the ends, with equal chances; then a number between this power and the next.
        var steps: Int64 = 0
        while low << (steps + 1) <= high { steps += 1 }
        let step = below(steps + 1)
        let start = low << step
        return min(high, within(start...(2 * start - 1)))
    }

    /// The times of independent events from 0 up to `end`. They are whole microseconds, which hides how a platform
    /// rounds `log`.
    mutating func poissonTimes(meanInterval: Int64, until end: Int64) -> [Int64] {
        var times: [Int64] = []
        var time: Int64 = 0
        repeat {
            let uniform = Double(within(1...1 << 32)) / Double(1 << 32)
            time += FaultSchedule.microseconds(Int64(-log(uniform) * Double(meanInterval)))
            times.append(time)
        } while time < end
        return times.dropLast()
    }

    package mutating func choose<Element>(_ elements: [Element]) -> Element {
        elements[Int(below(Int64(elements.count)))]
    }
}
