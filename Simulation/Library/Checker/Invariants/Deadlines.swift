import RedlockCore

/// Checks that a request is answered when its wait times out, or when the attempt that is in flight at that time ends.
/// Also checks that every release finishes.
struct Deadlines: Monitor {
    private var releasingSince: [Int: Int64] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .after(.releasing(let caller)): releasingSince[caller] = run.now
        case .before(.refused(let caller, _, _, _)), .after(.granted(let caller, _, _, _, _, _)):
            checkAnswer(to: run.callers[caller], in: run, findings: &findings)
        case .end:
            let options = run.options
            let grace =
                (options.nodeTimeout + options.fallbackDelay) * Int64(Limits.splitVotes) + options.ttl + Format.second
            for (index, caller) in run.callers.enumerated() where run.clients[caller.client].isRunning {
                let dueAt = caller.request.deadline + Nanoseconds(grace + longestOutage(in: run))
                findings.expect(
                    caller.phase != .waiting || run.time(of: caller.client) <= dueAt, .answers,
                    else:
                        "\(client: caller.client) is still waiting for an answer long after the deadline of its request"
                )
                let since = max(releasingSince[index, default: 0], run.clients[caller.client].faults.last)
                findings.expect(
                    caller.phase != .releasing || run.now - since <= grace, .answers,
                    else: "\(client: caller.client) is still waiting for a release to finish")
            }
        default: break
        }
    }

    /// Returns the maximum time for which a request's wait may be suspended: one stall or reconnect, plus one
    /// quarantine.
    private func longestOutage(in run: RunState) -> Int64 {
        let options = run.options
        let isDisturbed = run.anyFault.last >= 0 || !run.clockRatesAgree
        return options.longestDial
            + (isDisturbed ? options.patience + max(options.longestQuarantine, options.patience) : 0)
    }

    private func checkAnswer(to caller: ObservedCaller, in run: RunState, findings: inout Findings) {
        let options = run.options
        let client = run.clients[caller.client]
        let deadline = caller.request.deadline
        let dueAt = client.clock.time(of: deadline.nanoseconds)
        guard dueAt < run.now, client.faults.isQuiet(since: dueAt) else { return }
        // Allow time for the first attempt of a process, which waits for the connections. That wait is measured on the
        // client's clock, which may have been stopped.
        var bound =
            max((client.beganOnClock - deadline).count + options.longestDial, 0) + longestOutage(in: run)
        // Allow time for two primary checks: votes wait for a check that is in flight, and for a second check if the
        // first took too long to be valid.
        if options.toleratesAmnesia, run.anyFault.last >= 0 { bound += 2 * options.longestDial }
        let late = (run.time(of: caller.client) - deadline).count
        // Allow four more round trips, because on a slow network a dial and an attempt take longer than their timeouts.
        bound += 4 * options.roundTrip
        guard late > bound else { return }
        // Allow time for attempts that are retried after the deadline because of a split vote. Each retry may wait for
        // the in-flight limit, and is followed by a backoff. An earlier caller in the same process may already be in
        // such a backoff. Attempts that were granted to other callers add no time.
        let lateAttempts = run.attempts.reversed().prefix { $0.start >= dueAt }.count {
            $0.client == caller.client && $0.lease == nil
        }
        let repeats = Int64(min(lateAttempts, 2 * Int(Limits.splitVotes)))
        let isQueued = run.callers.contains {
            $0.client == caller.client && $0.resource == caller.resource && $0.ticket < caller.ticket
        }
        bound += 8 * options.nodeTimeout * (repeats + 1) + 10 * Format.millisecond
        bound += options.fallbackDelay(of: caller.client) * (repeats + (isQueued ? 1 : 0))
        findings.expect(
            late <= bound, .answers,
            else: "\(client: caller.client) was answered \(Format.length(late)) after the deadline of its request")
    }
}
