import RedlockCore

/// Checks the durations that a client reports: the wait for a lock, the time for which it was held, and pauses of the
/// process.
struct ReportedTimes: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        func check(_ length: Nanoseconds, since start: Instant, client: Int) {
            let measured = run.time(of: client) - start
            findings.expect(
                abs((length - measured).count) <= Format.millisecond, .durations,
                else: "an event of \(client: client) reports \(Format.length(length.count)), but the true duration is "
                    + Format.length(measured.count))
        }
        switch event {
        case .after(.toldOfWait(let caller, let length)):
            check(length, since: run.callers[caller].askedOnClock, client: run.callers[caller].client)
        case .after(.toldOfHold(let caller, let length)):
            if let lease = run.lease(of: caller) { check(length, since: lease.grantedOnClock, client: lease.client) }
        case .after(.toldOfPause(let client, let length)):
            let pauses = run.faults.filter { $0.kind.pausesClient && $0.clients.contains(client) && $0.at < run.now }
            let total = pauses.map(\.duration).reduce(0, +)
            // The reported pause must not exceed the true pause. Allow a factor of 2, because the client's clock may
            // run twice as fast.
            findings.expect(
                length / 2 <= total, .durations,
                else:
                    "\(client: client) reported a pause of \(Format.length(length)), but was paused for only \(Format.length(total))"
            )
        default: break
        }
    }
}
