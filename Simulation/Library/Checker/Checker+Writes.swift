import RedlockCore

// The protected resource: writes of holders must come in time and in order.

/// State for the writes to each resource.
struct WriteRecords: Sendable {
    /// Of all holds with an accepted write and a token, the one that was requested last; -1 for none.
    var latestFencedHold: [Int]
    /// Why the last late write of each holder was late, in words that follow the client's name.
    var delays: [Int: String] = [:]

    init(resources: Int) {
        latestFencedHold = Array(repeating: -1, count: resources)
    }
}

extension Checker {
    /// How late a report of a write may be after its planned time, in nanoseconds.
    private var writeTolerance: Int64 { evidence == .everything ? 0 : SimulationOptions.milliseconds(5) }

    /// Records that a write leaves its process. If the process paused since the check, the check is worth nothing.
    mutating func recordWriteSent(_ grant: Int, plannedAt: Int64, isHeldUp: Bool) {
        guard isHeldUp || now > plannedAt + writeTolerance else { return }
        let client = holders.all[grant].client
        writes.delays[grant] = delayStory(of: client, isHeldUp: isHeldUp)
        breach(.promptWrites)
    }

    mutating func recordWrite(_ grant: Int, checkedAt: Int64, isAccepted: Bool) {
        let hold = holders.all[grant]
        let latest = holders.latest[hold.resource]
        let isLate = latest >= 0 && holders.all[latest].grantedAt > hold.grantedAt
        guard isAccepted else {
            findings.measurements.fencedWrites += 1
            trace(.fencedWrite, ofHold: grant, text: "the resource refused a write with an old fencing token")
            return mark(.writeFenced)
        }
        if hold.fencingToken != nil { checkOrder(grant) }
        // Between two holders with tokens only the order counts: the first write of the later holder shuts the earlier
        // one out.
        guard hold.fencingToken == nil || latest >= 0 && holders.all[latest].fencingToken == nil else { return }
        countCheck(.staleWrite)
        guard isLate else { return }
        measureStaleWrite(of: grant)
        violate(
            .staleWrite, violatedAssumption: violatedAssumption(for: .staleWrite, between: grant, latest),
            message: lateWriteStory(of: grant, checkedAt: checkedAt, after: latest))
    }

    private mutating func measureStaleWrite(of grant: Int) {
        findings.measurements.staleWrites += 1
        trace(.staleWrite, ofHold: grant, text: "the resource accepted a stale write")
    }

    /// Checks whether a holder that asked after this one was granted has written before it.
    private mutating func checkOrder(_ writer: Int) {
        let hold = holders.all[writer]
        guard let own = fencing.grant(of: writer, on: hold.resource) else { return }
        guard let latest = fencing.grant(of: writes.latestFencedHold[hold.resource], on: hold.resource) else {
            return writes.latestFencedHold[hold.resource] = writer
        }
        countCheck(.outOfOrderWrite)
        if latest.began > own.grantedAt {
            measureStaleWrite(of: writer)
            violate(
                .outOfOrderWrite,
                violatedAssumption: violatedAssumption(
                    for: .outOfOrderWrite, isCounterLost: lostCounterExplains(latest, after: own)),
                message: lossStory(of: own, on: hold.resource)
                    + "the resource accepted a write of \(name(ofHold: writer)), granted at \(seconds(own.grantedAt)), after "
                    + "one of \(name(ofHold: latest.hold)), which asked for the lock only at \(seconds(latest.began))")
        }
        if own.began > latest.began { writes.latestFencedHold[hold.resource] = writer }
    }
}
