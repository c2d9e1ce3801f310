import RedlockCore

extension Fault {
    /// Returns the value to which an operator corrects a node's bad fencing counter at the end of this fault; nil to
    /// leave the counter unchanged.
    ///
    /// The operator sets the highest plausible counter, but only after the bad counter has been unchanged for one TTL.
    /// By then, every attempt that the node voted for has ended, so the attempt's token is stored on the other nodes of
    /// its quorum. Unlike a real operator, the simulated operator reads all nodes and writes in the same instant.
    ///
    /// - Parameters:
    ///   - counters: The fencing counter of each node for the resource.
    ///   - faults: All faults of the schedule.
    package func correction(
        on node: Int, of counters: [Int64], among faults: [Fault], options: SimulationOptions
    ) -> Int64? {
        let wasJustWritten = faults.contains {
            $0.kind == .setCounters && $0.nodes.contains(node) && $0.at <= end && end - $0.at < options.ttl
        }
        // Clients change a counter only if it is near the clocks' readings. A higher one may also be that of an earlier
        // fault.
        let counter = counters[node]
        let isUnchanged = counter == amount || counter > Limits.fencingProposal + Limits.fencingCountersMissed
        guard isUnchanged, !wasJustWritten else { return nil }
        let spare = options.nodes - Rules.quorum(of: options.nodes)
        let plausible = Self.highestPlausible(among: counters, spare: spare)
        return counter > plausible ? plausible : nil
    }

    /// Returns the highest fencing counter that does not look corrupt. A counter above `Limits.fencingProposal` is
    /// trusted only if more than `spare` nodes report a similar or higher value.
    static func highestPlausible(among numbers: [Int64], spare: Int) -> Int64 {
        numbers.filter { number in
            let witnesses = numbers.count { $0 >= number - Limits.fencingCountersMissed }
            return number < Limits.highestFencingToken
                && Rules.isPlausible(number: number, proposed: 0, isConfirmed: witnesses > spare)
        }.max() ?? 0
    }
}
