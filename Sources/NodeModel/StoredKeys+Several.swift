package import RedlockCore

// Locks of several names, of all or none. The function does what the library's script does on Redis.

extension StoredKeys {
    /// Executes a command for several names, and returns its answer and its effect.
    ///
    /// - Parameters:
    ///   - resources: The numbers of the command's names, in their order.
    ///   - subscribers: How many connections are subscribed to the channels of the names, added up.
    package mutating func execute(
        _ command: Command, on resources: [Int], origin: Origin = Origin(), subscribers: Int = 0, at reading: Int64
    ) -> (answer: Answer, effect: Effect) {
        if let error = refusal(of: command) { return (.error(error), .nothing) }
        guard knows(command) else { return (Self.unknownScript, .nothing) }
        for resource in resources where live(resource, at: reading) == nil && keys[resource] != nil { forget(resource) }
        let wall = Self.wall(reading)
        let held = resources.map { keys[$0] }
        let isForeign = held.contains { $0.map { $0.token != command.token || $0.form != .lock } ?? false }
        let isGone = held.contains { $0 == nil }
        func entry(_ milliseconds: Int64) -> Entry {
            Entry(token: command.token, expiresAt: wall + milliseconds, origin: origin)
        }
        switch command.verb {
        case .take(let milliseconds, let take):
            return acquire(entry(milliseconds), resources, number: take.number, wall)
        case .raise(let number):
            guard !isGone, !isForeign else { return (isForeign ? .refused() : .missing, .nothing) }
            let answer = accept(number, resources, wall, isFirstWrite: true)
            if answer == .granted { return (answer, .numbered(owner: held[0])) }
            return (answer, .nothing)
        case .extend(let milliseconds), .repair(let milliseconds):
            guard !isForeign else { return (.refused(), .nothing) }
            guard !isGone || !command.isExtension else { return (.missing, .nothing) }
            return prolong(entry(milliseconds), resources)
        case .release(.nothing):
            let ours = resources.filter { keys[$0]?.token == command.token && keys[$0]?.form == .lock }
            guard let first = ours.first, let entry = keys[first] else { return (.missing, .nothing) }
            for resource in ours { forget(resource) }
            return (.released(subscribers: command.notice == .nothing ? 0 : subscribers), .deleted(entry))
        case nil where command.operation == .announce:
            return (.granted, .nothing)
        case .release, nil:
            preconditionFailure("\(command.operation) has no form for \(command.mode)")
        }
    }

    private mutating func acquire(
        _ entry: Entry, _ resources: [Int], number: Int64?, _ wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        var taken: Answer?
        var isShared = false
        for (name, resource) in resources.enumerated() where name == 0 || !defects.checksFirstName {
            guard let current = keys[resource] else { continue }
            guard current.form != .rows(.readers) else {
                isShared = true
                continue
            }
            taken = taken ?? .refused(.name(UInt8(name)), milliseconds: current.expiresAt - wall)
        }
        if taken == nil, isShared {
            if let error = memoryError { return (.error(error), .nothing) }
            for (name, resource) in resources.enumerated() {
                guard let left = awaitReaders(entry, resource, keys[resource], wall).left else { continue }
                taken = taken ?? .refused(.name(UInt8(name)), milliseconds: left)
            }
        }
        if let taken {
            if defects.keepsFreeNames { set(entry, resources.filter { keys[$0] == nil }) }
            return (taken, .nothing)
        }
        if let number, let refusal = refusal(resources, offer: number) { return (refusal, .nothing) }
        if let error = memoryError { return (.error(error), .nothing) }
        set(entry, defects.setsFirstName ? [resources[0]] : resources)
        return (number.map { accept($0, resources, wall) } ?? .granted, .set(over: nil))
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
        guard number > top else { return .tooLow(top) }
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
            if let current = keys[resource] {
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
