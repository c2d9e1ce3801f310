internal import RedlockCore
internal import RedlockIO

/// Whether the Sentinels may be promoting a replica that the primary does not list.
///
/// Sentinels remember a replica that is gone, and promote it if it comes back. If the client is then cut off together with the primary,
/// nothing on its open connection shows that. The rule: *while the Sentinels know more replicas than follow, a probe is evidence only if a
/// majority of them has named this primary within the last 1.5 s.* So the client asks them every second. It uses open connections for
/// that, so a quota on new ones does not matter.
final class SentinelWatch {
    private static let interval = Nanoseconds.seconds(1)
    private static let lifetime = Nanoseconds.milliseconds(1_500)
    /// The lookups go on for this long after a probe, so that a client with few requests finds a recent answer too.
    private static let idleTime = Nanoseconds.seconds(16)

    private let loop: EventLoop
    /// The last answer of a majority, and when it was asked.
    private var confirmed: (primary: NodeAddress.Endpoint, askedAt: Int64)?
    /// Nil while no lookups are repeated.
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

    /// Begins to repeat lookups, or goes on for longer.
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
        // The lookup records its result by itself.
        lookup?.start { _ in }
        loop.perform(at: now + Self.interval.count) { [self] in askAgain() }
    }

    func close() {
        repetition = nil
        lookup.take()?.close()
    }
}
