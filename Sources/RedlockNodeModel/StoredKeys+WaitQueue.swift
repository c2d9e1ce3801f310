package import RedlockCore

// The wait queue of a resource. These functions mirror the functions of the same names in the library's Lua scripts for
// Redis.

extension StoredKeys {
    /// How a node keeps a free lock for its first waiter.
    package enum Queueing: Sendable {
        /// Redis reserves the key, so that a plain SET fails.
        case reserving
        /// SQL and etcd check the queue in every acquire.
        case checking
        /// The release of another library neither reserves the key nor notifies a waiter.
        case ignoring
    }

    /// An entry of a wait queue. Times are milliseconds of the node's wall clock.
    package struct QueueEntry: Sendable {
        package var waiter: WaitQueue.Waiter
        package var expiresAt: Int64
        package var lifetime: Int64

        /// Whether the entry is still valid: it has not expired, and the clock has not been set back to before its
        /// creation.
        package func counts(at wall: Int64) -> Bool { (0...lifetime).contains(expiresAt - wall) }
    }

    /// A wait queue: the entries in order, possibly including expired entries, and the expiry of the whole queue.
    package struct Queue: Sendable {
        package var entries: [QueueEntry] = []
        package var expiresAt: Int64 = 0
    }

    /// Returns the key of a resource, or nil if the key is missing or only reserved for a waiter.
    func held(_ resource: Int) -> Entry? { keys[resource].flatMap { $0.isReserved ? nil : $0 } }

    /// Returns the first valid wait queue entry from `index` on, and removes the expired entries that it skips.
    /// Considers only entries that sort before `bound`.
    mutating func entry(at index: Int, of resource: Int, before bound: WaitQueue.Order? = nil, wall: Int64)
        -> QueueEntry?
    {
        while index < queues[resource].entries.count, case let entry = queues[resource].entries[index],
            bound.map({ entry.waiter.order < $0 }) ?? true
        {
            if entry.counts(at: wall) { return entry }
            queues[resource].entries.remove(at: index)
        }
        return nil
    }

    private func position(of command: Command, resource: Int) -> Int {
        queues[resource].entries.firstIndex { $0.waiter.order >= command.order } ?? queues[resource].entries.count
    }

    mutating func countAhead(of command: Command, resource: Int, at wall: Int64) -> Int {
        entry(at: 0, of: resource, before: command.order, wall: wall) == nil
            ? 0 : position(of: command, resource: resource)
    }

    mutating func leave(_ command: Command, resource: Int) {
        queues[resource].entries.removeAll { $0.waiter.order == command.order }
    }

    mutating func join(_ command: Command, resource: Int, at wall: Int64) {
        leave(command, resource: resource)
        let lifetime = command.queueLifetime
        guard lifetime > 0 else { return }
        let end = position(of: command, resource: resource)
        for index in (max(end - 2, 0)..<end).reversed() where !queues[resource].entries[index].counts(at: wall) {
            queues[resource].entries.remove(at: index)
        }
        guard queues[resource].entries.count < Limits.waiters else { return }
        place(command, resource: resource, at: wall)
    }

    /// Adds or replaces the request's entry, and leaves all others as they are.
    mutating func place(_ command: Command, resource: Int, at wall: Int64) {
        leave(command, resource: resource)
        let lifetime = command.queueLifetime
        guard lifetime > 0 else { return }
        if queues[resource].entries.isEmpty { queues[resource].expiresAt = 0 }
        let waiter = WaitQueue.Waiter(order: command.order, want: Want(command.mode))
        let entry = QueueEntry(waiter: waiter, expiresAt: wall + lifetime, lifetime: lifetime)
        queues[resource].entries.insert(entry, at: position(of: command, resource: resource))
        queues[resource].expiresAt = max(queues[resource].expiresAt, entry.expiresAt)
    }

    /// Notifies the first waiter if it can acquire the resource now. If the key is free, also reserves the key for that
    /// waiter.
    ///
    /// - Parameter mayShare: Whether the current holders may have room for one more reader or permit holder.
    mutating func serveHead(after command: Command, resource: Int, mayShare: Bool, at wall: Int64) {
        guard let head = entry(at: 0, of: resource, wall: wall) else {
            if keys[resource]?.isReserved == true { forget(resource) }
            return
        }
        let order = head.waiter.order
        let form = keys[resource]?.form
        let isFree = held(resource) == nil
        if isFree {
            recordChange(resource)
            keys[resource] = Entry(
                ownerID: .anonymous, expiresAt: max(head.expiresAt, wall + 1), origin: Origin(attempt: -1))
            keys[resource]?.form = .reserved(order)
        }
        let mustNotify =
            isFree ? form != .reserved(order) : mayShare && keys[resource]?.admits(head.waiter.want) == true
        if mustNotify, order != command.order { published.append((resource, .turn(order))) }
    }

    mutating func afterRelease(_ command: Command, resource: Int, isDeleted: Bool, at wall: Int64) {
        guard isDeleted || command.queueLifetime == 0 else { return }
        switch queueing {
        case .ignoring: break
        case .checking: notifyHead(after: command, resource: resource, isDeleted: isDeleted, at: wall)
        case .reserving:
            join(command, resource: resource, at: wall)
            serveHead(after: command, resource: resource, mayShare: true, at: wall)
        }
    }

    mutating func keepPlace(of command: Command, resource: Int, at wall: Int64) -> Answer {
        guard !isReplica else { return .missing }
        let refusal: Answer? = held(resource).map { .refused(owner: $0.owner) }
        if queueing == .checking {
            place(command, resource: resource, at: wall)
            let isFirst = waiters(of: resource, at: wall).first?.waiter.order == command.order
            return refusal ?? (isFirst ? .missing : .refused(.waiter))
        }
        // Redis adds no entry and reads no other, which would each cost a command for every name.
        guard queues[resource].entries.contains(where: { $0.waiter.order == command.order }) else { return .missing }
        place(command, resource: resource, at: wall)
        queues[resource].expiresAt = wall + command.queueLifetime
        return refusal ?? .missing
    }
}

extension Command {
    var order: WaitQueue.Order { entry?.order ?? .last }

    /// The lifetime of the request's wait queue entry, in milliseconds; zero if the request does not wait.
    var queueLifetime: Int64 { Int64(entry?.milliseconds ?? 0) }
}

extension StoredKeys.Entry {
    func admits(_ want: Want) -> Bool {
        if case .sharedHolders(let kind) = form { kind.canShare(with: want) } else { false }
    }

    /// The owner ID to report in a refusal. Shared and reserved keys are anonymous.
    var owner: OwnerID { form == .lock ? ownerID : .anonymous }
}
