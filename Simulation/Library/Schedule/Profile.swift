/// A named set of the kinds of faults that a random schedule may contain.
package enum Profile: String, Hashable, Sendable, CaseIterable {
    /// Only faults that the algorithm must withstand.
    case tolerated
    /// In addition, clocks that jump, and clocks that drift beyond the allowance.
    case clock
    /// In addition, nodes that lose keys.
    case amnesia
    /// All faults.
    case chaos
    /// Only faults that the algorithm must withstand, in runs where every client asks for fencing tokens. The
    /// foundations of the tokens fail again and again: clocks of clients and nodes, connections, and counters.
    case fencing
    /// In addition to the faults that the algorithm must withstand, operators who take locks away.
    case operators
    /// In addition to the faults that the algorithm must withstand, a change of the list of nodes while the clients
    /// run.
    case rollout
    /// The tolerated faults and failovers, in runs where resources are used in all ways, side by side.
    case modes
    /// The tolerated faults and failovers, in runs where some nodes are PostgreSQL, MariaDB or etcd.
    case stores
    /// Restarts, failovers, evictions and deposed primaries with the quarantine on. In half of the runs, processes are
    /// short-lived.
    case restarts
    /// The tolerated faults, failovers and restored snapshots, in runs where leases are passed on as tickets.
    case tickets
    /// The tolerated faults and nodes that lose keys, on any store, in runs where all clients follow the leaders.
    case leaders

    /// The kinds of faults. A seed may leave out each of them.
    var kinds: [Fault.Kind] {
        let tolerated: [Fault.Kind] = [
            .killNode, .powerOff, .pauseNode, .slow, .slowDisk, .fail, .flushScripts, .pauseClient,
            .suspend, .killClient, .shutdown, .skewClient, .delay, .loss, .reset,
            .partition, .driftNode, .driftClient, .skewNode, .setCounters,
            .forgetCounters, .hideInfo, .evict, .garbleInfo,
        ]
        let clock: [Fault.Kind] = [.strobe, .freeze]
        let amnesia: [Fault.Kind] = [
            .flush, .delete, .promote, .persist, .demote, .restore, .switchover, .blockDials,
        ]
        return switch self {
        case .tolerated, .fencing: tolerated
        case .modes, .stores: tolerated + [.promote, .switchover]
        case .restarts:
            [
                .killNode, .promote, .demote, .switchover, .powerOff, .pauseClient, .partition,
                .blockDials, .evict,
            ]
        case .tickets: tolerated + [.promote, .switchover, .restore]
        case .operators: tolerated + [.breakLock]
        // The new nodes do not know tokens that are ahead of the clocks, until the lock is acquired on them.
        case .rollout: tolerated.filter { ![.setCounters, .forgetCounters, .skewClient].contains($0) }
        case .clock: tolerated + clock
        case .amnesia, .leaders: tolerated + amnesia
        case .chaos: tolerated + clock + amnesia
        }
    }

    var breaksClocks: Bool { self == .clock || self == .chaos }
    var forgets: Bool { [.amnesia, .chaos, .tickets, .leaders].contains(self) }
}
