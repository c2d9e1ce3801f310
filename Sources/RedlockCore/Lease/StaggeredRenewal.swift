extension LockMachine {
    /// Moves a lease's first renewal earlier, to spread the renewals of many leases over time. Otherwise leases that
    /// were acquired together would always be renewed in one burst.
    ///
    /// - Parameter group: The lease's group number. The renewals of one group are sent together, in one write. Groups
    ///   with consecutive numbers are renewed far apart in time.
    mutating func staggerFirstRenewal(group: Int) {
        let nextRenewal = lease.nextRenewal
        guard nextRenewal < .distantFuture else { return }
        let step = max(Rules.renewalInterval(ttl: lease.term).count / Limits.renewalInstants, 1)
        // Each group is renewed early by 0 to 62 times `step`. Multiplying by 40 modulo 63 spreads the groups evenly
        // over that range, because the two numbers are coprime and 63/40 is near the golden ratio.
        let earlier = Int64(group) * 40 % (Limits.renewalInstants - 1)
        advanceRenewal(to: Instant(nanoseconds: (nextRenewal.nanoseconds / step - earlier) * step))
    }
}
