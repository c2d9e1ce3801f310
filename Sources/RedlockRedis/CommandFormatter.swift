internal import CHiredis
package import RedlockCore

/// Formats commands for the wire. It reuses its buffers: each event loop has its own formatter.
package struct CommandFormatter {
    /// Most layouts that are kept. Releases need five, and each ttl needs four more.
    static let maximumLayouts = 16

    private var text: [UInt8] = []
    private var lengths: [Int] = []
    /// Indices of the lock's key and of its token among the arguments.
    private var keyWord = 0
    private var tokenWord = 0
    private(set) var layouts: [(form: CommandLayout.Form, layout: CommandLayout)] = []
    /// The last command that was written from a layout.
    private var written: [UInt8] = []
    /// The next layout replaces this one.
    private var oldestLayout = 0
    /// Follows the token in the value of every key that is set: a space and the holder's label, or nothing.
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
    ///
    /// - Parameter delete: The command that takes the place of the release script; see ``DeleteCommand/canReplace(_:)``.
    package mutating func format(_ command: Command, as delete: DeleteCommand? = nil) -> WireCommand {
        guard let form = CommandLayout.Form(command, as: delete) else { return spell(command) }
        for index in layouts.indices where layouts[index].form == form {
            layouts[index].layout.write(command, to: &written)
            return WireCommand(bytes: written)
        }
        return layOut(command, as: delete, form)
    }

    /// Spells the first command of a form, and keeps its layout. Inlined, it would make `format` copy every command.
    @inline(never)
    private mutating func layOut(_ command: Command, as delete: DeleteCommand?, _ form: CommandLayout.Form)
        -> WireCommand
    {
        let bytes = delete.map { spell($0, of: command) } ?? spell(command)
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
        begin()
        guard !command.usesLine, !command.mode.hasRows, command.mode != .several else { return spellWithLine(command) }
        switch command.operation {
        case .verb(let verb): return spell(verb, of: command)
        case .ask: return WireCommand(bytes: parts(of: command).flatMap(\.bytes))
        case .replaceRecord(let text, let old):
            let head = ["EVAL", Script.replaceRecord, "1"].map { [UInt8]($0.utf8) }
            return format(head + [keys.record] + [text, old].compactMap { $0.map { [UInt8]($0.utf8) } })
        case .announce:
            return format([[UInt8]("PUBLISH".utf8), Channel.name(of: command.key), Channel.Message.released.payload])
        }
    }

    private mutating func spell(_ verb: Verb, of command: Command) -> WireCommand {
        switch verb {
        case .take(let milliseconds, .plain):
            add("SET")
            add(key: command.key)
            addValue(command)
            add("NX")
            add("PX")
            add(String(milliseconds))
        case .take(let milliseconds, .numbered(let number)):
            addScript(Script.acquireFenced, Script.acquireFencedDigest, command, withNumber: true)
            add(String(milliseconds))
            add(String(number))
            if command.notice == .nothing { add("quietly") }
        case .raise(let number):
            addScript(Script.raise, Script.raiseDigest, command, withNumber: true)
            add(String(number))
        case .take(_, .contended): preconditionFailure("it uses the line")
        case .extend(let milliseconds):
            addScript(Script.extend, Script.extendDigest, command)
            add(String(milliseconds))
        case .repair(let milliseconds):
            addScript("EVAL", Script.repair, of: command)
            add(String(milliseconds))
        case .release(.nothing):
            addScript(Script.release, Script.releaseDigest, command)
            addNoticeOfRelease(command)
        case .release(let remains):
            addScript(Script.leave, Script.leaveDigest, command)
            add(String(remains.milliseconds))
            if remains.isMarker { add("done") }
        }
        return end()
    }

    private mutating func spell(_ delete: DeleteCommand, of command: Command) -> WireCommand {
        begin()
        add(delete == .delifeq ? "DELIFEQ" : "DELEX")
        add(key: command.key)
        if delete == .delex { add("IFEQ") }
        addValue(command)
        return end()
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
            ["GET"].words + [key], ["PTTL"].words + [key], ["GET"].words + [Command.numberKey(of: key)],
            ["PUBSUB", "NUMSUB"].words + [Channel.name(of: key)],
            ["EVAL", Script.report, "4"].words + [key] + Command.SideKey.allCases.map { $0.beside(key) },
        ]
    }

    /// Formats a command for one of the scripts that begin with ``Script/line``.
    private mutating func spellWithLine(_ command: Command) -> WireCommand {
        let (verb, milliseconds, number): (String, Int64, Int64?) =
            switch command.operation {
            case .verb(.take(let ttl, let take)): (command.mode == .once ? "once" : "acquire", ttl, take.number)
            case .verb(.raise(let number)): ("raise", 0, number)
            case .verb(.extend(let ttl)): ("extend", ttl, nil)
            case .verb(.repair(let ttl)): ("repair", ttl, nil)
            case .verb(.release(.nothing)): ("release", 0, nil)
            case .announce: ("announce", 0, nil)
            case .verb(.release), .ask, .replaceRecord:
                preconditionFailure("\(command.operation) has no form for \(command.mode)")
            }
        addScriptAndKeys(command, withNumbers: number != nil)
        let line = command.line ?? LinePlace()
        if command.setsKey || line.stay > 0 { addValue(command) } else { add(command.token) }
        // So the release of a lock that nobody waited for is no longer than a plain one.
        guard !command.isBareRelease else {
            addNoticeOfRelease(command)
            return end()
        }
        if command.notice == .nothing { add("") } else { addNoticeOfRelease(command) }
        add(verb)
        add(String(milliseconds))
        if case .permit(let permit, _) = command.mode {
            add(String(permit))
        } else {
            add(number.map { String($0) } ?? "")
        }
        for word in ["\(Want(command.mode))", "\(line.rank)", "\(line.stay)"] { add(word) }
        add("\(line.grace)\(line.isCutOff ? "!" : "")")
        if let admission = line.admission { add(admission.rawValue) }
        return end()
    }

    private mutating func addScriptAndKeys(_ command: Command, withNumbers: Bool) {
        let (source, digest) =
            command.mode.hasRows ? (Script.rows, Script.rowsDigest) : (Script.locks, Script.locksDigest)
        var keys = command.names
        if withNumbers { keys += keys.map(Command.numberKey) + [self.keys.lowWaterMark] }
        if command.mode.hasRows { keys += [Command.SideKey.ends, .holders].map { $0.beside(command.key) } }
        // While its slot is being moved, a cluster refuses a script if one of its keys does not exist.
        if !command.isExtension { keys += command.names.map(Command.SideKey.line.beside) }
        add(command.spelling == .digest ? "EVALSHA" : "EVAL")
        add(command.spelling == .digest ? digest : source)
        add(String(keys.count))
        for key in keys { add(key: key) }
    }

    private mutating func addNoticeOfRelease(_ command: Command) {
        if let argument = command.notice.argument { add(argument) }
    }

    /// Formats a subscription to a key's channel, or the end of one.
    package mutating func format(subscription isWanted: Bool, to key: [UInt8]) -> WireCommand {
        begin()
        add(isWanted ? "SUBSCRIBE" : "UNSUBSCRIBE")
        add(Channel.name(of: key))
        return end()
    }

    /// Formats any other command.
    package mutating func format(_ words: [String]) -> WireCommand { format(words.map { [UInt8]($0.utf8) }) }

    package mutating func format(_ words: [[UInt8]]) -> WireCommand {
        begin()
        for word in words { add(word) }
        return end()
    }

    private mutating func addScript(
        _ source: String, _ digest: String, _ command: Command, withNumber: Bool = false
    ) {
        switch command.spelling {
        case .digest: addScript("EVALSHA", digest, of: command, withNumber: withNumber)
        case .source: addScript("EVAL", source, of: command, withNumber: withNumber)
        }
    }

    private mutating func addScript(
        _ verb: String, _ script: String, of command: Command, withNumber: Bool = false
    ) {
        add(verb)
        add(script)
        add(withNumber ? "3" : "1")
        add(key: command.key)
        for key in withNumber ? [Command.numberKey(of: command.key), keys.lowWaterMark] : [] { add(key) }
        if command.setsKey { addValue(command) } else { add(command.token) }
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

    private mutating func add(_ token: Token) {
        tokenWord = lengths.count
        token.write(to: &text)
        lengths.append(Token.digits)
    }

    /// Adds what the key is to hold: the token and the label.
    private mutating func addValue(_ command: Command) {
        tokenWord = lengths.count
        command.token.write(to: &text)
        text.append(contentsOf: label)
        lengths.append(Token.digits + label.count)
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

extension Command {
    /// Whether it releases an exclusive lock and looks for a line, in which its request never stood.
    var isBareRelease: Bool { isRelease && line == LinePlace() && !mode.hasRows }
}

extension Command.Notice {
    /// What the script of a release gets for it.
    var argument: String? {
        switch self {
        case .nothing: nil
        case .count: "?"
        case .node: "0"
        case .everywhere: Channel.released
        }
    }
}
