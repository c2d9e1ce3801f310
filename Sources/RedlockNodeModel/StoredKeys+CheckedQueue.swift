internal import RedlockCore

// The wait queue of a store that checks it in every acquire. PostgreSQL sends these messages, and a few more to cover
// concurrent transactions. The other stores reach the first waiter in their own ways.

extension StoredKeys {
    /// Returns the valid entries of a queue, in order.
    func waiters(of resource: Int, at wall: Int64) -> [QueueEntry] {
        queues[resource].entries.filter { $0.counts(at: wall) }
    }

    /// Returns the refusal for an acquire, or nil if the lock can be granted. A refused request joins the queue.
    mutating func checkQueue(for command: Command, resource: Int, at wall: Int64) -> Answer? {
        let ahead = waiters(of: resource, at: wall).filter { $0.waiter.order < command.order }
        let key = held(resource)
        guard let end = key?.expiresAt ?? ahead.map(\.expiresAt).max() else { return nil }
        place(command, resource: resource, at: wall)
        return .refused(
            key == nil ? .waiter : .holder, milliseconds: end - wall, owner: key?.owner ?? .anonymous,
            ahead: ahead.count)
    }

    /// Updates the request's entry after a release, and notifies the first waiter if the lock has become available to it.
    mutating func notifyHead(after command: Command, resource: Int, isDeleted: Bool, at wall: Int64) {
        place(command, resource: resource, at: wall)
        guard isDeleted || command.order != .last && held(resource) == nil else { return }
        let head = waiters(of: resource, at: wall).first?.waiter.order
        if head != command.order { published.append((resource, head.map { .turn($0) } ?? .free)) }
    }
}
