package import RedlockCore

// Exclusive locks on one resource, or atomically on several. These functions mirror the library's Lua scripts for
// Redis.

extension StoredKeys {
    /// Executes a command for an exclusive lock, and returns the node's answer and the effect on the key.
    ///
    /// - Parameter resources: The indices of the command's resources, in the command's order.
    package mutating func execute(
        _ command: Command, on resources: [Int], origin: Origin = Origin(), at reading: Int64
    ) -> (answer: Answer, effect: Effect) {
        if let error = refusal(of: command) { return (.error(error), .nothing) }
        guard loadScript(of: command) else { return (Self.unknownScript, .nothing) }
        for resource in resources { dropExpired(resource, at: reading) }
        let wall = Self.wall(reading)
        if let ticket = command.ticket {
            return execute(command, ofAdopterOf: ticket, resource: resources[0], origin: origin, at: wall)
        }
        let isForeign = resources.contains { held($0)?.isLock(of: command.ownerID) == false }
        let isGone = resources.contains { held($0) == nil }
        func entry(_ milliseconds: Int64) -> Entry {
            Entry(ownerID: command.ownerID, expiresAt: wall + milliseconds, origin: origin)
        }
        switch command.verb {
        case .acquire(let milliseconds, .plain):
            let current = keys[resources[0]]
            let hasWaiters = queueing == .checking && !waiters(of: resources[0], at: wall).isEmpty
            guard current == nil, !hasWaiters else { return (.refused(), .nothing) }
            set(entry(milliseconds), resources: resources)
            return (.granted, .set(over: current))
        case .acquire(let milliseconds, let form):
            return acquire(
                command, entry: entry(milliseconds), resources: resources, token: form.proposedToken, at: wall)
        case .raise(let token):
            guard !isGone, !isForeign else {
                return (isForeign ? .refused() : .missing, .nothing)
            }
            let answer = accept(token, resources: resources, isFirstWrite: true, at: wall)
            return (answer, answer == .granted ? .counterRaised(owner: held(resources[0])) : .nothing)
        case .extend(let milliseconds):
            guard !isForeign else { return (.refused(), .nothing) }
            defer { announce(command.announcement, resource: resources[0]) }
            return isGone ? (.missing, .nothing) : prolong(entry(milliseconds), resources: resources)
        case .repair(let milliseconds):
            if isForeign { return (.refused(), .nothing) }
            defer { announce(command.announcement, resource: resources[0]) }
            return prolong(entry(milliseconds), resources: resources)
        case .release(.nothing): return release(command, resources: resources, at: wall)
        case .release(.lock(let milliseconds)):
            if isGone || isForeign { return (isGone ? .missing : .refused(), .nothing) }
            set(entry(milliseconds), resources: resources)
            return (.granted, .left)
        case .release(.ticket), nil: preconditionFailure("\(command.operation) is no command for this key")
        }
    }

    /// Adds the announcement to the caller's key.
    private mutating func announce(_ announcement: Announcement?, resource: Int) {
        guard let announcement, let entry = held(resource), entry.announcement != announcement else { return }
        recordChange(resource)
        keys[resource]?.announcement = announcement
        published.append((resource, .leaderChanged))
    }

    /// Gives the ticket's key to the adopter and extends it, or hands the key back.
    private mutating func execute(
        _ command: Command, ofAdopterOf ticket: OwnerID, resource: Int, origin: Origin, at wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        guard let current = held(resource) else { return (.missing, .nothing) }
        guard current.isLock(of: ticket) || current.isLock(of: command.ownerID) else {
            return (.refused(owner: command.isRelease ? .anonymous : current.owner), .nothing)
        }
        var entry = Entry(ownerID: ticket, expiresAt: current.expiresAt, origin: origin)
        if case .extend(let milliseconds) = command.verb {
            entry.ownerID = command.ownerID
            entry.expiresAt = max(current.expiresAt, wall + milliseconds)
        }
        guard entry.ownerID != current.ownerID else { return prolong(entry, resources: [resource]) }
        if let error = memoryError { return (.error(error), .nothing) }
        set(entry, resources: [resource])
        return (.granted, .passedOn(from: current))
    }

    private mutating func release(_ command: Command, resources: [Int], at wall: Int64) -> (
        answer: Answer, effect: Effect
    ) {
        var deleted: Entry?
        for resource in resources {
            let entry = held(resource)
            let isOurs = entry?.isLock(of: command.ownerID) == true
            if isOurs {
                forget(resource)
                deleted = deleted ?? entry
                if entry?.announcement != nil { published.append((resource, .leaderChanged)) }
            }
            afterRelease(command, resource: resource, isDeleted: isOurs, at: wall)
        }
        return deleted.map { (.released, .deleted($0)) } ?? (.missing, .nothing)
    }

    private mutating func acquire(
        _ command: Command, entry: Entry, resources: [Int], token: Int64?, at wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        if let error = memoryError { return (.error(error), .nothing) }
        if let refusal = refusal(of: command, resources: resources, at: wall) {
            return (refusal, .nothing)
        }
        if let token, let refusal = refusal(resources, offer: token) { return (refusal, .nothing) }
        set(entry, resources: resources)
        for resource in resources { leave(command, resource: resource) }
        return (token.map { accept($0, resources: resources, at: wall) } ?? .granted, .set(over: nil))
    }

    /// Returns the refusal for an acquire, or nil if the lock can be granted. A refused request joins the wait queue of
    /// the resource that blocks it.
    private mutating func refusal(of command: Command, resources: [Int], at wall: Int64) -> Answer? {
        guard queueing != .checking else { return checkQueue(for: command, resource: resources[0], at: wall) }
        let taken = resources.firstIndex { held($0) != nil }
        guard
            let name = taken
                ?? resources.firstIndex(where: { entry(at: 0, of: $0, before: command.order, wall: wall) != nil })
        else { return nil }
        let blocker: Blocker =
            resources.count > 1 ? .name(UInt8(name), isReserved: taken == nil) : taken == nil ? .waiter : .holder
        for resource in resources {
            let waitsHere = resource == resources[name]
            if waitsHere { join(command, resource: resource, at: wall) } else { leave(command, resource: resource) }
            serveHead(after: command, resource: resource, mayShare: false, at: wall)
        }
        let key = keys[resources[name]]
        return .refused(
            blocker, milliseconds: (key?.expiresAt ?? wall) - wall, owner: key?.owner ?? .anonymous,
            ahead: countAhead(of: command, resource: resources[name], at: wall))
    }

    private mutating func set(_ entry: Entry, resources: [Int]) {
        for resource in resources {
            recordChange(resource)
            keys[resource] = entry
        }
    }

    private func refusal(_ resources: [Int], offer: Int64) -> Answer? {
        resources.lazy.compactMap { refusal($0, offer: offer) }.first
    }

    /// Accepts a fencing token if it is higher than the counter of every resource.
    ///
    /// - Parameter isFirstWrite: Whether this is the script's first write. Redis checks for free memory only at the
    ///   first write.
    private mutating func accept(
        _ token: Int64, resources: [Int], isFirstWrite: Bool = false, at wall: Int64
    ) -> Answer {
        if let refusal = refusal(resources, offer: token) { return refusal }
        let top = resources.map { highest($0) }.max() ?? 0
        guard token > top else { return .tooLow(top) }
        if isFirstWrite, let error = memoryError { return .error(error) }
        for resource in resources {
            setCounter(resource, to: token)
        }
        expireCounters(after: token, at: wall)
        return .granted
    }

    /// Extends the keys of `resources` to the expiry of `entry`, and creates the keys that are missing.
    private mutating func prolong(_ entry: Entry, resources: [Int]) -> (answer: Answer, effect: Effect) {
        var answer = Answer.granted
        var effect = Effect.nothing
        for resource in resources {
            if let current = held(resource) {
                guard current.expiresAt < entry.expiresAt else { continue }
                recordChange(resource)
                keys[resource]!.expiresAt = entry.expiresAt
                effect = .raised(current)
            } else {
                // Redis checks for free memory only at a script's first write, so later writes never fail with OOM.
                if case .nothing = effect, let error = memoryError { return (.error(error), .nothing) }
                set(entry, resources: [resource])
                effect = .set(over: nil)
                answer = .repaired
            }
        }
        return (answer, effect)
    }
}
