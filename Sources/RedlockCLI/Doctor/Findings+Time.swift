import RedlockAdmin
import RedlockCore

extension NodeFindings {
    static func speed(_ server: ServerReport, expected: Expectations) -> [Finding] {
        var findings: [Finding] = []
        let trip = server.roundTrip
        let timeout = expected.policy.nodeTimeout
        let longestAttempt = min(expected.policy.lateReplyTimeout, expected.policy.longestAttempt)
        let change = "Use a node that is closer or less busy. On Redis, SLOWLOG GET shows slow commands."
        // Acquiring may need two round trips: one to confirm that the server is still the primary, and one to set the
        // key.
        if trip.median * 2 >= longestAttempt {
            findings.append(
                Finding(
                    .problem, code: .slowForTimeout,
                    seen: "a round trip takes \(trip.median.text), and an attempt is limited to \(longestAttempt.text)",
                    risk: "Its votes arrive too late to count.", change: change, costsVote: true))
        } else if trip.longest >= timeout || trip.median * Expectations.roundTripsPerTimeout > timeout {
            findings.append(
                Finding(
                    .warning, code: .slow,
                    seen: "a round trip takes \(trip.median.text), \(trip.longest.text) at worst; "
                        + "the node timeout is \(timeout.text)",
                    risk:
                        "Requests that need its vote are slow, and holders have less time to reclaim their locks after a failover.",
                    change: change))
        }
        if let loop = server.loop, loop.share > Expectations.loopShare {
            let span = loop.isRecent ? "now" : "on average since startup"
            findings.append(
                Finding(
                    .warning, code: .busy,
                    seen:
                        "the server's event loop is busy for \(loop.share.percent) of the "
                        + "time, \(span)",
                    risk: "Commands queue up: votes arrive late, and renewals fail.",
                    change:
                        "Find the source of the load (SLOWLOG GET, INFO commandstats), and use separate nodes "
                        + "for locks."
                ))
        }
        return findings
    }

    /// Reports a node whose wall clock differs from this machine's. The offset itself is harmless, because key expiry
    /// depends only on the clock's rate. It is reported as a sign that NTP is not working, or that the clock will jump
    /// later.
    static func clock(_ server: ServerReport) -> [Finding] {
        guard let clock = server.clock else { return [] }
        let limit = Expectations.clockOffset
        if clock.atLeast > limit {
            return [
                Finding(
                    .warning, code: .clockOff,
                    seen: "the server's clock is \(Nanoseconds(abs(clock.offset.count)).text) "
                        + "\(clock.offset < .zero ? "behind" : "ahead of") this machine's (± \(clock.uncertainty.text))",
                    risk:
                        "If the clock is set forward, locks on this node expire early. A step of more than 3 s also starts a quarantine.",
                    change:
                        "Let NTP slew the clock by at most 0.1 % (chronyd with `makestep 1 3` and `maxslewrate 1000`). "
                        + "Step it only while the node is stopped."
                )
            ]
        }
        guard clock.uncertainty > limit else { return [] }
        return [
            Finding(
                .note, code: .clockUnclear,
                seen: "the clock offset can only be measured to within "
                    + "± \(clock.uncertainty.text)",
                risk: "Clock skew may go undetected.", change: "Run the doctor on a machine closer to the node.")
        ]
    }
}
