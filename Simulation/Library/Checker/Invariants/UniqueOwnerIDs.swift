import RedlockCore

/// Checks that each attempt has a unique owner ID. Otherwise a late release of one attempt could delete the key of the
/// next attempt.
struct UniqueOwnerIDs: Monitor {
    let readsTraffic = true

    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        switch event {
        case .before(.granted(_, _, let attempt, _, _, _)) where attempt >= 0:
            findings.expect(
                run[attempt: attempt].lease == nil, .ownerIDReuse,
                else: "\(run.name(attempt)) was granted two locks with one owner ID")
        case .before(.sent(.verb(.acquire), let attempt, let client, let node)):
            let isOwn =
                run[attempt: attempt].client == client && run[attempt: attempt].start >= run.clients[client].beganAt
            findings.expect(
                isOwn && !run.promises[attempt, on: node].isReleased, .ownerIDReuse,
                else: "\(client: client) used the owner ID of an earlier attempt")
        default: break
        }
    }
}
