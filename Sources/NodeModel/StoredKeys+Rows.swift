import RedlockCore

// Keys that have a row for each holder: readers, and permits. The functions do what the library's script does on Redis.

extension StoredKeys {
    /// What the server has in the key.
    func value(of entry: Entry) -> String {
        switch entry.form {
        case .lock: entry.token.description
        case .marker: Command.markerPrefix + entry.token.reversed.description
        case .reserved(let rank): "\(StoredValue.reservedPrefix)\(rank)"
        case .rows(let want): want.permits.map { "\(StoredValue.permitsPrefix)\($0)" } ?? StoredValue.readers
        }
    }

    /// Executes a command of a lock that others can hold too.
    mutating func executeOnRows(
        _ command: Command, _ origin: Origin, _ resource: Int, subscribers: Int, _ wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        let want = Want(command.mode)
        var permit: UInt16?
        if case .permit(let number, let count) = command.mode {
            guard number < count else { return (.error("ERR no such permit"), .nothing) }
            permit = number
        }
        let isRows = keys[resource]?.form == .rows(want)
        let isOther = !isRows && held(resource).map { !(defects.readersIgnoreWriters && $0.form == .lock) } == true
        var others = isRows ? rows[resource].filter { $0.expiresAt >= wall } : []
        let mine = others.firstIndex { $0.token == command.token }.map { others.remove(at: $0) }
        if command.isTake || command.setsKey && mine == nil, let error = memoryError {
            return (.error(error), .nothing)
        }
        if isRows, case let live = others + (mine.map { [$0] } ?? []), live.count < rows[resource].count {
            store(live, want, origin, resource, wall)
        }
        let isTaken = mine == nil && isTaken(permit, want, others)
        let ttl: Int64
        switch command.verb {
        case .take(let milliseconds, _):
            if let refusal = refusal(of: command, resource, want, others, isOther: isOther, isTaken: isTaken, wall) {
                return (refusal, .nothing)
            }
            ttl = milliseconds
        case .extend(let milliseconds), .repair(let milliseconds):
            guard !isOther, !isTaken else { return (.refused(), .nothing) }
            guard mine != nil || command.setsKey else { return (.missing, .nothing) }
            ttl = milliseconds
        case .release(.nothing):
            if mine != nil { store(others, want, origin, resource, wall) }
            let isFreed = mine != nil && (permit != nil || others.isEmpty)
            let counts = afterRelease(command, resource, isFreed: isFreed, isDeleted: mine != nil, wall)
            return mine == nil ? (.missing, .nothing) : (.released(subscribers: counts ? subscribers : 0), .freed)
        case .raise, .release, nil:
            preconditionFailure("\(command.operation) has no form for \(command.mode)")
        }
        guard mine != nil || others.count < Limits.readers else {
            return (.error("ERR the resource has \(Limits.readers) readers, which is the limit"), .nothing)
        }
        others.append(
            Row(token: command.token, expiresAt: max(mine?.expiresAt ?? 0, wall + ttl), permit: mine?.permit ?? permit))
        store(others, want, origin, resource, wall)
        if command.isTake { callNext(after: command, resource, wall) }
        return (.granted, .nothing)
    }

    private func isTaken(_ permit: UInt16?, _ want: Want, _ others: [Row]) -> Bool {
        guard case .permit(let count) = want, !defects.permitsAreUnlimited else { return false }
        return defects.countsPermits ? others.count >= Int(count) : others.contains { $0.permit == permit }
    }

    /// Why a take is refused; nil if it is granted. A request that is refused gets its place in the line.
    private mutating func refusal(
        of command: Command, _ resource: Int, _ want: Want, _ others: [Row], isOther: Bool, isTaken: Bool,
        _ wall: Int64
    ) -> Answer? {
        var free: [Bool] = []
        if case .permit(let count) = want {
            if isOther, case .rows(.permit(let other)) = keys[resource]?.form {
                return .refused(.otherPermits(Int(other)))
            }
            free = Array(repeating: true, count: Int(count))
            for row in others { free[Int(row.permit ?? 0)] = false }
        }
        let room = isOther ? 0 : want.permits == nil ? Int.max : free.count { $0 }
        let isBlocked = blocker(of: command, resource, room: room, wall) != nil
        guard isBlocked || isOther || isTaken else { return nil }
        stand(command, resource, wall)
        callAloud(command, resource, wall)
        let other = isBlocked ? blocker(of: command, resource, room: room, wall) : nil
        let end = isOther ? keys[resource]?.expiresAt : room > 0 ? other?.endsAt : nil
        let left = (end ?? others.map(\.expiresAt).min() ?? wall) - wall
        let line = other == nil ? nil : ahead(of: command, resource, wall)
        return .refused(line ?? (isOther ? .holder : .permitTaken(free: free)), milliseconds: left)
    }

    /// After a grant: calls the next waiter if it can hold the resource too. Otherwise publishes how long the resource stays taken.
    private mutating func callNext(after command: Command, _ resource: Int, _ wall: Int64) {
        leave(command, resource)
        guard callAloud(command, resource, wall) == nil, command.notice != .nothing, hasWaiter(resource, wall) else {
            return
        }
        let ends = rows[resource].map(\.expiresAt)
        let end = (Want(command.mode).permits == nil ? ends.max() : ends.min()) ?? wall
        published.append((resource, .taken(.milliseconds(max(end - wall, 1)))))
    }

    private mutating func store(
        _ rows: [Row], _ want: Want, _ origin: Origin, _ resource: Int, _ wall: Int64
    ) {
        recordChange(resource)
        let last = rows.map(\.expiresAt).max()
        self.rows[resource] = rows
        if defects.rowsShareExpiry, let last {
            for index in rows.indices { self.rows[resource][index].expiresAt = last }
        }
        keys[resource] = last.map {
            var entry = Entry(token: Token(number: 0), expiresAt: max($0, wall + 1), origin: origin)
            entry.form = .rows(want)
            return entry
        }
    }
}
