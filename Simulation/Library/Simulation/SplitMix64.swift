/// The SplitMix64 random number generator (Steele, Lea and Flood): small, fast, and reproducible from a seed on every
/// machine. Not cryptographically secure.
package struct SplitMix64: RandomNumberGenerator, Sendable {
    /// The whole state. Each draw adds a constant to it, so equal states have made the same number of draws.
    package private(set) var state: UInt64

    package init(seed: UInt64) {
        state = seed
    }

    @inline(__always)
    package mutating func next() -> UInt64 {
        state &+= 0x9e37_79b9_7f4a_7c15
        var word = state
        word = (word ^ (word >> 30)) &* 0xbf58_476d_1ce4_e5b9
        word = (word ^ (word >> 27)) &* 0x94d0_49bb_1331_11eb
        return word ^ (word >> 31)
    }
}

extension SplitMix64 {
    /// A whole number from 0 up to `limit`, `limit` excluded. The bias of the multiplication is below 2^-32 for limits
    /// below 2^32.
    @inline(__always)
    package mutating func below(_ limit: Int64) -> Int64 {
        precondition(limit > 0, "a range to draw from must not be empty")
        return Int64(truncatingIfNeeded: next().multipliedFullWidth(by: UInt64(limit)).high)
    }

    /// True in `share` of a thousand draws.
    @inline(__always)
    package mutating func chance(perMille share: Int64) -> Bool {
        below(1_000) < share
    }
}
