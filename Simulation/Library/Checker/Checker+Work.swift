import RedlockCore

// What a release leaves must be true: a completion record needs work that succeeded, and a minimum hold work that began.

/// The work under one lease.
struct WorkRecord: Sendable {
    /// How it ended, and when by the client's clock; nil while it goes on.
    var end: (how: WorkEnd, at: Instant)?
    /// Whether a node has refused what the release leaves, because the key was another's.
    var isRefused = false
}

extension Checker {
    mutating func recordWork(_ step: HistoryRecord.WorkStep, of caller: Int) {
        let (attempt, client) = (attempt(of: caller), callers[caller].client)
        switch step {
        case .choseRun(let lead):
            checked(.work)
            guard lead > Limits.clockSkew.count || lead <= -SimulationOptions.runPeriod else { return }
            violate(.work, "client \(client) took a run that is not due: its time is \(Format.length(abs(lead))) away")
        case .began: works[attempt] = WorkRecord()
        case .ended(let how):
            let time = clientTime(client)
            works[attempt]?.end = (how, time)
        case .notRemembered:
            checked(.work)
            guard let work = works[attempt], let end = work.end, !work.isRefused else { return }
            let time = (clientTime(client) - end.at).count
            guard time < attempts[Int(attempt)].ttl - SimulationOptions.milliseconds(1) else { return }
            violate(
                .work,
                "\(name(attempt)) gave up its completion record after \(Format.length(time)), so its work may be done again"
            )
        }
    }

    /// Checks a release that leaves something. A client that only passes a completion record on had no lease.
    mutating func checkKeptKey(_ keptKey: KeptKey, _ effect: HistoryRecord.Effect, _ attempt: Int32) {
        guard attempt >= 0, attempts[Int(attempt)].hold >= 0 else { return }
        checked(.work)
        if effect != .left, effect != .errorReply { works[attempt]?.isRefused = true }
        if keptKey.isCompletionRecord, works[attempt]?.end?.how != .succeeded {
            violate(.work, "\(name(attempt)) marked work as done that did not end by itself and with success")
        } else if works[attempt] == nil {
            violate(.work, "\(name(attempt)) left a minimum hold, and its work never began")
        }
    }
}
