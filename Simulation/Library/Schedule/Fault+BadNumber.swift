import RedlockCore

extension Fault {
    /// What an operator sets a node's fencing token to at the end of this fault, a bad number; nil to leave it.
    ///
    /// That is the highest plausible number, once the bad one has been the same for a TTL. Then every attempt that the
    /// node voted for is over, so its number is on the other nodes of its quorum. Unlike a real operator, this one sees all nodes
    /// and acts in the same instant.
    ///
    /// - Parameters:
    ///   - numbers: The highest number of each node for the resource.
    ///   - faults: All faults of the schedule.
    package func correction(
        on node: Int, of numbers: [Int64], among faults: [Fault], options: SimulationOptions
    ) -> Int64? {
        let wasJustWritten = faults.contains {
            $0.kind == .nodeBadNumber && $0.nodes.contains(node) && $0.at <= end && end - $0.at < options.ttl
        }
        // Clients change a number only near those of clocks. A higher one may also be that of an earlier fault.
        let number = numbers[node]
        let isUnchanged = number == amount || number > Limits.fencingProposal + Limits.fencingCountersMissed
        guard isUnchanged, !wasJustWritten else { return nil }
        let spare = options.nodes - Rules.quorum(of: options.nodes)
        let plausible = Rules.highestPlausible(among: numbers, spare: spare)
        return number > plausible ? plausible : nil
    }
}
