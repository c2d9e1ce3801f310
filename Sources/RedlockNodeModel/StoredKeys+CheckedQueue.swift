internal import RedlockCore

// The wait queue of a store that checks it in every acquire. The messages are those of PostgreSQL. The other stores
// reach the first waiter in their own ways, and may leave out a message if the lock is still held.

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
        notifyHead(after: command, resource: resource, isDeleted: false, at: wall)
        return .refused(
            key == nil ? .waiter : .holder, milliseconds: end - wall, owner: key?.owner ?? .anonymous,
            ahead: ahead.count)
    }

    /// Updates the request's entry. Notifies the first waiter if the key was deleted, or the waiter before it has left.
    mutating func notifyHead(after command: Command, resource: Int, isDeleted: Bool, at wall: Int64) {
        let wasHead = waiters(of: resource, at: wall).first?.waiter.order == command.order
        place(command, resource: resource, at: wall)
        guard let head = waiters(of: resource, at: wall).first?.waiter.order else {
            if isDeleted { published.append((resource, .free)) }
            return
        }
        if isDeleted || wasHead, head != command.order { published.append((resource, .turn(head))) }
    }
}
