import RedlockCore

// Read locks and semaphores, whose keys have one entry per holder. These functions mirror the library's Lua scripts for
// Redis.

extension StoredKeys {
    /// Returns the string value that Redis would store in the key.
    func value(of entry: Entry) -> String {
        switch entry.form {
        case .lock: entry.ownerID.description
        case .reserved(let order): "\(StoredValue.reservedPrefix)\(order)"
        case .sharedHolders(let want): want.permits.map { "\(StoredValue.permitsPrefix)\($0)" } ?? StoredValue.readers
        }
    }

    /// Executes a command for a read lock or a semaphore permit.
    mutating func executeOnSharedHolders(
        _ command: Command, origin: Origin, resource: Int, at wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        let want = Want(command.mode)
        let permit: UInt16? = if case .permit(let number, _) = command.mode { number } else { nil }
        let isSharedHolders = keys[resource]?.admits(want) == true
        let isOther = !isSharedHolders && held(resource) != nil
        var others = isSharedHolders ? sharedHolders[resource].filter { $0.expiresAt >= wall } : []
        // Find the holder by owner ID and permit. If an operator is breaking the lock (`isForeign`), the permit is
        // unknown, so compare only the owner ID.
        let own = others.firstIndex { $0.ownerID == command.ownerID && ($0.permit == permit || command.isForeign) }
        let needsMemory = command.isAcquire || (command.setsKey && own == nil)
        if needsMemory, let error = memoryError {
            return (.error(error), .nothing)
        }
        let ttl: Int64
        switch command.verb {
        case .acquire(let milliseconds, _):
            if let refusal = refusal(
                of: command, resource: resource, holders: others, permit: permit, isOther: isOther, at: wall)
            {
                return (refusal, .nothing)
            }
            ttl = milliseconds
        case .extend(let milliseconds), .repair(let milliseconds):
            let isAvailable = !isOther && !isTaken(permit, want: want, others: others)
            guard own != nil || isAvailable else { return (.refused(), .nothing) }
            guard own != nil || command.setsKey else { return (.missing, .nothing) }
            ttl = milliseconds
        case .release(.nothing):
            if let own {
                others.remove(at: own)
                store(others, want: want, origin: origin, resource: resource, at: wall)
            }
            afterRelease(command, resource: resource, isDeleted: own != nil, at: wall)
            return own == nil ? (.missing, .nothing) : (.released, .freed)
        case .raise, .release, nil:
            preconditionFailure("\(command.operation) is not supported for \(command.mode)")
        }
        guard own != nil || others.count < Limits.readers else {
            return (.error("ERR the resource has \(Limits.readers) readers, which is the limit"), .nothing)
        }
        let earlier = own.map { others.remove(at: $0).expiresAt } ?? 0
        others.append(
            SharedHolder(
                ownerID: command.ownerID, expiresAt: max(command.isAcquire ? 0 : earlier, wall + ttl), permit: permit))
        store(others, want: want, origin: origin, resource: resource, at: wall)
        guard command.isAcquire else { return (own == nil ? .repaired : .granted, .nothing) }
        leave(command, resource: resource)
        serveHead(
            after: command, resource: resource, mayShare: room(for: want, beside: others) > 0, at: wall)
        return (.granted, .nothing)
    }

    /// Returns the number of additional holders that the lock can admit. A semaphore of size n counts only the permits
    /// 0 to n - 1. Clients that are configured with a larger size may hold other permits, which are ignored.
    private func room(for want: Want, beside holders: [SharedHolder]) -> Int {
        want.permits.map { count in count - holders.count { $0.permit ?? 0 < count } } ?? .max
    }

    private func isTaken(_ permit: UInt16?, want: Want, others: [SharedHolder]) -> Bool {
        want.permits != nil && others.contains { $0.permit == permit }
    }

    /// Returns the refusal for an acquire, or nil if the lock can be granted. A refused request joins the wait queue.
    private mutating func refusal(
        of command: Command, resource: Int, holders: [SharedHolder], permit: UInt16?, isOther: Bool, at wall: Int64
    ) -> Answer? {
        let want = Want(command.mode)
        let blocker: Blocker
        let end: Int64
        let owner: OwnerID?
        if isOther, let key = keys[resource] {
            blocker = .holder
            end = key.expiresAt
            owner = key.owner
        } else if room(for: want, beside: holders) > 0,
            let entry = firstNotPassed(by: command, resource: resource, holders: holders, at: wall)
        {
            blocker = .waiter
            end = entry.expiresAt
            owner = nil
        } else if isTaken(permit, want: want, others: holders), let count = want.permits {
            let free = (0..<count).map { number in !holders.contains { $0.permit.map(Int.init) == number } }
            blocker = .permitTaken(free: free)
            end = holders.map(\.expiresAt).min() ?? wall
            owner = holders.first { $0.permit == permit }?.ownerID
        } else {
            return nil
        }
        join(command, resource: resource, at: wall)
        serveHead(after: command, resource: resource, mayShare: false, at: wall)
        return .refused(
            blocker, milliseconds: end - wall, owner: owner ?? .anonymous,
            ahead: countAhead(of: command, resource: resource, at: wall))
    }

    /// Returns the first waiter that blocks this request, or nil if the request may overtake all waiters ahead.
    private mutating func firstNotPassed(by command: Command, resource: Int, holders: [SharedHolder], at wall: Int64)
        -> QueueEntry?
    {
        var left = room(for: Want(command.mode), beside: holders)
        for index in 0..<Limits.passedWaiters {
            guard let other = entry(at: index, of: resource, before: command.order, wall: wall) else { return nil }
            // Leave a free permit for this waiter only if the waiter can use one. A waiter that is configured with a
            // smaller semaphore cannot use the permits with higher numbers.
            if room(for: other.waiter.want, beside: holders) > 0 { left -= 1 }
            if !other.waiter.want.canShare(with: Want(command.mode)) || left == 0 { return other }
        }
        return entry(at: Limits.passedWaiters, of: resource, before: command.order, wall: wall)
    }

    private mutating func store(
        _ sharedHolders: [SharedHolder], want: Want, origin: Origin, resource: Int, at wall: Int64
    ) {
        recordChange(resource)
        let last = sharedHolders.map(\.expiresAt).max()
        self.sharedHolders[resource] = sharedHolders
        keys[resource] = last.map {
            var entry = Entry(ownerID: OwnerID(number: 0), expiresAt: max($0, wall + 1), origin: origin)
            entry.form = .sharedHolders(want)
            return entry
        }
    }
}
