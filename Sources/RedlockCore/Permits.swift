// Which of the slots a request asks for. A slot is an exclusive lock over a quorum. So there are never more holders than slots,
// as there would be if each node counted its holders and any quorum would do.

extension Attempt {
    /// Whether a node reported a free slot.
    var hasFreePermit: Bool { remarks.freePermits.contains { $0 > 0 } }

    /// Notes the slots that are free on a node that refused.
    ///
    /// - Parameter free: A digit for each slot.
    mutating func noteFreePermits(_ free: String) {
        let known = remarks.freePermits
        remarks.freePermits = free.utf8.enumerated().map { slot, digit in
            (known.isEmpty ? 0 : known[slot]) + (digit == UInt8(ascii: "1") ? 1 : 0)
        }
    }
}

extension LockMachine {
    /// Chooses the slot for the next attempt: at random among those that are free on the most nodes, as the last attempt
    /// learned; among all if it learned nothing.
    mutating func choosePermit(at moment: inout Moment) {
        guard case .permit(_, let count) = request.mode else { return }
        let free = readAttempt(\.remarks.freePermits) ?? []
        let most = free.max() ?? 0
        let choice = most > 0 ? free.indices.filter { free[$0] == most } : Array(0..<Int(count))
        setMode(.permit(slot: UInt16(choice[Int(moment.random() % UInt64(choice.count))]), of: count))
    }
}
