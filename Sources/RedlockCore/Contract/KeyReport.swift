/// The state of a lock's key, as one node reports it.
package struct KeyReport: Hashable, Sendable {
    /// The key's value; nil if the node does not have the key.
    package var value: StoredValue?
    /// The announcement in the value of an exclusive lock, if any.
    package var announcement: Announcement?
    /// The time until the key expires; `forever` if the key has no expiry, zero if there is no key.
    package var remaining: Nanoseconds
    /// The highest fencing token that the node accepted; nil if there is none, or if the user may not read it.
    package var fencingCounter: Int64?
    /// The store's revision at which the key was last changed; nil if the store has no revisions.
    package var revision: Int64?
    /// The total number of readers or permit holders. ``value`` lists at most ``Limits/reportedHolders`` of them.
    package var holderCount = 0
    /// The first ``Limits/reportedWaiters`` requests in the wait queue, in queue order.
    package var waiters: [WaitQueue.Waiter] = []

    package init(
        value: StoredValue? = nil, remaining: Nanoseconds = .zero, fencingCounter: Int64? = nil, revision: Int64? = nil
    ) {
        self.value = value
        self.remaining = remaining
        self.fencingCounter = fencingCounter
        self.revision = revision
    }

    /// Whether the key belongs to the lease with this owner ID, or to an adopter of that lease.
    package func isOfLease(_ ownerID: OwnerID) -> Bool { value?.owner?.ownerID.isOfSameLease(as: ownerID) == true }

    /// Creates a report from the key's raw value. For a shared lock or a semaphore, pass the holders in
    /// `sharedHolders`. If that list is empty, the value is reported as unrecognized (`other`).
    package init(
        stored bytes: some Sequence<UInt8>, sharedHolders: [StoredValue.SharedHolder] = [], remaining: Nanoseconds
    ) {
        var value = StoredValue(Array(bytes))
        if case .sharedHolders(let want, _) = value {
            value = sharedHolders.isEmpty ? .other(Array(bytes)) : .sharedHolders(want, sharedHolders)
        }
        self.init(value: value, remaining: remaining)
        if case .lock = value { announcement = Announcement(endOf: ArraySlice(bytes)) }
    }
}
