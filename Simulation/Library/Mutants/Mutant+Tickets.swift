import RedlockCore

// Mutants that break what no process renews: tickets, minimum holds on a minority, and schedules.

extension Mutant {
    static var ticketMutants: [Mutant] {
        [
            patched(
                "adopters-share-an-id", summary: "each adopter uses the owner ID of the ticket",
                killedBy: twoHolders + [.ownerIDReuse], workload: { $0.use(as: .handed) }),
            patched(
                "adoption-ignores-quarantine",
                summary: "a node that may have forgotten an adoption counts for the next adopter", killedBy: twoHolders,
                workload: { $0.forgetRegularly(using: .handed, by: .killNode) }),
            patched(
                "hold-needs-a-quorum", summary: "work begins although a minority of the nodes has a minimum hold",
                killedBy: [.minimumHold], workload: { $0.forgetRegularly(using: .kept, by: .flush) }),
            patched(
                "any-clock-runs-a-schedule", summary: "a client whose clock is hours wrong runs a scheduled job",
                killedBy: [.once],
                workload: {
                    $0.use(as: .kept)
                    $0.faults = [Fault(.skewClient, at: 0, clients: [0]).with(amount: 7_200 * Format.second)]
                }),
        ]
    }
}

extension FaultSchedule {
    /// Lets two of three nodes restart or lose data again and again, with the quarantine on.
    fileprivate mutating func forgetRegularly(using use: ResourceUse, by kind: Fault.Kind) {
        self.use(as: use)
        options.nodes = 3
        options.nodeRates = []
        options.persistence = .aofAlways
        options.declaresDurable = false
        options.quarantine = options.coveringQuarantine
        healAt = options.quarantine * 20
        faults = stride(from: options.ttl, to: healAt, by: Int(options.quarantine * 3)).map { time in
            Fault(kind, at: Self.microseconds(time), nodes: [0, 1], for: kind == .flush ? 0 : Format.millisecond)
        }
        endAt = healAt + 2 * options.livenessBound
    }
}
