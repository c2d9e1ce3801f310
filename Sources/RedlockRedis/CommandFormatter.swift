package import RedlockCore

/// Translates the engine's commands into Redis commands, and encodes them in RESP.
package struct CommandFormatter {
    /// The placeholder sort key that a request sends if it is not in the wait queue. Nearly every release sends this
    /// string, so it is cached to avoid an allocation.
    private static let lastOrder = WaitQueue.Order.last.description

    /// The encoded arguments of the command that is being built. `count` is the number of arguments.
    private var words: [UInt8] = []
    private var count = 0
    /// Buffers for a single argument and for the finished command, reused to avoid allocations.
    private var scratch: [UInt8] = []
    private var result: [UInt8] = []
    /// The bytes that are appended to the owner ID in each lock value: a space and the holder's label, or nothing.
    private let label: [UInt8]
    private let keys: KeySpace

    /// Creates a formatter for one client's commands.
    ///
    /// - Parameters:
    ///   - label: Identifies the holder of a lock to operators. Printable ASCII, at most ``Limits/labelBytes``; empty
    ///     for no label.
    ///   - keys: Provides the names of the keys that do not belong to a lock, such as the data-loss marker.
    package init(label: String = "", keys: KeySpace = KeySpace()) {
        self.keys = keys
        self.label = label.isEmpty ? [] : [0x20] + label.utf8
    }

    /// Encodes one of the engine's commands in RESP.
    package mutating func format(_ command: Command) -> [UInt8] {
        switch command.operation {
        case .verb(let verb):
            begin()
            if command.mode.hasSharedHolders { addShared(verb, of: command) } else { addExclusive(verb, of: command) }
            return end()
        case .keepPlace: return formatPlaces([command], as: command.scriptMode)
        case .ask: return parts(of: command).flatMap(\.self)
        case .replaceMarker(let text, let old):
            let deadline = DataLossMarker(text)?.writeDeadline.map { String($0.millisecondsRoundedUp) }
            let arguments = [text, deadline ?? "", old].compactMap { $0 }
            return format(["EVAL", Script.replaceMarker.source, "1"].words + [keys.marker] + arguments.words)
        case .write(let value, let milliseconds):
            let arguments = [String(value.version), value.stored, milliseconds.map(String.init)].compactMap { $0 }
            return format(["EVAL", Script.write.source, "1"].words + [command.key] + arguments.words)
        }
    }

    private mutating func addExclusive(_ verb: Verb, of command: Command) {
        lazy var names = command.names
        var counters: [[UInt8]] { names.map(Command.counterKey) + [keys.recentCounters, keys.lowWaterMark] }
        switch verb {
        case .acquire(let milliseconds, .plain):
            add("SET")
            add(command.key)
            addValue(command)
            add("NX")
            add("PX")
            add(String(milliseconds))
        case .acquire(let milliseconds, let acquisition):
            let queues = names.map(Command.SideKey.queue.beside)
            add(Script.acquire, keys: names + queues + (acquisition.proposedToken == nil ? [] : counters), for: command)
            addRequest(command)
            add([milliseconds, acquisition.proposedToken].compactMap { $0.map(String.init) })
        case .release(.nothing):
            add(Script.release, as: command.scriptMode, keyCount: 2 * names.count)
            for name in names { add(name) }
            for name in names { addQueue(of: name) }
            addRequest(command)
        case .release(.lock(let milliseconds)):
            add(Script.leave, keys: names, for: command)
            add(command.ownerID)
            add(String(milliseconds))
        case .release(.ticket):
            addPass(of: command, from: command.ownerID, to: command.ticket!, milliseconds: 0)
        case .extend(let milliseconds) where command.announcement != nil,
            .repair(let milliseconds) where command.announcement != nil:
            add(Script.announce, keys: names, for: command)
            add(command.ownerID, label: (label.isEmpty ? [0x20] : label) + (command.announcement?.stored ?? "").utf8)
            add([String(milliseconds), command.setsKey ? "repair" : ""])
        case .extend(let milliseconds):
            if let ticket = command.ticket {
                return addPass(of: command, from: ticket, to: command.ownerID, milliseconds: milliseconds)
            }
            add(Script.extend, keys: names, for: command)
            addExtension(of: command, by: milliseconds)
        case .repair(let milliseconds):
            add(Script.repair, keys: names, for: command)
            addValue(command)
            add(String(milliseconds))
        case .raise(let token):
            add(Script.raise, keys: names + counters, for: command)
            add(command.ownerID)
            add(String(token))
        }
    }

    private mutating func addPass(of command: Command, from old: OwnerID, to new: OwnerID, milliseconds: Int64) {
        add(Script.pass, keys: [command.key], for: command)
        add(new, label: label)
        add(old)
        add(String(milliseconds))
    }

    private mutating func addShared(_ verb: Verb, of command: Command) {
        let names = Self.heldKeys(of: command) + [Command.SideKey.queue.beside(command.key)]
        let permit = Self.permit(of: command)
        switch verb {
        case .acquire(let milliseconds, _):
            add(Script.acquireShared, keys: names, for: command)
            addRequest(command)
            add([String(milliseconds), permit])
        case .release(.nothing):
            add(Script.releaseShared, keys: names, for: command)
            addRequest(command)
            add(command.isForeign ? "?" : permit)
        case .extend(let milliseconds), .repair(let milliseconds):
            add(Script.extendShared, keys: Self.heldKeys(of: command), for: command)
            addExtension(of: command, by: milliseconds)
            if command.setsKey { add("repair") }
        case .raise, .release: preconditionFailure("\(verb) is not supported for \(command.mode)")
        }
    }

    /// Returns the keys that a renewal needs. The wait queue's key is not among them, because it may not exist. During
    /// a slot migration, a cluster rejects a script if one of the script's keys does not exist.
    private static func heldKeys(of command: Command) -> [[UInt8]] {
        command.mode.hasSharedHolders ? [command.key, Command.SideKey.holders.beside(command.key)] : command.names
    }

    private static func permit(of command: Command) -> String {
        if case .permit(let permit, _) = command.mode { String(permit) } else { "r" }
    }

    /// Adds the two arguments of ``Script/extend``, or the four of ``Script/extendShared``.
    private mutating func addExtension(of command: Command, by milliseconds: Int64) {
        guard command.mode.hasSharedHolders else {
            add(command.ownerID)
            return add(String(milliseconds))
        }
        addValue(command)
        add([Want(command.mode).description, String(milliseconds), Self.permit(of: command)])
    }

    /// Adds ARGV 1 to 5, the arguments that ``Script/queueHelpers`` expects.
    private mutating func addRequest(_ command: Command) {
        let entry = command.entry ?? WaitQueue.Entry()
        addValue(command)
        add(Want(command.mode).description)
        add(entry.order == .last ? Self.lastOrder : entry.order.description)
        add(String(entry.milliseconds))
        add(keys.ownChannel)
    }

    private mutating func add(_ script: Script, keys: [[UInt8]], for command: Command) {
        add(script, as: command.scriptMode, keyCount: keys.count)
        for key in keys { add(key) }
    }

    private mutating func add(_ script: Script, as mode: Command.ScriptMode, keyCount: Int) {
        if mode == .digest {
            add("EVALSHA")
            add(script.digest)
        } else {
            add("EVAL")
            add(script.source)
        }
        add(String(keyCount))
    }

    private mutating func addQueue(of key: [UInt8]) {
        scratch.removeAll(keepingCapacity: true)
        Command.SideKey.queue.write(beside: key, to: &scratch)
        add(scratch)
    }

    /// Encodes a batch as one script call.
    mutating func format(_ batch: BatchScript) -> [UInt8] {
        guard batch.form != .keepPlace else { return formatPlaces(batch.commands, as: .source) }
        begin()
        switch batch.commands[0].verb {
        case .extend(let milliseconds)
        where batch.commands.allSatisfy { $0.mode == .exclusive && $0.verb == .extend(milliseconds: milliseconds) }:
            add(Script.extendBatch, as: .source, keyCount: batch.commands.count)
            for command in batch.commands { add(command.key) }
            addOwnerIDs(of: batch)
            add(String(milliseconds))
        case .extend:
            addMixedExtensions(batch.commands)
        default:
            add(Script.releaseBatch, as: .source, keyCount: 2 * batch.commands.count)
            for command in batch.commands { add(command.key) }
            for command in batch.commands { addQueue(of: command.key) }
            addOwnerIDs(of: batch)
            add("")
        }
        return end()
    }

    private mutating func formatPlaces(_ commands: [Command], as mode: Command.ScriptMode) -> [UInt8] {
        begin()
        add(Script.keepPlaces, as: mode, keyCount: 2 * commands.count)
        for command in commands { add(command.key) }
        for command in commands { addQueue(of: command.key) }
        add("\(keys.ownChannel) \(Want.whole)".utf8 + label)
        for command in commands {
            let entry = command.entry ?? WaitQueue.Entry()
            add([entry.order.description, String(entry.milliseconds)])
        }
        return end()
    }

    private mutating func addMixedExtensions(_ commands: [Command]) {
        let keys = commands.map(Self.heldKeys)
        add(Script.extendMixedBatch, as: .source, keyCount: keys.joined().count)
        for key in keys.joined() { add(key) }
        for (command, keys) in zip(commands, keys) {
            guard case .extend(let milliseconds) = command.verb else { preconditionFailure("not a renewal") }
            let (script, arguments) = command.mode.hasSharedHolders ? ("2", "4") : ("1", "2")
            add([script, String(keys.count), arguments])
            addExtension(of: command, by: milliseconds)
        }
    }

    private mutating func addOwnerIDs(of batch: BatchScript) {
        scratch.removeAll(keepingCapacity: true)
        for command in batch.commands { command.ownerID.write(to: &scratch) }
        add(scratch)
    }

    private mutating func add(_ words: [String]) {
        for word in words { add(word) }
    }

    /// Encodes one of the engine's commands as a list of Redis commands, each of which receives one reply.
    mutating func parts(of command: Command) -> [[UInt8]] {
        guard case .ask(let question) = command.operation else { return [format(command)] }
        let commands =
            switch question {
            case .clock: [["TIME"].words]
            case .identity: ServerInfoReader.probe(markerKey: keys.marker)
            case .persistence:
                ServerInfoReader.probe(markerKey: keys.marker) + ServerInfo.Persistence.commands.map(\.words)
            case .key: Self.questions(about: command.key)
            case .holder, .value: [["GET"].words + [command.key], ["PTTL"].words + [command.key]]
            }
        return commands.map { format($0) }
    }

    /// Returns the Redis commands that inspect a lock: they read its value, TTL, fencing counter, shared holders and
    /// waiters.
    private static func questions(about key: [UInt8]) -> [[[UInt8]]] {
        [
            ["GET"].words + [key], ["PTTL"].words + [key], ["GET"].words + [Command.counterKey(of: key)],
            ["EVAL", Script.report.source, "3"].words + [key] + Command.SideKey.allCases.map { $0.beside(key) },
        ]
    }

    /// Encodes `SUBSCRIBE` for a notification channel of a key, or `UNSUBSCRIBE` if `isWanted` is false.
    package mutating func format(subscription isWanted: Bool, to key: [UInt8], topic: Channel.Topic = .turns)
        -> [UInt8]
    {
        let channel = Channel.name(of: key) + keys.channelSuffix(of: topic).utf8
        return format([isWanted ? "SUBSCRIBE" : "UNSUBSCRIBE"].words + [channel])
    }

    /// Encodes an arbitrary Redis command.
    package mutating func format(_ words: [String]) -> [UInt8] { format(words.map { [UInt8]($0.utf8) }) }

    package mutating func format(_ words: [[UInt8]]) -> [UInt8] {
        begin()
        for word in words { add(word) }
        return end()
    }

    private mutating func begin() {
        words.removeAll(keepingCapacity: true)
        count = 0
    }

    private mutating func add(_ word: String) { add(word.utf8) }

    private mutating func add(_ bytes: some Collection<UInt8>) {
        words.appendLine("$", number: bytes.count)
        words += bytes
        words.appendLineEnd()
        count += 1
    }

    private mutating func add(_ ownerID: OwnerID, label: [UInt8] = []) {
        words.appendLine("$", number: OwnerID.digits + label.count)
        ownerID.write(to: &words)
        words += label
        words.appendLineEnd()
        count += 1
    }

    /// Adds the value of the lock key: the owner ID and the label.
    private mutating func addValue(_ command: Command) { add(command.ownerID, label: label) }

    private mutating func end() -> [UInt8] {
        result.removeAll(keepingCapacity: true)
        result.appendLine("*", number: count)
        result += words
        return result
    }
}

extension [UInt8] {
    fileprivate mutating func appendLine(_ mark: Unicode.Scalar, number: Int) {
        append(UInt8(ascii: mark))
        appendDigits(number)
        appendLineEnd()
    }

    private mutating func appendDigits(_ number: Int) {
        if number >= 10 { appendDigits(number / 10) }
        append(UInt8(ascii: "0") + UInt8(number % 10))
    }

    fileprivate mutating func appendLineEnd() {
        append(0x0d)
        append(0x0a)
    }
}
