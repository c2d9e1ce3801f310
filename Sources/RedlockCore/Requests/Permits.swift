// Which of the permits a request asks for. A permit is an exclusive lock over a quorum. So there are never more holders than permits,
// as there would be if each node counted its holders and any quorum would do.

extension Attempt {
    /// Whether a node reported a free permit.
    var hasFreePermit: Bool { remarks.freePermits.contains { $0 > 0 } }

    /// Counts the permits that are free on a node that refused.
    mutating func countFreePermits(_ free: [Bool]) {
        precondition([0, free.count].contains(remarks.freePermits.count), "the number of permits stays")
        let known = remarks.freePermits
        remarks.freePermits = free.enumerated().map { (known.isEmpty ? 0 : known[$0]) + ($1 ? 1 : 0) }
    }
}

extension LockMachine {
    /// Chooses the permit for the next attempt: at random among those that are free on the most nodes, as the last attempt
    /// learned; among all if it learned nothing.
    func choosePermit(of count: UInt16, at moment: inout Moment) -> UInt16 {
        let free = readAttempt(\.remarks.freePermits) ?? []
        let most = free.max() ?? 0
        let choice = most > 0 ? free.indices.filter { free[$0] == most } : Array(0..<Int(count))
        return UInt16(choice[Int(moment.random() % UInt64(choice.count))])
    }
}
