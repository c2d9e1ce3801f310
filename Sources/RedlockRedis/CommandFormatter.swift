package import RedlockCore

/// Turns the commands of the lock into those of Redis, and writes them in RESP.
package struct CommandFormatter {
    /// Nearly every release has this order, and its text is too long for a string without an allocation.
    private static let lastOrder = WaitQueue.Order.last.description

    /// The words of the command that is being written, and their number.
    private var words: [UInt8] = []
    private var count = 0
    /// A word that is being put together, and the last result. Both are kept for their capacity.
    private var scratch: [UInt8] = []
    private var result: [UInt8] = []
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
    package mutating func format(_ command: Command) -> [UInt8] {
        switch command.operation {
        case .verb(let verb):
            begin()
            if command.mode.hasSharedHolders { addShared(verb, of: command) } else { addExclusive(verb, of: command) }
            return end()
        case .ask: return parts(of: command).flatMap(\.self)
        case .replaceMarker(let text, let old):
            return format(
                ["EVAL", Script.replaceMarker.source, "1"].words + [keys.marker] + [text, old].compactMap { $0 }.words)
        case .write(let value, let milliseconds):
            let arguments = [String(value.version), value.stored, milliseconds.map(String.init)].compactMap { $0 }
            return format(["EVAL", Script.write.source, "1"].words + [command.key] + arguments.words)
        }
    }

    private mutating func addExclusive(_ verb: Verb, of command: Command) {
        lazy var names = command.names
        var counters: [[UInt8]] { names.map(Command.counterKey) + [keys.lowWaterMark] }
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
        case .extend(let milliseconds):
            add(Script.extend, keys: names, for: command)
            add(command.ownerID)
            add(String(milliseconds))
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
        case .raise, .release: preconditionFailure("\(verb) is not supported for \(command.mode)")
        }
    }

    /// Adds the arguments of ``Script/queueHelpers``.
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
        add(mode == .digest ? "EVALSHA" : "EVAL")
        add(mode == .digest ? script.digest : script.source)
        add(String(keyCount))
    }

    private mutating func addQueue(of key: [UInt8]) {
        scratch.removeAll(keepingCapacity: true)
        Command.SideKey.queue.write(beside: key, to: &scratch)
        add(scratch)
    }

    /// One script for all commands of the batch: their keys, for releases their queues, and all owner IDs in one word.
    mutating func format(_ batch: BatchScript) -> [UInt8] {
        guard let form = batch.form else { preconditionFailure("a batch script must not be empty") }
        let milliseconds = form.milliseconds
        let isRelease = milliseconds == nil
        begin()
        add(isRelease ? .releaseBatch : .extendBatch, as: .source, keyCount: batch.commands.count * (isRelease ? 2 : 1))
        for command in batch.commands { add(command.key) }
        if isRelease {
            for command in batch.commands { addQueue(of: command.key) }
        }
        scratch.removeAll(keepingCapacity: true)
        for command in batch.commands { command.ownerID.write(to: &scratch) }
        add(scratch)
        add(milliseconds.map { String($0) } ?? "")
        return end()
    }

    private mutating func add(_ words: [String]) {
        for word in words { add(word) }
    }

    /// Formats a command of the lock as commands of Redis, each of which gets one reply.
    mutating func parts(of command: Command) -> [[UInt8]] {
        guard case .ask(let question) = command.operation else { return [format(command)] }
        let commands =
            switch question {
            case .clock: [["TIME"].words]
            case .identity: ServerInfoReader.probe(markerKey: keys.marker)
            case .key: Self.questions(about: command.key)
            case .value: [["GET"].words + [command.key], ["PTTL"].words + [command.key]]
            }
        return commands.map { format($0) }
    }

    /// The commands that ask ``Question/key``.
    private static func questions(about key: [UInt8]) -> [[[UInt8]]] {
        [
            ["GET"].words + [key], ["PTTL"].words + [key], ["GET"].words + [Command.counterKey(of: key)],
            ["EVAL", Script.report.source, "3"].words + [key] + Command.SideKey.allCases.map { $0.beside(key) },
        ]
    }

    /// Formats a subscription to this process's channel for a key, or the end of one.
    package mutating func format(subscription isWanted: Bool, to key: [UInt8]) -> [UInt8] {
        let channel = Channel.name(of: key) + " \(keys.ownChannel)".utf8
        return format([isWanted ? "SUBSCRIBE" : "UNSUBSCRIBE"].words + [channel])
    }

    /// Formats any other command.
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

    /// Adds what the key is to hold.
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
