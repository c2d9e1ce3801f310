package import RedlockCore

/// The difference between a client's wall clock and those of the nodes, if it is too large for a schedule.
///
/// A client whose clock is hours wrong would repeat a run whose record has expired, or do a run early. The rule: *a
/// client that is an hour or more from the clocks of a quorum runs no scheduled job.*
package struct ClockError: Hashable, Sendable {
    /// The largest tolerated difference, in milliseconds. It is just below an hour, the error of a wrong time zone.
    package static let tolerance: Int64 = 3_570_000

    /// The milliseconds by which the client is ahead of the nearest of those nodes; negative if it is behind.
    package let lead: Int64

    /// Returns a read of these job records. For a scheduled run it also asks for each node's clock.
    package static func request(reading keys: [[UInt8]], for run: Run) -> AdminRequest {
        .send(RecordReading.request(for: keys).commands + (run.times == nil ? [] : [Command(asking: .identity)]))
    }

    /// Returns nil if no quorum is that far from `now`.
    ///
    /// - Parameter answers: Each node's answers to ``request(reading:for:)``.
    package init?(from answers: [AdminRequest.Answers], quorum: Quorum, at now: Int64) {
        let leads = answers.map { node -> Int64 in
            guard case .identity(.server(let info)) = node.all.last, let clock = info.clock else { return 0 }
            return now - clock.millisecondsRoundedUp
        }
        let far = NodeSet(first: leads.count).filter { abs(leads[$0]) > Self.tolerance }
        guard quorum.isMet(by: far), let least = far.map({ leads[$0] }).min(by: { abs($0) < abs($1) }) else {
            return nil
        }
        lead = least
    }
}
