package import RedlockCore

// Exclusive locks that heed their lines: of one name, or of several, all or none. The functions do what the library's script does on Redis.

extension StoredKeys {
    /// Executes a command for several names, or one that uses the line, and returns its answer and its effect.
    ///
    /// - Parameters:
    ///   - resources: The numbers of the command's names, in their order.
    ///   - subscribers: How many connections are subscribed to the channels of the names, added up.
    package mutating func execute(
        _ command: Command, on resources: [Int], origin: Origin = Origin(), subscribers: Int = 0, at reading: Int64
    ) -> (answer: Answer, effect: Effect) {
        if let error = refusal(of: command) { return (.error(error), .nothing) }
        guard knows(command) else { return (Self.unknownScript, .nothing) }
        for resource in resources { dropExpired(resource, at: reading) }
        let wall = Self.wall(reading)
        let held = resources.map { self.held($0) }
        let isForeign = held.contains { $0.map { $0.token != command.token || $0.form != .lock } ?? false }
        let isGone = held.contains { $0 == nil }
        func entry(_ milliseconds: Int64) -> Entry {
            Entry(token: command.token, expiresAt: wall + milliseconds, origin: origin)
        }
        switch command.verb {
        case .take(let milliseconds, let take):
            return acquire(command, entry(milliseconds), resources, number: take.number, wall)
        case .raise(let number):
            guard !isGone, !isForeign else { return (isForeign ? .refused() : .missing, .nothing) }
            let answer = accept(number, resources, wall, isFirstWrite: true)
            if answer == .granted { return (answer, .numbered(owner: held[0])) }
            return (answer, .nothing)
        case .extend(let milliseconds), .repair(let milliseconds):
            guard !isForeign else { return (.refused(), .nothing) }
            guard !isGone || !command.isExtension else { return (.missing, .nothing) }
            return prolong(entry(milliseconds), resources)
        case .release(.nothing): return release(command, resources, subscribers: subscribers, wall)
        case nil where command.operation == .announce:
            for resource in resources { published.append((resource, .released)) }
            return (.granted, .nothing)
        case .release, nil:
            preconditionFailure("\(command.operation) has no form for \(command.mode)")
        }
    }

    private mutating func release(
        _ command: Command, _ resources: [Int], subscribers: Int, _ wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        var deleted: Entry?
        for resource in resources {
            let entry = held(resource).flatMap {
                $0.token == command.token && $0.form == .lock || defects.deletesWithoutCheck ? $0 : nil
            }
            if entry != nil { forget(resource) }
            deleted = deleted ?? entry
            _ = afterRelease(command, resource, isFreed: entry != nil, isDeleted: entry != nil, wall)
        }
        guard let deleted else { return (.missing, .nothing) }
        return (.released(subscribers: command.notice == .nothing ? 0 : subscribers), .deleted(deleted))
    }

    private mutating func acquire(
        _ command: Command, _ entry: Entry, _ resources: [Int], number: Int64?, _ wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        if let error = memoryError { return (.error(error), .nothing) }
        if let refusal = refusal(of: command, resources, wall) {
            if defects.keepsFreeNames { set(entry, resources.filter { held($0) == nil }) }
            return (refusal, .nothing)
        }
        for resource in resources { expireNumber(resource, wall) }
        if let number, let refusal = refusal(resources, offer: number) { return (refusal, .nothing) }
        let over = defects.setsOverOthers ? held(resources[0]) : nil
        set(entry, defects.setsFirstName ? [resources[0]] : resources)
        for resource in resources {
            leave(command, resource)
            if command.notice != .nothing {
                published.append((resource, .taken(.milliseconds(entry.expiresAt - wall))))
            }
        }
        return (number.map { accept($0, resources, wall) } ?? .granted, .set(over: over))
    }

    /// Why a take is refused; nil if it is granted. A request that is refused gets its place in the line of each name.
    private mutating func refusal(of command: Command, _ resources: [Int], _ wall: Int64) -> Answer? {
        let taken = resources.prefix(defects.checksFirstName ? 1 : .max).firstIndex {
            guard let entry = held($0), !defects.setsOverOthers else { return false }
            return !(defects.writersIgnoreReaders && entry.form == .rows(.share))
        }
        if command.mode == .once, let marker = held(resources[0]), marker.form == .marker {
            return .refused(.done, milliseconds: marker.expiresAt - wall)
        }
        guard let name = taken ?? resources.firstIndex(where: { blocker(of: command, $0, room: 1, wall) != nil }) else {
            return nil
        }
        for resource in resources {
            stand(command, resource, wall)
            callAloud(command, resource, wall)
        }
        let (resource, isOne) = (resources[name], resources.count == 1)
        let line = isOne || taken == nil ? ahead(of: command, resource, wall) : nil
        let holder: Obstacle =
            !isOne ? .name(UInt8(name)) : keys[resource]?.form == .rows(.share) ? .readers : .holder
        return .refused(line ?? holder, milliseconds: (keys[resource]?.expiresAt ?? wall) - wall)
    }

    private mutating func set(_ entry: Entry, _ resources: [Int]) {
        for resource in resources {
            recordChange(resource)
            keys[resource] = entry
        }
    }

    private func refusal(_ resources: [Int], offer: Int64) -> Answer? {
        resources.lazy.compactMap { refusal($0, offer: offer) }.first
    }

    /// Accepts a number that is higher than that of each name.
    ///
    /// - Parameter isFirstWrite: Whether the script has not written yet. Later writes need no free memory.
    private mutating func accept(
        _ number: Int64, _ resources: [Int], _ wall: Int64, isFirstWrite: Bool = false
    ) -> Answer {
        let resources = defects.numbersFirstName ? [resources[0]] : resources
        if let refusal = refusal(resources, offer: number) { return refusal }
        let top = resources.map { highest($0) }.max() ?? 0
        if defects.countsGrants, !isFirstWrite { return count(resources[0]) }
        guard number > top || defects.acceptsLowerNumbers else { return .tooLow(top) }
        if isFirstWrite, let error = memoryError { return .error(error) }
        for resource in resources {
            recordChange(resource)
            store(number, resource, wall)
        }
        return .granted
    }

    /// Raises the expiry of all keys. A repair sets those that are missing.
    private mutating func prolong(_ entry: Entry, _ resources: [Int]) -> (answer: Answer, effect: Effect) {
        var effect = Effect.nothing
        for resource in defects.extendsFirstName ? [resources[0]] : resources {
            if let current = held(resource) {
                guard current.expiresAt < entry.expiresAt else { continue }
                recordChange(resource)
                keys[resource]!.expiresAt = entry.expiresAt
                effect = .raised(current)
            } else {
                // A script may write without memory after its first write.
                if case .nothing = effect, let error = memoryError { return (.error(error), .nothing) }
                set(entry, [resource])
                effect = .set(over: nil)
            }
        }
        return (.granted, effect)
    }
}
