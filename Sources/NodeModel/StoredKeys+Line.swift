package import RedlockCore

// The line of a resource. The functions do what those of the same names in the library's scripts do on Redis.

extension StoredKeys {
    /// A request in a line. Times are milliseconds of the node's wall clock.
    package struct Waiter: Sendable {
        package var entry: LineEntry
        package var endsAt: Int64
        package var length: Int64
        package var grace: Int64
        var isCutOff = false

        /// A clock that is set back ends it too.
        package func counts(at wall: Int64) -> Bool { (0...length).contains(endsAt - wall) }
    }

    /// The requests in the order of their ranks, with some that do not count any more, and the expiry of them all.
    package struct Line: Sendable {
        package var waiters: [Waiter] = []
        package var expiresAt: Int64 = 0
    }

    /// The request whose turn it is, and for how long. `isNew`: it is called aloud, and was not called before.
    typealias Turn = (rank: Rank, left: Nanoseconds, isNew: Bool)

    /// The key of a resource, unless it is only reserved.
    func held(_ resource: Int) -> Entry? { keys[resource].flatMap { $0.isReserved ? nil : $0 } }

    /// Returns the unexpired waiter at this index, if its rank is below the bound. Removes expired entries on the way.
    private mutating func waiter(_ index: Int, of resource: Int, before bound: Rank? = nil, _ wall: Int64) -> Waiter? {
        while index < lines[resource].waiters.count, case let waiter = lines[resource].waiters[index],
            bound.map({ waiter.entry.rank < $0 }) ?? true
        {
            if waiter.counts(at: wall) { return waiter }
            lines[resource].waiters.remove(at: index)
        }
        return nil
    }

    private func position(of rank: Rank, _ resource: Int) -> Int {
        lines[resource].waiters.firstIndex { $0.entry.rank >= rank } ?? lines[resource].waiters.count
    }

    private mutating func write(_ waiter: Waiter, _ resource: Int) {
        if lines[resource].waiters.isEmpty { lines[resource].expiresAt = 0 }
        lines[resource].waiters.insert(waiter, at: position(of: waiter.entry.rank, resource))
        lines[resource].expiresAt = max(lines[resource].expiresAt, waiter.endsAt)
    }

    mutating func leave(_ command: Command, _ resource: Int) {
        lines[resource].waiters.removeAll { $0.entry.rank == command.place.rank }
    }

    mutating func stand(_ command: Command, _ resource: Int, _ wall: Int64) {
        leave(command, resource)
        let place = command.place
        guard place.stay > 0, !defects.keepsNoLine else { return }
        let end = position(of: place.rank, resource)
        for index in (max(end - 2, 0)..<end).reversed() where !lines[resource].waiters[index].counts(at: wall) {
            lines[resource].waiters.remove(at: index)
        }
        guard lines[resource].waiters.count < Limits.line else { return }
        let (entry, stay) = (LineEntry(rank: place.rank, want: Want(command.mode)), Int64(place.stay))
        let grace = Int64(place.grace)
        write(Waiter(entry: entry, endsAt: wall + stay, length: stay, grace: grace, isCutOff: place.isCutOff), resource)
        if place.rank.priority > 0 { published.append((resource, .wanted(place.rank))) }
    }

    /// The request that keeps this one out; nil if it may pass all that are ahead.
    ///
    /// - Parameter room: How many requests like this one can get the resource now.
    mutating func blocker(of command: Command, _ resource: Int, room: Int, _ wall: Int64) -> Waiter? {
        guard command.place.admission != .patience, !(defects.readersPassWriters && command.mode == .shared) else {
            return nil
        }
        for index in 0...Limits.passedInLine {
            guard let other = waiter(index, of: resource, before: command.place.rank, wall) else { return nil }
            let excludes = other.entry.want != Want(command.mode) || index + 1 >= room || index == Limits.passedInLine
            if excludes, other.isCutOff || command.place.admission == nil { return other }
        }
        return nil
    }

    /// The obstacle if requests are ahead.
    mutating func ahead(of command: Command, _ resource: Int, _ wall: Int64) -> Obstacle? {
        guard let first = waiter(0, of: resource, before: command.place.rank, wall) else { return nil }
        let isLasting = keys[resource].map { $0.isReserved && $0.expiresAt - wall > first.grace + 1 } ?? false
        return .line(ahead: position(of: command.place.rank, resource), isReserved: isLasting)
    }

    mutating func hasWaiter(_ resource: Int, _ wall: Int64) -> Bool { waiter(0, of: resource, wall) != nil }

    /// Gives the first request its turn if it can have the resource now, and reserves a free key for it.
    ///
    /// - Parameter isAloud: Whether the call is published, as it always is for a request that is cut off. Only then does the request
    ///   lose its place if it does not come.
    mutating func call(_ command: Command, _ resource: Int, isAloud: Bool, _ wall: Int64) -> Turn? {
        guard var first = waiter(0, of: resource, wall) else {
            if keys[resource]?.isReserved == true { forget(resource) }
            return nil
        }
        let held = held(resource)
        switch (held?.form, first.entry.want) {
        case (nil, _): break
        case (.rows(let want), let wanted) where want == wanted && rows[resource].count < want.permits ?? .max: break
        default: return nil
        }
        let (rank, isAloud) = (first.entry.rank, isAloud || first.isCutOff)
        let isOwn = rank == command.place.rank
        let isNew = !isOwn && keys[resource]?.form != .reserved(rank) && (held == nil || first.length > first.grace)
        var left = first.endsAt - wall
        if isNew { left = min(left, first.grace) }
        if isNew, isAloud {
            lines[resource].waiters.removeFirst()
            (first.endsAt, first.length) = (wall + left, left)
            write(first, resource)
        }
        if held == nil, isNew || isOwn, !defects.reservesNothing {
            recordChange(resource)
            keys[resource] = Entry(token: Token(number: 0), expiresAt: wall + max(left, 1), origin: Origin(attempt: -1))
            keys[resource]?.form = .reserved(rank)
        }
        return (rank, .milliseconds(left), isNew && isAloud)
    }

    /// Publishes the call if it is new.
    ///
    /// - Parameter isQuiet: Whether another node calls the request, unless that is cut off.
    @discardableResult
    mutating func callAloud(_ command: Command, _ resource: Int, isQuiet: Bool = false, _ wall: Int64) -> Turn? {
        let turn = call(command, resource, isAloud: !isQuiet, wall)
        if let turn, turn.isNew, !defects.callsNobody {
            published.append((resource, .turn(turn.rank, turn.left, isEverywhere: false)))
        }
        return turn
    }

    /// Follows up a release in the line, and announces it. True if the answer counts the subscribers.
    ///
    /// - Parameter isFreed: Whether the release made room for others.
    mutating func afterRelease(_ command: Command, _ resource: Int, isFreed: Bool, isDeleted: Bool, _ wall: Int64)
        -> Bool
    {
        if command.place.stay == 0 {
            leave(command, resource)
        } else if isDeleted {
            stand(command, resource, wall)
        } else {
            return false
        }
        if command.notice == .nothing || command.notice == .count {
            callAloud(command, resource, isQuiet: true, wall)
        } else if isFreed {
            let isEverywhere = command.notice == .everywhere
            let turn = call(command, resource, isAloud: true, wall)
            let plain: Channel.Message = isEverywhere ? .released : .free
            published.append((resource, turn.map { .turn($0.rank, $0.left, isEverywhere: isEverywhere) } ?? plain))
        } else {
            callAloud(command, resource, wall)
        }
        return isFreed && command.notice != .nothing
    }
}

extension Command {
    var place: LinePlace { line ?? LinePlace() }
}
