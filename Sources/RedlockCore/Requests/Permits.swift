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
    ///
    /// - Parameter released: A permit that this process has just released. A first attempt asks for that.
    func choosePermit(of count: UInt16, released: UInt16?, at moment: inout Moment) -> UInt16 {
        if let released, attemptNumber == 0 { return released }
        let free = readAttempt(\.remarks.freePermits) ?? []
        let most = free.max() ?? 0
        let choice = most > 0 ? free.indices.filter { free[$0] == most } : Array(0..<Int(count))
        return UInt16(choice[Int(moment.random() % UInt64(choice.count))])
    }
}

extension Requests {
    /// Returns the permit that this process released last, once, if it is one for this request.
    mutating func takeReleasedPermit(for request: AcquireRequest) -> UInt16? {
        guard case .permit(_, let count) = request.mode, case .permit(let permit, of: count)? = releasedPermit?.mode,
            releasedPermit?.key == request.key
        else { return nil }
        releasedPermit = nil
        return permit
    }
}
