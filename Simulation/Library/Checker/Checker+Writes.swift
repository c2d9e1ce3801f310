import RedlockCore

// The protected resource: writes of holders must come in time and in order.

/// State for the writes to each resource.
struct WriteRecords: Sendable {
    /// Of all holds with an accepted write and a token, the one that was requested last; -1 for none.
    var latestFencedHold: [Int]
    /// Of all holds that have accessed the resource, the one that was granted last; -1 for none.
    var latestVisitor: [Int]
    /// Why the last late write of each holder was late, in words that follow the client's name.
    var delays: [Int: String] = [:]

    init(resources: Int) {
        latestFencedHold = Array(repeating: -1, count: resources)
        latestVisitor = Array(repeating: -1, count: resources)
    }
}

extension Checker {
    /// How late a report of a write may be after its planned time, in nanoseconds.
    private var writeTolerance: Int64 { evidence == .everything ? 0 : SimulationOptions.milliseconds(5) }

    /// Records that a write leaves its process. If the process paused since the check, the check is worth nothing.
    mutating func recordWriteSent(_ grant: Int, _ plannedAt: Int64, _ isHeldUp: Bool) {
        guard isHeldUp || now > plannedAt + writeTolerance else { return }
        let client = holders.all[grant].client
        writes.delays[grant] = delayStory(of: client, isHeldUp: isHeldUp)
        breach(.promptWrites, "client \(client)")
    }

    mutating func recordWrite(_ grant: Int, checkedAt: Int64, isAccepted: Bool, isVisit: Bool) {
        let hold = holders.all[grant]
        let latest = holders.latest[hold.resource]
        let isLate = latest >= 0 && holders.all[latest].grantedAt > hold.grantedAt
        if isTracing {
            let outcome =
                !isAccepted
                ? "refused: a higher token was seen" : isVisit ? "read" : isLate ? "written too late" : "written"
            trace.append(
                TraceRecord(
                    .write, at: now, client: hold.client, resource: hold.resource, attempt: hold.attempt, text: outcome)
            )
        }
        guard isAccepted else { return mark(.writeFenced) }
        recordVisitor(grant, isVisit)
        guard !isVisit else { return }
        if hold.fencingToken != nil { checkOrder(grant) }
        // Between two holders with tokens only the order counts: the first write of the later holder shuts the earlier
        // one out.
        guard hold.fencingToken == nil || latest >= 0 && holders.all[latest].fencingToken == nil else { return }
        checked(.staleWrite)
        guard isLate else { return }
        violate(
            .staleWrite, violatedAssumption: violatedAssumption(for: .staleWrite, between: grant, latest),
            lateWriteStory(of: grant, checkedAt: checkedAt, after: latest))
    }

    /// Counts damage: the resource accepted a write of a holder after a later holder had accessed it. The later holder
    /// relies on what it read then.
    private mutating func recordVisitor(_ grant: Int, _ isVisit: Bool) {
        let hold = holders.all[grant]
        let latest = writes.latestVisitor[hold.resource]
        if latest >= 0, holders.all[latest].grantedAt > hold.grantedAt {
            if !isVisit { findings.damages += 1 }
        } else {
            writes.latestVisitor[hold.resource] = grant
        }
    }

    /// Checks whether a holder that asked after this one was granted has written before it.
    private mutating func checkOrder(_ writer: Int) {
        let hold = holders.all[writer]
        guard let own = fencing.grant(of: writer, on: hold.resource) else { return }
        guard let latest = fencing.grant(of: writes.latestFencedHold[hold.resource], on: hold.resource) else {
            return writes.latestFencedHold[hold.resource] = writer
        }
        checked(.outOfOrderWrite)
        if latest.began > own.grantedAt {
            violate(
                .outOfOrderWrite,
                violatedAssumption: violatedAssumption(
                    for: .outOfOrderWrite, isNumberLost: isExcusable(latest, after: own)),
                lossStory(of: own, on: hold.resource)
                    + "the resource accepted a write of \(name(ofHold: writer)), granted at \(seconds(own.grantedAt)), after "
                    + "one of \(name(ofHold: latest.hold)), which asked for the lock only at \(seconds(latest.began))")
        }
        if own.began > latest.began { writes.latestFencedHold[hold.resource] = writer }
    }
}
