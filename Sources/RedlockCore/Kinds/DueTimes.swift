/// The times at which a job is due, around the moment at which it starts. All are in milliseconds since 1970, UTC.
package struct DueTimes: Hashable, Sendable {
    /// The last one that has come.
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

    /// Whether a job that starts now is the run of the next time, and not a late run of the last one.
    ///
    /// A run that takes the next time cancels it on all machines. So it does that only if this machine's clock may be behind by
    /// the difference.
    ///
    /// - Parameter skew: By how much the clock may be behind. At most half of the time between the two counts. Nil for
    ///   ``Limits/clockSkew``, and at most a tenth.
    package func startsEarly(at now: Int64, skew: Int64?) -> Bool {
        let gap = next - last
        let allowed = skew ?? min(Limits.clockSkew.millisecondsRoundedUp, gap / 10)
        return next - now <= min(allowed, gap / 2)
    }
}

extension Limits {
    /// How long before its time a run may be taken, by default.
    package static let clockSkew = Nanoseconds.seconds(10)
}
