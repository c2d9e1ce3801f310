/// The last and the next due time of a scheduled job, relative to the moment at which the job starts. Both are in
/// milliseconds since 1970, UTC.
package struct DueTimes: Hashable, Sendable {
    /// The latest due time that is not in the future.
    package var last: Int64
    package var next: Int64

    /// Computes the due times around `now` for a job that runs at a fixed interval.
    ///
    /// - Parameter period: The interval, greater than zero. The job is due at each multiple of `period`, plus `offset`.
    package init(every period: Int64, offset: Int64, at now: Int64) {
        last = now - ((now - offset) % period + period) % period
        next = last + period
    }

    package init(last: Int64, next: Int64) {
        self.last = last
        self.next = next
    }

    /// The maximum time by which a run may start before its due time, in milliseconds.
    package static let clockSkew: Int64 = 10_000

    /// Whether a job that starts now is an early run for ``next``, rather than a late run for ``last``.
    ///
    /// A start counts as early only if ``next`` is close enough for a slightly slow clock to explain it: within
    /// ``clockSkew``, and within a tenth of the period. The limit is tight, because an early run replaces the run at
    /// ``next`` on all machines.
    package func startsEarly(at now: Int64) -> Bool { next - now <= min(Self.clockSkew, (next - last) / 10) }
}
