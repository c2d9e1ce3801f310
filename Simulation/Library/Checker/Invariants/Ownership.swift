import RedlockCore

/// Checks that a command changes only keys with its own owner ID, that a renewal creates no key, and that an acquire of
/// several resources sets either all keys or none.
struct Ownership: Monitor {
    let readsTraffic = true

    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard case .after(.executed(let command)) = event else { return }
        func expect(_ condition: Bool, else deed: @autoclosure () -> String) {
            findings.expect(
                condition, .ownership, else: "\(run.name(command.attempt)) \(deed()) on \(node: command.node)")
        }
        switch command.effect {
        case .set(let other): expect(other == nil, else: "replaced the key of \(run.name(other ?? -1))")
        case .created: expect(false, else: "recreated a missing key during a renewal")
        case .partlySet: expect(false, else: "set only some of its names")
        case .raised(let owner): expect(owner == command.attempt, else: "renewed the key of \(run.name(owner))")
        case .deleted(let owner): expect(owner == command.attempt, else: "deleted the key of \(run.name(owner))")
        case .counterRaised(let owner):
            expect(owner == command.attempt, else: "raised the fencing counter without holding the lock")
        case .none, .missing, .errorReply, .left: break
        }
    }
}
