/// What one node says about the key of a lock.
package struct KeyReport: Hashable, Sendable {
    /// Nil if the node does not have the key.
    package var value: StoredValue?
    /// How long the key lasts; `forever` if it has no expiry, zero if there is no key.
    package var remaining: Nanoseconds
    /// The highest fencing number that the node accepted; nil if there is none, or if it may not be read.
    package var fencingNumber: Int64?
    /// How many connections wait for a release on this node; nil if the node does not say it.
    package var subscribers: Int?
    /// The store's revision at which the key was last changed; nil if the store counts none.
    package var revision: Int64?

    package init(
        value: StoredValue? = nil, remaining: Nanoseconds = .zero, fencingNumber: Int64? = nil, subscribers: Int? = nil,
        revision: Int64? = nil
    ) {
        self.value = value
        self.remaining = remaining
        self.fencingNumber = fencingNumber
        self.subscribers = subscribers
        self.revision = revision
    }

    /// The report on a key with this value.
    package init(stored bytes: some Sequence<UInt8>, remaining: Nanoseconds) {
        self.init(value: StoredValue(Array(bytes)).current(remaining), remaining: remaining)
    }
}
