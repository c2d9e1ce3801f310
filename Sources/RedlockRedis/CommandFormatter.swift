internal import CRedlockHiredis
package import RedlockCore

/// Formats commands for the wire. It reuses its buffers: each event loop has its own formatter.
package struct CommandFormatter {
    /// Most layouts that are kept. Each TTL needs two.
    static let maximumLayouts = 16

    private var text: [UInt8] = []
    private var lengths: [Int] = []
    /// Indices of the lock's key and of its owner ID among the arguments.
    private var keyWord = 0
    private var tokenWord = 0
    private(set) var layouts: [(form: CommandLayout.Form, layout: CommandLayout)] = []
    /// The last command that was written from a layout.
    private var written: [UInt8] = []
    /// The next layout replaces this one.
    private var oldestLayout = 0
    /// Follows the owner ID in the value of every key that is set: a space and the holder's label, or nothing.
    private let label: [UInt8]
    private let keys: KeySpace

    /// - Parameters:
    ///   - label: Says on the nodes who holds a lock. Printable ASCII, at most ``Limits/labelBytes``; empty for none.
    ///   - keys: Names the keys that belong to no lock.
    package init(label: String = "", keys: KeySpace = KeySpace()) {
        self.keys = keys
        self.label = label.isEmpty ? [] : [0x20] + label.utf8
    }

    /// Formats a command of the lock.
    package mutating func format(_ command: Command) -> WireCommand {
        guard let form = CommandLayout.Form(command) else { return spell(command) }
        for index in layouts.indices where layouts[index].form == form {
            layouts[index].layout.write(command, to: &written)
            return WireCommand(bytes: written)
        }
        return layOut(command, form)
    }

    /// Spells the first command of a form, and keeps its layout. Inlined, it would make `format` copy every command.
    @inline(never)
    private mutating func layOut(_ command: Command, _ form: CommandLayout.Form)
        -> WireCommand
    {
        let bytes = spell(command)
        let layout = CommandLayout(bytes, lengths: lengths, keyWord: keyWord, tokenWord: tokenWord)
        if layouts.count < Self.maximumLayouts {
            layouts.append((form, layout))
        } else {
            layouts[oldestLayout] = (form, layout)
            oldestLayout = (oldestLayout + 1) % Self.maximumLayouts
        }
        return bytes
    }

    private mutating func spell(_ command: Command) -> WireCommand {
        switch command.operation {
        case .verb(let verb):
            begin()
            if command.mode.hasSharedHolders { addShared(verb, of: command) } else { addExclusive(verb, of: command) }
            return end()
        case .ask: return WireCommand(bytes: parts(of: command).flatMap(\.bytes))
        case .replaceRecord(let text, let old):
            return format(
                ["EVAL", Script.replaceRecord.source, "1"].words + [keys.record] + [text, old].compactMap { $0 }.words)
        case .note(let text, let milliseconds):
            return format(["SET"].words + [command.key] + [text, "PX", String(milliseconds)].words)
        case .requestHandOver:
            return format(
                ["PUBLISH"].words + [Channel.name(of: command.key), Channel.Message.stepDown(command.ownerID).payload])
        }
    }

    private mutating func addExclusive(_ verb: Verb, of command: Command) {
        let names = command.names
        var queues: [[UInt8]] { names.map(Command.SideKey.queue.beside) }
        var counters: [[UInt8]] { command.counterNames.map(Command.counterKey) + [keys.lowWaterMark] }
        switch verb {
        case .acquire(let milliseconds, .plain):
            add("SET")
            add(key: command.key)
            addValue(command)
            add(["NX", "PX", String(milliseconds)])
        case .acquire(let milliseconds, let take):
            add(Script.acquire, keys: names + queues + (take.number == nil ? [] : counters), for: command)
            addRequest(command)
            add([milliseconds, take.number].compactMap { $0.map(String.init) })
        case .release(.nothing):
            add(Script.release, keys: names + queues, for: command)
            addRequest(command)
        case .release(let keptKey):
            add(Script.leave, keys: names, for: command)
            add(command.ownerID)
            add([String(keptKey.milliseconds)] + (keptKey.isCompletionRecord ? ["done"] : []))
        case .extend(let milliseconds):
            add(Script.extend, keys: names, for: command)
            add(command.ownerID)
            add(String(milliseconds))
        case .repair(let milliseconds):
            add(Script.repair, keys: names, for: command)
            addValue(command)
            add(String(milliseconds))
        case .raise(let number):
            add(Script.raise, keys: names + counters, for: command)
            add(command.ownerID)
            add(String(number))
        }
    }

    private mutating func addShared(_ verb: Verb, of command: Command) {
        let names = [
            command.key, Command.SideKey.holders.beside(command.key), Command.SideKey.queue.beside(command.key),
        ]
        let permit = if case .permit(let permit, _) = command.mode { String(permit) } else { "r" }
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
            // Without the queue: while its slot is being moved, a cluster refuses a script if one of its keys does not exist.
            add(Script.extendShared, keys: names.dropLast(), for: command)
            addValue(command)
            add([Want(command.mode).description, String(milliseconds), permit] + (command.setsKey ? ["repair"] : []))
        case .raise, .release: preconditionFailure("\(verb) has no form for \(command.mode)")
        }
    }

    /// Adds the arguments of ``Script/queueHelpers``.
    private mutating func addRequest(_ command: Command) {
        let entry = command.entry ?? WaitQueue.Entry()
        addValue(command)
        add([Want(command.mode).description, entry.order.description, String(entry.milliseconds), keys.ownChannel])
    }

    private mutating func add(_ script: Script, keys: [[UInt8]], for command: Command) {
        add(command.scriptMode == .digest ? ["EVALSHA", script.digest] : ["EVAL", script.source])
        add(String(keys.count))
        for key in keys { add(key: key) }
    }

    private mutating func add(_ words: [String]) {
        for word in words { add(word) }
    }

    /// Formats a command of the lock as commands of Redis, each of which gets one reply.
    mutating func parts(of command: Command) -> [WireCommand] {
        guard case .ask(let question) = command.operation else { return [format(command)] }
        let commands =
            switch question {
            case .clock: [["TIME"].words]
            case .identity: NodeFactsReader.probe(recordKey: keys.record)
            case .key: Self.questions(about: command.key)
            }
        return commands.map { format($0) }
    }

    /// The commands that ask ``Question/key``.
    package static func questions(about key: [UInt8]) -> [[[UInt8]]] {
        [
            ["GET"].words + [key], ["PTTL"].words + [key], ["GET"].words + [Command.counterKey(of: key)],
            ["PUBSUB", "NUMSUB"].words + [Channel.name(of: key)],
            ["EVAL", Script.report.source, "3"].words + [key] + Command.SideKey.allCases.map { $0.beside(key) },
        ]
    }

    /// Formats a subscription to a key's channels, or the end of one: the channel of this process, and that of all.
    package mutating func format(subscription isWanted: Bool, to key: [UInt8]) -> WireCommand {
        let shared = Channel.name(of: key)
        return format([isWanted ? "SUBSCRIBE" : "UNSUBSCRIBE"].words + [shared + " \(keys.ownChannel)".utf8, shared])
    }

    /// Formats any other command.
    package mutating func format(_ words: [String]) -> WireCommand { format(words.map { [UInt8]($0.utf8) }) }

    package mutating func format(_ words: [[UInt8]]) -> WireCommand {
        begin()
        for word in words { add(word) }
        return end()
    }

    private mutating func begin() {
        text.removeAll(keepingCapacity: true)
        lengths.removeAll(keepingCapacity: true)
    }

    private mutating func add(_ word: String) {
        text.append(contentsOf: word.utf8)
        lengths.append(word.utf8.count)
    }

    private mutating func add(key: [UInt8]) {
        keyWord = lengths.count
        add(key)
    }

    private mutating func add(_ bytes: [UInt8]) {
        text.append(contentsOf: bytes)
        lengths.append(bytes.count)
    }

    private mutating func add(_ ownerID: OwnerID) {
        tokenWord = lengths.count
        ownerID.write(to: &text)
        lengths.append(OwnerID.digits)
    }

    /// Adds what the key is to hold: the owner ID and the label.
    private mutating func addValue(_ command: Command) {
        tokenWord = lengths.count
        command.ownerID.write(to: &text)
        text.append(contentsOf: label)
        lengths.append(OwnerID.digits + label.count)
    }

    private func end() -> WireCommand {
        var formatted: UnsafeMutablePointer<CChar>?
        let length = unsafe text.withUnsafeBytes { bytes in
            unsafe withUnsafeTemporaryAllocation(of: UnsafePointer<CChar>?.self, capacity: lengths.count) { words in
                var word = unsafe bytes.baseAddress?.assumingMemoryBound(to: CChar.self)
                for index in lengths.indices {
                    unsafe words[index] = word
                    unsafe word = word?.advanced(by: lengths[index])
                }
                return unsafe redisFormatCommandArgv(
                    &formatted, Int32(lengths.count), words.baseAddress, lengths)
            }
        }
        // This fails only if there is no memory, which no Swift program survives.
        guard length >= 0, let formatted = unsafe formatted else { preconditionFailure("out of memory") }
        defer { unsafe redisFreeCommand(formatted) }
        return unsafe WireCommand(bytes: [UInt8](UnsafeRawBufferPointer(start: formatted, count: Int(length))))
    }
}

/// The bytes of one command.
package struct WireCommand {
    package let bytes: [UInt8]

    package func append(to buffer: inout [UInt8]) {
        buffer.append(copying: bytes)
    }
}
