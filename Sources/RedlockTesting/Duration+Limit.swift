internal import Redlock
internal import RedlockCore

extension Duration {
    /// 50 years. The wall clock, the time that has passed, a node's lead and a key's TTL are added up as nanoseconds, and
    /// their sum must fit into 64 bits.
    static let longestInMemory = Duration.seconds(50 * 365 * 86_400)

    /// The nanoseconds, of ``longestInMemory`` at most in either direction.
    var limitedNanoseconds: Int64 {
        Nanoseconds(min(max(self, .zero - .longestInMemory), .longestInMemory)).count
    }
}
