/// The times at which a job is due, around the moment at which it starts. All are in milliseconds since 1970, UTC.
package struct DueTimes: Hashable, Sendable {
    /// The latest due time that is not in the future.
    package var last: Int64
    package var next: Int64

    /// - Parameters:
    ///   - period: The job is due at its multiples, plus the offset. More than zero.
    package init(every period: Int64, offset: Int64, at now: Int64) {
        last = now - ((now - offset) % period + period) % period
        next = last + period
    }

    package init(last: Int64, next: Int64) {
        self.last = last
        self.next = next
    }

    /// How long before its time a run may be taken, in milliseconds.
    package static let clockSkew: Int64 = 10_000

    /// Whether a job that starts now is the run of the next time, and not a late run of the last one.
    ///
    /// A start that takes the next run cancels it on all machines. So it does that only if this machine's clock may be behind by
    /// the difference: by ``clockSkew``, and by at most a tenth of the period.
    package func startsEarly(at now: Int64) -> Bool { next - now <= min(Self.clockSkew, (next - last) / 10) }
}
