/// The last and the next due time of a scheduled job, relative to the moment at which the job starts. Both are in
/// milliseconds since 1970, UTC.
package struct DueTimes: Hashable, Sendable {
    /// The latest due time that is not in the future, in milliseconds since 1970.
    package var last: Int64
    package var next: Int64

    /// Computes the due times around `now`. The job is due at each multiple of `period`, plus `offset`. All values are
    /// in milliseconds, and `period` must be positive.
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
    /// For example, a scheduler starts the 03:00 run while this host's clock still shows 02:59:58. The tolerance is
    /// small, because no process repeats an early run at the due time.
    package func startsEarly(at now: Int64) -> Bool { next - now <= min(Self.clockSkew, (next - last) / 10) }
}
