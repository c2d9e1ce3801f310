internal import RedlockCore
internal import RedlockIO

/// Polls the Sentinels every second to detect a failover that the old primary cannot notice.
///
/// For example, a replica goes down, but the Sentinels still list it. A network partition then cuts off the primary and
/// this client. The replica comes back, and the Sentinels promote it. The old primary sees no change.
///
/// The rule: *while a listed replica is not replicating, the primary's own reply does not prove that it is still the
/// primary. At least half of the Sentinels must also have named it within the last 1.5 s.*
///
/// Polling reuses open connections, so a quota on new connections does not affect it.
final class SentinelWatch {
    private static let interval = Nanoseconds.seconds(1)
    private static let lifetime = Nanoseconds.milliseconds(1_500)
    /// How long the client keeps polling the Sentinels after it last checked its connection to the primary. The next
    /// check then has recent Sentinel replies, even if lock requests are rare.
    private static let idleTime = Nanoseconds.seconds(16)

    private let loop: EventLoop
    /// The primary that at least half of the Sentinels last reported, and the start time of that lookup.
    private var confirmed: (primary: NodeAddress.Endpoint, askedAt: Int64)?
    /// The factory for lookups and the time at which polling stops; nil while not polling.
    private var repetition: (makeLookup: () -> SentinelLookup, until: Int64)?
    private var lookup: SentinelLookup?

    init(loop: EventLoop) { self.loop = loop }

    func record(_ servers: Servers, askedAt: Int64) {
        confirmed = servers.isCutOff ? nil : (servers.primary.endpoint, askedAt)
    }

    func confirms(_ primary: NodeAddress.Endpoint) -> Bool {
        guard let confirmed else { return false }
        return confirmed.primary == primary && loop.time.nanoseconds <= confirmed.askedAt + Self.lifetime.count
    }

    /// Starts polling the Sentinels, or extends the polling by `idleTime` from now.
    func keepAsking(by makeLookup: @escaping () -> SentinelLookup) {
        let wasIdle = repetition == nil
        repetition = (makeLookup, loop.time.nanoseconds + Self.idleTime.count)
        if wasIdle { askAgain() }
    }

    private func askAgain() {
        let now = loop.time.nanoseconds
        guard let repetition, now < repetition.until else { return close() }
        lookup?.close()
        lookup = repetition.makeLookup()
        // No completion is needed, because the lookup calls `record(_:askedAt:)` itself.
        lookup?.start { _ in }
        loop.perform(at: now + Self.interval.count) { [self] in askAgain() }
    }

    func close() {
        repetition = nil
        lookup.take()?.close()
    }
}
