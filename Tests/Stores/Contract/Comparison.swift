import Redlock
import RedlockCore
import RedlockIO
import RedlockNodeModel
import RedlockPlatform
import RedlockRedis
import RedlockSimulation
import Testing

/// Sends the same commands to a server and to the model, and throws at the first difference. It blocks.
///
/// The model reads its clock just before a command is sent. If a key ends while the command is under way, both answers
/// are right, and another story begins. So a busy machine makes the test slower, and never fails it.
final class Comparison {
    struct Difference: Error, CustomStringConvertible {
        let description: String
    }

    private let subject: Subject
    private var random: SplitMix64
    /// Two clients that send commands, and one that listens.
    private var transports: [BlockingTransport] = []
    private var skew = Nanoseconds.zero

    private var story: Story
    private var stories = 0
    private var log: [String] = []
    private var storyBegan = Nanoseconds.zero
    /// The longest round trip of this story.
    private var slowest = Nanoseconds.zero
    /// The latest expiry that has passed in this story.
    private var lastExpiry = Nanoseconds.zero

    /// The names of the operations and answers that were compared, as in `take granted`.
    private(set) var seen: Set<String> = []

    init(_ subject: Subject, seed: UInt64) throws {
        self.subject = subject
        random = SplitMix64(seed: seed)
        story = Story(number: 0, subject.capabilities, server: StoredKeys())
        try connect()
        try beginStory()
    }

    deinit { for transport in transports { transport.end() } }

    private var wall: Nanoseconds { .microseconds(WallClock.microseconds) + skew }

    /// How much longer than the model the server may keep a key. etcd shares a lease between keys, and ends it late.
    private var overtime: Nanoseconds { subject.capabilities == .etcd ? .seconds(4) : .zero }

    private func require(_ condition: Bool, _ what: @autoclosure () -> String) throws {
        guard condition else { throw Difference(description: "\(what()), after:\n\(log.joined(separator: "\n"))") }
    }

    /// Compares this many batches of commands, with faults and passing time between them.
    func run(batches: Int) throws {
        var left = batches
        for _ in 0..<20 * batches where left > 0 {
            if log.count > 60 { try beginStory() }
            switch Int.random(in: 0..<40, using: &random) {
            case 0, 1: setClock(by: .seconds(random.choose([1, 4, 7, 25, 25, 700])))
            case 2: setClock(by: .seconds(random.choose([-1, -10])))
            case 3: setOutOfMemory(true)
            case 4..<10: setOutOfMemory(false)
            default: break
            }
            if try compare(nextBatch()) { left -= 1 } else { try beginStory() }
        }
        try require(left == 0, "the machine is too busy to compare anything")
    }

    /// One to three commands. Their owner IDs differ, because a transport may skip an acquire whose release is in the
    /// same batch.
    private func nextBatch() -> [Command] {
        guard random.next() % 30 > 0 else { return [Command(asking: .clock)] }
        var ownerIDs: Set<OwnerID> = []
        return (0..<random.choose([1, 1, 2, 3])).map { _ in story.nextCommand(&random) }.filter {
            ownerIDs.insert($0.ownerID).inserted
        }
    }

    /// Returns false if a key may have ended meanwhile, so that nothing could be compared.
    private func compare(_ commands: [Command]) throws -> Bool {
        let (before, expiries) = (wall, story.expiries)
        let client = random.choose(0..<2)
        let commands = commands.map { story.send($0, from: client) }
        let answers = try ask(commands, over: transports[client])
        let after = wall
        let expected = commands.map { story.execute($0, needsScript: true, at: before) }
        slowest = max(slowest, after - before)
        let slack = slowest * 2 + .milliseconds(3)
        for expiry in (expiries + story.expiries).map(Nanoseconds.milliseconds) where expiry <= after + slack {
            guard expiry + slack + overtime < before else { return false }
            lastExpiry = max(lastExpiry, expiry)
        }
        // An extension or a restart renews a lease of etcd for its whole time, even if less was asked for.
        let renewal = overtime > .zero ? after - storyBegan : .zero
        for (command, (real, model)) in zip(commands, zip(answers, expected.map(\.answer))) {
            let names = command.names.map { String(decoding: $0, as: UTF8.self) }
            let words =
                "\(command.operation) \(command.mode) \(command.entry.map { "\($0)" } ?? "") \(names) \(command.ownerID.description.dropFirst(16).prefix(4))"
            let real = untimed(real, to: command, like: model)
            // A key of etcd may get a lease that is a second old, and its time is rounded down.
            let earliest = model.time - slack - min(overtime, .seconds(2))
            let isInTime = (earliest...model.time + slack + overtime + renewal).contains(real.time)
            try require(
                real.comparable == model.comparable && isInTime,
                "\(words): the server says \(real), and the model \(model)")
            log.append("\(words): \(real.comparable)")
            let name = command.verb.map { "\($0)" } ?? "\(command.operation)"
            if case .refused(let blocker, _, _, _) = real { seen.insert(String("\(blocker)".prefix { $0 != "(" })) }
            if case .key(let report) = real, report.announcement != nil { seen.insert("announcement") }
            seen.insert("\(name.prefix { $0 != "(" }) \(real.comparable.prefix { $0 != "(" })")
        }
        try hear(expected.flatMap(\.messages))
        return true
    }

    /// Gives etcd's refusal the model's time if other waiters are ahead. etcd may then report none, or the first
    /// waiter's. Its read of the holder gets the model's time too, if it reports at least as much.
    private func untimed(_ real: Answer, to command: Command, like model: Answer) -> Answer {
        if subject.capabilities == .etcd, command.operation == .ask(.holder), case .key(var report) = real {
            report.remaining = min(report.remaining, model.time)
            return .key(report)
        }
        guard subject.capabilities == .etcd, case .refused(let blocker, let remaining, let owner, let ahead) = real,
            ahead > 0,
            remaining == nil || blocker == .waiter
        else { return real }
        return .refused(blocker, remaining: model.time, owner: owner, ahead: ahead)
    }

    private func beginStory(names: Int = 3) throws {
        stories += 1
        story = Story(number: stories, names: names, subject.capabilities, server: story.model)
        (log, storyBegan, slowest, lastExpiry) = ([], wall, .zero, .zero)
        try subscribe()
    }
}

// MARK: - Many names at once

extension Comparison {
    /// Compares large batches of plain locks, which transports send as few scripts or statements. No key expires
    /// meanwhile.
    func runCrowds(batches: Int) throws {
        setOutOfMemory(false)
        try beginStory(names: 90)
        for _ in 0..<batches {
            let client = random.choose(0..<2)
            var open = story.nextCrowd(&random).map { story.send($0, from: client) }
            while !open.isEmpty {
                let (before, answers) = (wall, try ask(open, over: transports[client]))
                var again: [Command] = []
                for (var command, real) in zip(open, answers) {
                    guard real.errorKind != .unknownScript || command.scriptMode == .source else {
                        command.scriptMode = .source
                        again.append(command)
                        continue
                    }
                    let model = story.execute(command, needsScript: false, at: before)
                    let real = untimed(real, to: command, like: model.answer)
                    try require(real.comparable == model.answer.comparable, "\(command): \(real), not \(model.answer)")
                    let tolerance = wall - storyBegan + overtime + .seconds(1)
                    try require(abs((real.time - model.answer.time).count) <= tolerance.count, "\(command): \(real)")
                    try hear(model.messages)
                }
                open = again
            }
        }
    }
}

// MARK: - Time and faults

extension Comparison {
    /// The clock is never set back across an expiry. Whether such a key returns depends on when the server last cleaned
    /// up.
    private func setClock(by amount: Nanoseconds) {
        guard let setClock = subject.setClock, wall + amount > lastExpiry + slowest * 2 + .seconds(1) else { return }
        let expiries = story.expiries.map(Nanoseconds.milliseconds)
        guard amount > .zero || expiries.allSatisfy({ $0 > wall + .seconds(1) }) else { return }
        // An entry counts again when the clock reaches the time at which it was written. That must not be in doubt.
        guard amount != .seconds(-1) || story.model.queues.allSatisfy(\.entries.isEmpty) else { return }
        skew = skew + amount
        setClock(amount)
        log.append("the clock is set by \(amount.millisecondsRoundedUp) ms")
    }

    private func setOutOfMemory(_ isOut: Bool) {
        guard let set = subject.setOutOfMemory, story.model.isOutOfMemory != isOut else { return }
        set(isOut)
        story.model.isOutOfMemory = isOut
        log.append("out of memory: \(isOut)")
    }

    /// Restarts the server with one key that has expired, and one that has not.
    func restart() throws {
        setOutOfMemory(false)
        try beginStory()
        let takes = zip(story.names, [Int64(600_000), 5_000]).map { name, ttl in
            var command = Command(
                .verb(.acquire(milliseconds: ttl, .fenced(proposedToken: Story.firstToken + 5))), key: name,
                ownerID: OwnerID(number: random.next()))
            command.scriptMode = .source
            return command
        }
        if try !compare(takes) { try beginStory() }
        let time = .seconds(6) + overtime + slowest * 2
        if subject.setClock == nil { sleep(UInt32(time.secondsRoundedUp)) } else { setClock(by: time) }
        try subject.restart()
        story.model.forgetScripts()
        log.append("the server is restarted")
        try connect()
        try subscribe()
        if try !compare(story.names.map { Command(asking: .key, key: $0) }) { try beginStory() }
    }
}

// MARK: - Links

extension Comparison {
    private func next(of transport: BlockingTransport) throws -> ConnectionEvent {
        let event = transport.next(until: BootClock.nanoseconds + 60_000_000_000)
        if case .closed(let reason, _) = event { try require(false, "the connection ended: \(reason)") }
        try require(
            event != nil, "the server says nothing on connection \(transports.firstIndex { $0 === transport } ?? -1)")
        return event!
    }

    private func connect() throws {
        for transport in transports { transport.end() }
        transports = try [Redlock.Configuration().holder.identity, .anonymous, .anonymous].enumerated().map {
            index, identity in
            try BlockingTransport(isListener: index == 2) { subject.makeTransport($0, identity) }
        }
        guard case .connected(.server(let serverInfo)) = try transports.map(next)[0],
            case .identity(.server(let again)) = try ask([Command(asking: .identity)], over: transports[1])[0]
        else { return try require(false, "the server does not say what it is") }
        try require(
            again.name == serverInfo.name && again.incarnation == serverInfo.incarnation && again.incarnation != nil
                && !again.isReplica,
            "\(serverInfo), and then \(again)")
    }

    private func ask(_ commands: [Command], over transport: BlockingTransport) throws -> [Answer] {
        transport.send(commands)
        var answers: [Answer] = []
        while answers.count < commands.count {
            if case .answers(let more) = try next(of: transport) { answers += more }
        }
        try require(answers.count == commands.count, "\(answers.count) answers to \(commands.count) commands")
        return answers
    }

    private func subscribe() throws {
        guard subject.capabilities.hasChannels else { return }
        // Redis 8.8 takes no subscription while it is out of memory.
        setOutOfMemory(false)
        for topic in [Channel.Topic.turns, .leader] {
            transports[2].subscribe(to: story.names[0], topic: topic)
            while true {
                if case .pushes(let pushes) = try next(of: transports[2]), pushes.contains(.subscribed) { break }
            }
        }
    }

    /// Waits for the messages of one batch. One that should not have been sent shows with the next.
    private func hear(_ messages: [Channel.Message]) throws {
        // PostgreSQL sends further messages to cover concurrent transactions, and equal ones of a transaction once. Its
        // followers hear the waiters' message of a release, so any message stands for theirs.
        let isExact = subject.capabilities != .postgreSQL
        let isAnyExpected = !messages.isEmpty
        let messages = isExact ? messages : messages.filter { $0 != .leaderChanged }
        var heard: [Channel.Message] = []
        while isExact
            ? heard.count < messages.count : !Set(messages).isSubset(of: heard) || isAnyExpected && heard.isEmpty
        {
            guard case .pushes(let pushes) = try next(of: transports[2]) else { continue }
            for case .message(let message, story.names[0]) in pushes { heard.append(message) }
        }
        try require(!isExact || heard == messages, "the subscriber hears \(heard), and by the model \(messages)")
    }
}
