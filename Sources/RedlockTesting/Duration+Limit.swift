internal import Redlock
internal import RedlockCore

extension Duration {
    /// The longest duration that in-memory nodes support: 50 years. The wall clock, the elapsed time, a node's clock
    /// offset and a key's TTL are added up as nanoseconds, and the sum must fit into 64 bits.
    static let longestInMemory = Duration.seconds(50 * 365 * 86_400)

    /// The duration in nanoseconds, clamped to plus or minus ``longestInMemory``.
    var limitedNanoseconds: Int64 {
        Nanoseconds(min(max(self, .zero - .longestInMemory), .longestInMemory)).count
    }
}
