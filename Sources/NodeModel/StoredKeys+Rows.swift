import RedlockCore

// Keys that have a row for each holder: readers, and permits. The functions do what the library's scripts do on Redis.

extension StoredKeys {
    /// The rows of a key whose time is not over.
    private func liveRows(_ resource: Int, _ wall: Int64) -> [Row] { rows[resource].filter { $0.expiresAt >= wall } }

    /// What the server has in the key.
    func value(of entry: Entry, _ resource: Int) -> String {
        let heading: String
        switch entry.form {
        case .lock: return entry.token.description
        case .marker: return Command.markerPrefix + entry.token.reversed.description
        case .rows(.readers): heading = Mode.sharedHeading
        case .rows(.permits(let count)): heading = "\(Mode.permitsHeading)\(count)\n"
        }
        let lines = rows[resource].map { row in
            let role =
                switch row.role {
                case .reader: "r"
                case .writer: "w"
                case .permit(let permit): String(permit)
                }
            return "\(row.expiresAt) \(row.token) \(role)"
        }
        return heading + lines.joined(separator: "\n")
    }

    /// Executes a command of a lock that others can hold too.
    mutating func executeOnRows(
        _ command: Command, _ origin: Origin, _ resource: Int, _ current: Entry?, subscribers: Int, _ wall: Int64
    ) -> (answer: Answer, effect: Effect) {
        let (heading, role): (Heading, Row.Role) =
            if case .permit(let permit, let count) = command.mode { (.permits(count), .permit(permit)) } else {
                (.readers, .reader)
            }
        if case .permit(let permit, let count) = command.mode, permit >= count {
            return (.error("ERR no such permit"), .nothing)
        }
        if let current, current.form != .rows(heading), !(defects.readersIgnoreWriters && current.form == .lock) {
            return (refusal(of: command, current, role, wall), .nothing)
        }
        var others = current == nil ? [] : liveRows(resource, wall)
        let mine = others.filter { $0.token == command.token }.max { $0.expiresAt < $1.expiresAt }
        others.removeAll { $0.token == command.token }
        let isTaken = isTaken(heading, role, others)
        let ends: Int64?
        switch command.verb {
        case .take(let milliseconds, _):
            if heading == .readers, let writer = others.filter({ $0.role == .writer }).map(\.expiresAt).max() {
                return (.refused(milliseconds: writer - wall), .nothing)
            }
            if isTaken { return (taken(heading, others, wall), .nothing) }
            ends = wall + milliseconds
        case .extend(let milliseconds):
            guard let mine else { return (isTaken ? .refused() : .missing, .nothing) }
            ends = max(mine.expiresAt, wall + milliseconds)
        case .repair(let milliseconds):
            guard mine != nil || !isTaken else { return (.refused(), .nothing) }
            ends = max(mine?.expiresAt ?? 0, wall + milliseconds)
        case .release(.nothing):
            guard mine != nil else { return (.missing, .nothing) }
            ends = nil
        case .raise, .release, nil:
            preconditionFailure("\(command.operation) has no form for \(command.mode)")
        }
        let isLeft = ends == nil && others.isEmpty
        if !isLeft, let error = memoryError { return (.error(error), .nothing) }
        recordChange(resource)
        if let ends { others.append(Row(token: command.token, expiresAt: ends, role: role)) }
        if defects.rowsShareExpiry, let last = others.map(\.expiresAt).max() {
            for index in others.indices { others[index].expiresAt = last }
        }
        store(others, heading, origin, resource, wall)
        switch command.verb {
        case .release(.nothing):
            let isQuiet = command.notice == .nothing || heading == .readers && others.contains { $0.role == .reader }
            return (.released(subscribers: isQuiet ? 0 : subscribers), isQuiet ? .nothing : .freed)
        default: return (.granted, .nothing)
        }
    }

    private func isTaken(_ heading: Heading, _ role: Row.Role, _ others: [Row]) -> Bool {
        guard case .permits(let count) = heading, !defects.permitsAreUnlimited else { return false }
        return defects.countsPermits ? others.count >= Int(count) : others.contains { $0.role == role }
    }

    /// The answer if another kind of lock has the key.
    private func refusal(of command: Command, _ current: Entry, _ role: Row.Role, _ wall: Int64) -> Answer {
        switch command.verb {
        case .release(.nothing): return .missing
        case .take:
            if case .rows(.permits(let count)) = current.form, role != .reader {
                return .refused(.otherPermits(Int(count)))
            }
            return .refused(milliseconds: current.expiresAt - wall)
        default: return .refused()
        }
    }

    /// The answer if the permit is taken: the rest of the first holder's time, and the free permits.
    private func taken(_ heading: Heading, _ others: [Row], _ wall: Int64) -> Answer {
        guard case .permits(let count) = heading else { preconditionFailure("readers have no permits") }
        let free = (0..<count).map { permit in !others.contains { $0.role == .permit(permit) } }
        return .refused(.permitTaken(free: free), milliseconds: (others.map(\.expiresAt).min() ?? wall) - wall)
    }

    private mutating func store(
        _ rows: [Row], _ heading: Heading, _ origin: Origin, _ resource: Int, _ wall: Int64
    ) {
        self.rows[resource] = rows
        keys[resource] = rows.map(\.expiresAt).max().map {
            var entry = Entry(token: Token(number: 0), expiresAt: max($0, wall + 1), origin: origin)
            entry.form = .rows(heading)
            return entry
        }
    }

    /// Makes way for a writer if the time of all readers is over; otherwise notes that it waits. Returns the key as the writer
    /// finds it, and for how long readers still have it.
    mutating func awaitReaders(
        _ entry: Entry, _ resource: Int, _ current: Entry?, _ wall: Int64
    ) -> (current: Entry?, left: Int64?) {
        guard let current, current.form == .rows(.readers) else { return (current, nil) }
        var live = liveRows(resource, wall)
        guard let last = live.filter({ $0.role == .reader }).map(\.expiresAt).max(), !defects.writersIgnoreReaders
        else {
            return (nil, nil)
        }
        if !defects.writersAreNotNoted {
            recordChange(resource)
            let notice = min(entry.expiresAt - wall, Limits.writerNotice.millisecondsRoundedUp)
            live.append(Row(token: entry.token, expiresAt: wall + notice, role: .writer))
            store(live, .readers, current.origin, resource, wall)
        }
        return (current, last - wall)
    }
}
