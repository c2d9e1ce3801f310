import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Random events that a driver could produce. ``Script`` checks every directive, and ``Script/finish()`` checks the
/// rest: each caller gets exactly one answer, no broadcast stays open, and the engine closes once.
///
/// Slow with all seeds: each has 1,000 steps.
@Suite(.throttled(.computation))
struct FuzzTests {
    private static let steps = 1_000

    /// Nodes give arbitrary answers.
    @Test("Every caller gets exactly one answer, whatever the nodes reply", arguments: seeds(1..<61, quick: 10))
    func arbitraryReplies(seed: UInt64) {
        var fuzzer = Fuzzer(seed: seed, areHonest: false)
        fuzzer.run(steps: Self.steps)
    }

    /// Nodes behave like Redis, but their connections are unreliable.
    @Test(
        "With correct nodes, there are never two holders, and no key is left behind",
        arguments: seeds(1..<61, quick: 10))
    func honestNodes(seed: UInt64) {
        var fuzzer = Fuzzer(seed: seed, areHonest: true)
        fuzzer.run(steps: Self.steps)
    }

    @Test("Decisions do not depend on whether steps are reported", arguments: seeds(1..<6, quick: 2))
    func reports(seed: UInt64) {
        var reporting = Fuzzer(seed: seed, areHonest: false, reports: true)
        reporting.run(steps: Self.steps)
        var silent = Fuzzer(seed: seed, areHonest: false, reports: false)
        silent.run(steps: Self.steps)
        #expect(silent.script.reports.count < reporting.script.reports.count)
        #expect(!silent.script.reports.contains { if case .vote = $0 { true } else { false } })
        #expect(reporting.script.told == silent.script.told)
    }

    private static let outcomes = [
        "closed", "extended", "granted", "lost expired", "lost keyGone", "lost maximumHold", "lost notExtended",
        "lost shutDown", "lost taken", "not extended expired", "not extended lost",
        "not extended notExtended", "not extended released", "refused cancelled",
        "refused expired", "refused heldByAnother", "refused shutDown", "refused unavailable", "released",
        "repaired",
    ]

    @Test("Random runs reach every kind of outcome", .slowInCI("plays up to 60 runs"))
    func reachesOutcomes() {
        var outcomes = Set<String>()
        for seed in 1...60 as ClosedRange<UInt64> where outcomes.count < Self.outcomes.count {
            var fuzzer = Fuzzer(seed: seed, areHonest: seed.isMultiple(of: 2))
            fuzzer.run(steps: Self.steps)
            for told in fuzzer.script.told {
                switch told {
                case .granted: outcomes.insert("granted")
                case .refused(_, let refusal): outcomes.insert("refused \(refusal.reason)")
                case .extended: outcomes.insert("extended")
                case .notExtended(_, let refusal, _): outcomes.insert("not extended \(refusal.reason)")
                case .lost(_, let loss): outcomes.insert("lost \(loss.reason)")
                case .released: outcomes.insert("released")
                case .closed: outcomes.insert("closed")
                }
            }
            for case .repaired in fuzzer.script.reports { outcomes.insert("repaired") }
        }
        // A fuzzer that never reaches these outcomes would find nothing.
        #expect(outcomes.sorted() == Self.outcomes)
    }
}

private struct Fuzzer {
    private static let keys = ["a", "b", "c"]

    let script: Script
    private let areHonest: Bool
    /// Percentage of a dishonest node's answers that are arbitrary.
    private let garbage: Int
    private var random: SplitMix64
    private var key: [SessionID: String] = [:]
    private var waiting: [SessionID] = []
    private var held: [SessionID] = []
    private var ended: [SessionID] = []
    private var validUntil: [SessionID: Instant] = [:]
    /// The last fencing token of each key.
    private var ownerIDs: [String: Int64] = [:]
    /// An earlier connection of each node, for late events.
    private var stale: [Int: ConnectionID] = [:]

    init(seed: UInt64, areHonest: Bool, reports: Bool = true, at location: SourceLocation = #_sourceLocation) {
        random = SplitMix64(seed: seed)
        self.areHonest = areHonest
        garbage = [2, 10, 40].randomElement(using: &random)!
        var settings = Settings.standard
        if seed.isMultiple(of: 3) { settings.inFlightLimit = 1...4 }
        let policy = Policy(settings, nodes: Int.random(in: 1...7, using: &random))
        script = Script(policy, checks: .scripted, reports: reports, seed: seed, at: location)
    }

    mutating func run(steps: Int) {
        script.start()
        for _ in 0..<steps {
            step()
            listen()
        }
        if areHonest { calmDown() }
        script.shutdown()
        for _ in 0..<20 {
            step()
            listen()
        }
        script.finish()
    }

    private mutating func chance(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &random) < percent }

    private mutating func step() {
        let node = Int.random(in: 0..<script.nodeCount, using: &random)
        switch Int.random(in: 0..<100, using: &random) {
        case 0..<6: acquire()
        case 6..<11: if let lock = held.randomElement(using: &random) { script.extend(lock, ttl: ttl()) }
        case 11..<15: if let lock = held.randomElement(using: &random) { release(lock) }
        case 15..<16: if let lock = waiting.randomElement(using: &random) { script.cancel(lock) }
        case 16..<17: if let lock = (held + ended).randomElement(using: &random) { script.cancel(lock) }
        case 17..<18: if let lock = ended.randomElement(using: &random) { sayAgain(lock) }
        case 18..<22: script.listening(node, confirming: chance(90))
        case 22..<23: if script.isBeingListenedTo(node) { chance(30) ? script.dropSubscriber(node) : hearsay(node) }
        case 23..<30: if script.connection(node) != nil, !script.isUp(node) { script.connected(node) }
        case 30..<31: if chance(50) { disconnect(node) }
        case 31..<32: bringStaleNews(node)
        // Another client, with its own clock, raises the number.
        case 32..<33: raiseNumber(of: node)
        case 33..<36:
            script.together {
                for _ in 0..<Int.random(in: 1...4, using: &random) { acquire() }
                if let lock = held.randomElement(using: &random) { release(lock) }
                for node in 0..<script.nodeCount where !script.unanswered(node).isEmpty && chance(50) { answer(node) }
            }
        case 36..<37: adminRequest()
        case 37..<42:
            guard script.isConfirming(node) else { break }
            if chance(80) { script.answerPrimaryCheck(node) } else { script.refusePrimaryCheck(node) }
        case 42..<80:
            for _ in 0..<Int.random(in: 1...10, using: &random) where !script.unanswered(node).isEmpty {
                answer(node)
            }
        case 80..<99: script.advance(by: .microseconds(Int64.random(in: 0..<25_000, using: &random)))
        default:
            script.pause(for: .milliseconds(Int64.random(in: 0..<(chance(20) ? 6_000 : 500), using: &random)))
            if chance(50) { script.timer() }
        }
    }

    /// People look at locks, and release one that is over. That changes nothing for anybody else.
    private mutating func adminRequest() {
        let key = [UInt8](Self.keys.randomElement(using: &random)!.utf8)
        let ownerID = OwnerID(number: UInt64.random(in: 0...9, using: &random))
        script.adminRequest(chance(50) ? .read([key]) : .release(key: key, ownerID: ownerID))
    }

    /// Short TTLs that expire during the run, and TTLs that outlast it.
    private mutating func ttl() -> Nanoseconds {
        .milliseconds(Int64.random(in: chance(60) ? 25..<7_500 : 100_000..<300_000, using: &random))
    }

    private mutating func acquire() {
        let name = Self.keys.randomElement(using: &random)!
        let lock = script.acquire(
            name, ttl: ttl(), wait: chance(30) ? .zero : .milliseconds(Int64.random(in: 1..<4_000, using: &random)),
            attempts: chance(20) ? Int.random(in: 1...3, using: &random) : nil, autoRenew: chance(50),
            maximumHold: chance(20) ? .milliseconds(Int64.random(in: 10..<15_000, using: &random)) : nil,
            wallClock: chance(50) ? Int64.random(in: 1_000_000..<2_000_000, using: &random) : nil)
        key[lock] = name
        waiting.append(lock)
    }

    private mutating func release(_ lock: SessionID) {
        held.removeAll { $0 == lock }
        validUntil[lock] = nil
        ended.append(lock)
        script.release(lock)
    }

    /// Calls that a caller may still make for a lease that it has released.
    private mutating func sayAgain(_ lock: SessionID) {
        if chance(50) { script.release(lock) } else { script.extend(lock, ttl: ttl()) }
    }

    private mutating func raiseNumber(of node: Int) {
        let name = Self.keys.randomElement(using: &random)!
        let number = (script.number(on: node, key: name) ?? 1_000_000) + Int64.random(in: 0..<100_000, using: &random)
        script.setCounter(number, on: node, key: name)
    }

    private mutating func disconnect(_ node: Int) {
        guard script.connection(node) != nil else { return }
        stale[node] = script.connection(node)
        if areHonest {
            // Some of the commands in flight arrived, and all answers are lost.
            let commands = script.unanswered(node)
            let arrived = Int.random(in: 0...commands.count, using: &random)
            for command in commands.prefix(arrived) { _ = script.execute(command, on: node) }
        }
        script.disconnect(node)
    }

    private mutating func bringStaleNews(_ node: Int) {
        guard let stale = stale[node] else { return }
        guard script.connection(node) != stale else { return }
        switch Int.random(in: 0..<3, using: &random) {
        case 0: script.handle(.connected(node: node, stale, .server(ServerInfo())))
        case 1: script.handle(.disconnected(node: node, stale, reason: "stale"))
        default: script.handle(.answers(node: node, stale, [.granted]))
        }
    }

    /// A message on a channel: a true one, a false one, or one that is not ours.
    private mutating func hearsay(_ node: Int) {
        let key = Self.keys.randomElement(using: &random)!
        switch Int.random(in: 0..<6, using: &random) {
        case 0: script.push(node, .message(.free, key: []))
        case 1: script.push(node, .refused("NOPERM"))
        case 2: script.push(node, .unsubscribed)
        case 3: script.confirm(node)
        default: script.tell(node, key: key)
        }
    }

    /// One answer, or several that arrive together.
    private mutating func answer(_ node: Int) {
        let commands = script.unanswered(node).prefix(chance(30) ? Int.random(in: 2...5, using: &random) : 1)
        script.reply(node, together: commands.map { reply(of: node, to: $0) })
    }

    private mutating func reply(of node: Int, to command: Command) -> Answer {
        if areHonest {
            // An unknown script or an error changes nothing on the node.
            if !command.isRelease, chance(3) { return .error("OOM command not allowed") }
            if case .verb(.acquire(_, .plain)) = command.operation {
            } else if command.scriptMode != .source, chance(10) {
                return .error("NOSCRIPT No matching script")
            }
            return script.execute(command, on: node)
        }
        guard chance(garbage) else { return script.execute(command, on: node) }
        let replies: [Answer] = [
            .granted, .refused(), .granted, .missing, .refused(), .refused(milliseconds: .max), .error(""),
            .error("OOM"),
            .error("NOSCRIPT No matching script"), .failed(.invalid, "an array"), .missing, .refused(milliseconds: 10),
            .granted,
            .tooLow(0), .tooLow(.max), .tooLow(.min), .tooLow(3_000_000), .tooLow(Limits.highestFencingToken),
        ]
        return replies.randomElement(using: &random)!
    }

    /// Reads what callers are told, and checks that no two of them hold the same resource.
    private mutating func listen() {
        for told in script.takeAnswers() {
            switch told {
            case .granted(let lock, let grant):
                waiting.removeAll { $0 == lock }
                held.append(lock)
                validUntil[lock] = grant.validUntil
                if areHonest { checkAlone(lock) }
                if areHonest, let ownerID = grant.fencingToken { checkRising(ownerID, lock) }
            case .refused(let lock, _):
                waiting.removeAll { $0 == lock }
            case .extended(let lock, let until, _):
                if validUntil[lock] != nil { validUntil[lock] = until }
            case .released(let lock):
                // The shutdown releases this lease, though its holder did not.
                held.removeAll { $0 == lock }
                if !ended.contains(lock) { ended.append(lock) }
                validUntil[lock] = nil
            case .notExtended, .lost, .closed:
                break
            }
        }
    }

    private mutating func checkRising(_ ownerID: Int64, _ lock: SessionID) {
        if let last = ownerIDs[key[lock]!], ownerID <= last { script.complain("the token \(ownerID) after \(last)") }
        ownerIDs[key[lock]!] = ownerID
    }

    private func checkAlone(_ lock: SessionID) {
        for other in held where other != lock && key[other] == key[lock] {
            guard let end = validUntil[other], script.now < end else { continue }
            script.complain("\(lock) was granted what \(other) holds until \(end)")
        }
    }

    /// The network recovers and all holders release. Then no key is left, not even one whose TTL is far from over.
    private mutating func calmDown() {
        for lock in waiting { script.cancel(lock) }
        for lock in held { release(lock) }
        listen()
        for lock in held { release(lock) }
        script.run(for: .seconds(10))
        listen()
        for node in 0..<script.nodeCount where !script.keys(node).isEmpty {
            script.complain("node \(node) still holds a key")
        }
    }
}
