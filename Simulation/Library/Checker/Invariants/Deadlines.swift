import RedlockCore

/// A request is answered at the end of its wait, or of the attempt that is under way then. A release ends too.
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

    /// The wait of a request stands still for one stall or reconnect and one quarantine.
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
        // The first attempt of a process waits for its connections, by a clock that may have been stopped.
        var bound =
            max((client.beganOnClock - deadline).count + options.longestDial, 0) + longestOutage(in: run)
        // Votes wait for a confirmation that is under way, and for another if that one took too long to count.
        if options.toleratesAmnesia, run.anyFault.last >= 0 { bound += 2 * options.longestDial }
        let late = (run.time(of: caller.client) - deadline).count
        // On a slow link, a dial and an attempt take longer than their timeouts.
        bound += 4 * options.roundTrip
        guard late > bound else { return }
        // Split votes are repeated after the deadline. Each attempt may wait for capacity, and is followed by a pause. An earlier
        // caller of the same process may be in such a pause already. Grants to other callers excuse nothing.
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
