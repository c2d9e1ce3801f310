import RedlockCore
import RedlockNodeModel
import RedlockSimulation

/// Random commands on resources that the server has not seen before, and the model's answers.
struct Story {
    /// A third client is subscribed to the first.
    let names: [[UInt8]]
    var model: StoredKeys
    private let store: Capabilities
    /// The commands that took a key, or tried to.
    private var takes: [Command] = []
    /// The clients that may have set a key with each owner ID. Their labels differ.
    private var setters: [OwnerID: Set<Int>] = [:]

    /// - Parameter server: A model with the scripts and the memory that the server has now.
    /// Ahead of all clocks, because each store raises its low-water mark at other moments.
    static let firstToken: Int64 = 4_000_000_000_000_000

    init(number: Int, names count: Int = 3, _ store: Capabilities, server: StoredKeys) {
        names = (0..<count).map { [UInt8]("\(number):\($0)".utf8) }
        self.store = store
        model = server.emptied()
        for _ in names { _ = model.addResource() }
    }

    /// When keys, shared holders and entries of queues end, in milliseconds of the server's clock.
    var expiries: [Int64] {
        let queued: [Int64] = model.queues.flatMap { $0.entries.map(\.expiresAt) + [$0.expiresAt] }
        return model.keys.compactMap { $0?.expiresAt } + model.sharedHolders.joined().map(\.expiresAt)
            + queued.filter { $0 > 0 }
    }

    /// Returns the command as this client sends it.
    mutating func send(_ command: Command, from client: Int) -> Command {
        var command = command
        // A reader or a permit is known by its label too. No ticket can pass it on, so another client can only remove
        // it.
        if command.mode.hasSharedHolders, let others = setters[command.ownerID], others != [client] {
            command = Command(.verb(.release()), key: command.key, ownerID: command.ownerID, mode: command.mode)
        }
        if command.setsKey { setters[command.ownerID, default: []].insert(client) }
        command.isForeign = setters[command.ownerID] != [client]
        return command
    }

    /// Returns the model's answer, and the messages that the subscriber gets.
    mutating func execute(_ command: Command, needsScript: Bool, at wall: Nanoseconds) -> (
        answer: Answer, messages: [Channel.Message]
    ) {
        (model.hasScripts, model.queueing) = (store == .redis && needsScript, store.queueing)
        if let refusal = store.refusal(of: command) { return (refusal, []) }
        let resources = command.names.map { names.firstIndex(of: $0) ?? -1 }
        model.forgetMessages()
        let (answer, _) =
            command.mode == .several
            ? model.execute(command, on: resources, at: wall.count)
            : model.execute(command, on: resources[0], at: wall.count)
        let messages = model.published.filter { $0.resource == 0 && store.hasChannels }.map(\.message)
        return (store.reported(answer), messages)
    }
}

// MARK: - Random commands

extension Story {
    mutating func nextCommand(_ random: inout SplitMix64) -> Command {
        let ttl: Int64 = random.choose(store.hasWallClock ? [2_000, 5_000, 20_000, 600_000] : [5_000, 600_000])
        let number = Int64.random(in: 1...12, using: &random)
        let choice = Int.random(in: 0..<25, using: &random)
        guard choice < 23 else { return keepPlace(in: random.choose(names.indices), &random) }
        guard choice < 20 else { return commandForValue(version: number, &random) }
        guard choice >= 3 else { return Command(asking: random.choose([.key, .holder]), key: random.choose(names)) }
        var command = takes.isEmpty || choice < 10 ? take(ttl, number, &random) : followUp(ttl, number, &random)
        if Bool.random(using: &random) { command.scriptMode = .source }
        if command.isAcquire || command.verb == .release() { command.entry = entry(&random) }
        // A leader does not wait when it releases.
        if command.announcement != nil { command.entry = nil }
        // A plain SET has no entry.
        if case .acquire(_, .plain) = command.verb { command.entry = nil }
        return command
    }

    /// The renewal of an entry, most often of one that is in the queue. It is sent with its source, because the model
    /// does not follow which servers have cached that script.
    private func keepPlace(in index: Int, _ random: inout SplitMix64) -> Command {
        let queued = model.queues[index].entries.map(\.waiter.order)
        let order = random.choose(queued + queued + [WaitQueue.Order(arrival: .seconds(2))])
        var command = Command(
            .keepPlace, key: names[index], ownerID: OwnerID(number: random.next()),
            entry: WaitQueue.Entry(order: order, milliseconds: 30_500))
        command.scriptMode = .source
        return command
    }

    private func commandForValue(version: Int64, _ random: inout SplitMix64) -> Command {
        let key = names[0] + ":value".utf8
        guard Bool.random(using: &random) else { return Command(asking: .value, key: key) }
        let text = random.choose([#"{"a":'\%'}"#, "b", String(repeating: "c", count: Limits.valueBytes)])
        let value = VersionedValue(version: version, text: text)
        return Command(.write(value, milliseconds: random.choose([nil, 86_400_000])), key: key, ownerID: .anonymous)
    }

    /// A command for most resources, with long shared holders of one kind. Most owner IDs are those of the holders.
    mutating func nextCrowd(_ random: inout SplitMix64) -> [Command] {
        let verbs: [Verb] = [
            .acquire(milliseconds: 600_000), .acquire(milliseconds: 600_000), .extend(milliseconds: 900_000),
            .release(),
            .release(),
        ]
        var (verb, entry) = (verbs[0], WaitQueue.Entry?.none)
        let waiter = WaitQueue.Entry(order: WaitQueue.Order(arrival: .seconds(1)), milliseconds: 600_000)
        guard random.next() % 4 > 0 else {
            return names.indices.filter { $0 % 10 == 0 || !model.queues[$0].entries.isEmpty }.map {
                Command(.keepPlace, key: names[$0], ownerID: .anonymous, entry: waiter)
            }
        }
        return names.indices.compactMap { index in
            if index == 0 || random.next() % 25 == 0 {
                verb = random.choose(verbs)
                entry = verb == .release() ? random.choose([nil, WaitQueue.Entry()]) : nil
            }
            let fresh = OwnerID(number: random.next())
            var command = Command(.verb(verb), key: names[index], ownerID: fresh, entry: entry)
            switch random.next() % 60 {
            case 0...3: return nil
            case 4...5: return Command(asking: .key, key: names[index])
            case 6 where model.keys[index]?.form == .lock:
                command = Command(.verb(.acquire(milliseconds: 600_000, .contended)), key: names[index], ownerID: fresh)
                command.entry = waiter
            case 15... where !command.isAcquire && model.keys[index]?.form == .lock:
                command.ownerID = model.keys[index]?.ownerID ?? fresh
            default: break
            }
            return command
        }
    }

    /// One of a few orders, so that requests come again.
    private func entry(_ random: inout SplitMix64) -> WaitQueue.Entry? {
        let number = Int64.random(in: 0..<8, using: &random)
        guard number > 1 else { return number == 0 ? nil : WaitQueue.Entry() }
        return WaitQueue.Entry(
            order: WaitQueue.Order(arrival: .seconds(number)), milliseconds: random.choose([0, 6_500, 30_500, 30_500]))
    }

    /// An acquire has a fresh owner ID, as each attempt has.
    private mutating func take(_ ttl: Int64, _ number: Int64, _ random: inout SplitMix64) -> Command {
        let others: [Mode] = [
            .shared, .shared, .permit(0, of: 2), .permit(1, of: 2), .permit(1, of: 3), .permit(2, of: 3), .several,
            .several,
        ]
        let mode = random.choose(others + Array(repeating: .exclusive, count: store.hasAllModes ? 5 : 60))
        let ways: [Verb.Acquisition] = [.contended, .fenced(proposedToken: Self.firstToken + number), .plain]
        let take = random.choose(ways.prefix(mode == .exclusive ? 3 : mode == .several ? 2 : 1))
        let key =
            mode == .several
            ? NameList.joined(Array(random.choose([names[...1], names[1...], names[...]]))) : random.choose(names)
        let verb = Verb.acquire(milliseconds: number == 1 ? 4_999 : ttl, take)
        takes.append(
            Command(
                .verb(verb), key: key, ownerID: OwnerID(number: random.next()),
                mode: mode))
        return takes[takes.count - 1]
    }

    /// A command with the owner ID of an earlier take, most often of one that has its key.
    private func followUp(_ ttl: Int64, _ number: Int64, _ random: inout SplitMix64) -> Command {
        let ownerIDs = model.keys.compactMap { $0?.ownerID } + model.sharedHolders.joined().map(\.ownerID)
        let holders = takes.filter { ownerIDs.contains($0.ownerID) }
        let take = random.choose(holders + holders + takes.suffix(3))
        var verbs: [Verb] = [.extend(milliseconds: ttl), .extend(milliseconds: ttl), .repair(milliseconds: ttl)]
        verbs += Array(repeating: .release(), count: 4)
        if take.mode == .exclusive || take.mode == .several {
            verbs += Array(repeating: .raise(to: Self.firstToken + number), count: 2)
        }
        if take.mode == .exclusive { verbs.append(.release(keeping: .lock(milliseconds: ttl))) }
        guard take.mode != .exclusive || random.next() % 5 > 0 else { return passing(take, ttl: ttl, &random) }
        var command = Command(.verb(random.choose(verbs)), key: take.key, ownerID: take.ownerID, mode: take.mode)
        // Only a leader announces. It has no minimum hold, and its renewals all have the same announcement.
        guard take.mode == .exclusive, case .acquire(_, .fenced(let token)) = take.verb else { return command }
        if case .release(.lock) = command.verb { command.operation = .verb(.extend(milliseconds: ttl)) }
        let text = token % 3 == 0 ? "" : String(repeating: "ab+/", count: token % 3 == 1 ? 342 : 1)
        command.announcement = Announcement(fencingToken: token, encodedText: text)
        command.scriptMode = .source
        return command
    }

    /// An adopter's renewal, or its return of the key. One of the two owner IDs is that of `take`.
    private func passing(_ take: Command, ttl: Int64, _ random: inout SplitMix64) -> Command {
        let verb: Verb = random.choose([.extend(milliseconds: ttl), .release(keeping: .ticket)])
        let ownerIDs = [
            take.ownerID, random.choose(takes.filter { $0.key == take.key && $0.mode == .exclusive }).ownerID,
        ]
        .shuffled(using: &random)
        var command = Command(.verb(verb), key: take.key, ownerID: ownerIDs[0])
        command.ticket = ownerIDs[0] == ownerIDs[1] ? OwnerID(number: 1) : ownerIDs[1]
        command.scriptMode = .source
        return command
    }
}

extension SplitMix64 {
    mutating func choose<Element>(_ elements: some Collection<Element>) -> Element {
        elements.randomElement(using: &self)!
    }
}
