/// What one node says about the key of a lock.
package struct KeyReport: Hashable, Sendable {
    /// Nil if the node does not have the key.
    package var value: StoredValue?
    /// How long the key lasts; `forever` if it has no expiry, zero if there is no key.
    package var remaining: Nanoseconds
    /// The highest fencing token that the node accepted; nil if there is none, or if it may not be read.
    package var fencingCounter: Int64?
    /// The store's revision at which the key was last changed; nil if the store counts none.
    package var revision: Int64?
    /// The number of readers or holders of permits. The value has at most ``Limits/reportedHolders`` of them.
    package var holderCount = 0
    /// The first ``Limits/reportedWaiters`` requests that wait, in their order.
    package var waiters: [WaitQueue.Waiter] = []

    package init(
        value: StoredValue? = nil, remaining: Nanoseconds = .zero, fencingCounter: Int64? = nil, revision: Int64? = nil
    ) {
        self.value = value
        self.remaining = remaining
        self.fencingCounter = fencingCounter
        self.revision = revision
    }

    /// The report on a key with this value. Without its shared holders, a key for several holders counts as a value of another client.
    package init(
        stored bytes: some Sequence<UInt8>, sharedHolders: [StoredValue.SharedHolder] = [], remaining: Nanoseconds
    ) {
        var value = StoredValue(Array(bytes))
        if case .sharedHolders(let want, _) = value {
            value = sharedHolders.isEmpty ? .other(Array(bytes)) : .sharedHolders(want, sharedHolders)
        }
        self.init(value: value, remaining: remaining)
    }
}
