import RedlockCore

/// How another library acquires and releases a lock by default. docs/peers.md cites the source of each rule.
struct PeerRules: Sendable {
    enum Asking: Sendable {
        /// All nodes at once. It decides when all have answered, failed or timed out.
        case all
        /// All nodes at once. It decides at a quorum for or against.
        case untilQuorum
        /// One node after the other. It stops at a failure that comes after exactly a quorum, or that is one too many.
        case inTurn
        /// Only the first node.
        case one
    }

    /// What becomes of the keys of a try that failed.
    enum CleanUp: Sendable {
        case never
        case afterEachTry(isAwaited: Bool)
        case afterLastTry
        /// Only on nodes that granted or timed out.
        case whereGranted
    }

    let name: String
    var asking = Asking.all
    /// How long it waits for a node.
    var timeout: @Sendable (_ ttl: Nanoseconds) -> Nanoseconds
    /// What it takes off the ttl.
    var drift: @Sendable (_ ttl: Nanoseconds) -> Nanoseconds = { _ in .zero }
    /// Whether a try fails if its validity is over.
    var checksValidity = true
    /// Whether the caller is told when the validity ends. If not, it relies on the lock for a ttl from the grant.
    var tellsEnd = true
    var hasTokenForEachTry = false
    var cleanUp = CleanUp.afterEachTry(isAwaited: true)
    var tries: Int
    /// The pause between two tries, in milliseconds.
    var pause: ClosedRange<Int64>
    /// Whether it extends the key on each node that has granted, every third of the ttl, and counts no votes.
    var hasWatchdog = false

    static let all: [PeerRules] = [
        PeerRules(
            name: "redis-docs", timeout: { _ in .milliseconds(50) }, drift: { _ in .milliseconds(2) },
            hasTokenForEachTry: true, cleanUp: .afterEachTry(isAwaited: false), tries: 3, pause: 50...250),
        PeerRules(name: "redsync", timeout: { $0 / 20 }, drift: { $0 / 100 }, tries: 32, pause: 50...249),
        PeerRules(
            name: "node-redlock", asking: .untilQuorum, timeout: { _ in .forever },
            drift: { $0 / 100 + .milliseconds(2) }, checksValidity: false, cleanUp: .afterLastTry, tries: 11,
            pause: 100...299),
        PeerRules(
            name: "RedissonRedLock", asking: .inTurn, timeout: { _ in .seconds(3) }, checksValidity: false,
            tellsEnd: false,
            cleanUp: .whereGranted, tries: 1, pause: 0...0, hasWatchdog: true),
        PeerRules(
            name: "RedLock.net", timeout: { _ in .seconds(1) }, drift: { $0 / 100 + .milliseconds(2) }, tellsEnd: false,
            tries: 3, pause: 0...399),
        PeerRules(
            name: "redis-py", asking: .one, timeout: { _ in .seconds(5) }, checksValidity: false, tellsEnd: false,
            cleanUp: .never, tries: .max, pause: 100...100),
    ]
}
