/// The releases that a node has not confirmed, kept for its next connection.
///
/// A node that hangs may wake and apply a SET that it was sent long ago. The rule: *an owed release never expires, and goes out
/// before any command that may set a key.* Nobody counts its vote.
struct OwedReleases: Sendable {
    /// On how many connections a shutdown waits for a release.
    private static let connectionsPerRelease = 2

    private var releases = Deque<(command: Command, since: Instant)>()
    /// Zero at first, because a node that was never reached has no key of ours.
    private var connectionsLeft = 0

    var count: Int { releases.count }
    /// Whether a shutdown may still wait for a release that is late.
    var hasTriesLeft: Bool { connectionsLeft > 0 }

    mutating func resetTries() { connectionsLeft = Self.connectionsPerRelease }
    mutating func countFailedConnection() { connectionsLeft -= 1 }

    /// Returns whether the oldest release was dropped for it.
    mutating func add(_ release: PendingCommand) -> Bool {
        releases.append((release.command, release.sentAt))
        guard releases.count > Limits.owedReleasesPerNode else { return false }
        _ = releases.removeFirst()
        return true
    }

    /// Returns what to send first on a new connection.
    mutating func takeAll(at now: Instant) -> [Command] {
        if releases.isEmpty { resetTries() }
        return releases.removeAll().map { $0.command.delayed(by: now - $0.since) }
    }
}
