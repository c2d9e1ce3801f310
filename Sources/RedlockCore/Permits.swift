// Which of the slots a request asks for. A slot is an exclusive lock over a quorum. So there are never more holders than slots,
// as there would be if each node counted its holders and any quorum would do.

extension Attempt {
    /// Whether a node reported a free slot.
    var hasFreePermit: Bool { freePermits.contains { $0 > 0 } }

    /// Notes the slots that are free on a node that refused.
    ///
    /// - Parameter free: A digit for each slot.
    mutating func noteFreePermits(_ free: String) {
        if freePermits.isEmpty { freePermits = [UInt8](repeating: 0, count: free.utf8.count) }
        for (slot, digit) in free.utf8.enumerated() where digit == UInt8(ascii: "1") {
            freePermits[slot] += 1
        }
    }
}

extension LockMachine {
    /// Chooses the slot for the next attempt: at random among those that are free on the most nodes, as the last attempt
    /// learned; among all if it learned nothing.
    mutating func choosePermit(at moment: inout Moment) {
        guard case .permit(_, let count) = request.mode else { return }
        let free = readAttempt(\.freePermits) ?? []
        let most = free.max() ?? 0
        let choice = most > 0 ? free.indices.filter { free[$0] == most } : Array(0..<Int(count))
        setMode(.permit(slot: UInt16(choice[Int(moment.random() % UInt64(choice.count))]), of: count))
    }
}
