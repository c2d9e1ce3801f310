internal import PosixLock
import PrintableText
internal import RedlockCore
package import RedlockRedis

/// Makes the links to the nodes of any store.
package typealias LinkMaker = @Sendable ([NodeAddress], EventLoop) -> any NodeLinks

/// What a node of another store than Redis says, over the same links as every client uses.
struct StoreAnswers: Sendable {
    var store: Store
    var greeting: Greeting
    /// When the node was dialled, and when its greeting had arrived.
    var dialledAt: Instant
    var answeredAt: Instant
    var clock: [NodeAnswers.ClockSample]
}

/// A link to one node that blocks. All methods may be called from one thread.
private final class Conversation: @unchecked Sendable {
    private let loop: EventLoop
    /// Used in turns of the loop only.
    private let links: any NodeLinks
    private let events = Monitor<[LinkEvent]>([])

    init(with address: NodeAddress, by makeLinks: LinkMaker) throws(EventLoop.SystemError) {
        loop = try EventLoop()
        links = makeLinks([address], loop)
        try loop.start(
            onTimer: { [links] in links.timer() },
            onTurn: { [links, loop] in
                links.flush()
                if let deadline = links.deadline { loop.wake(at: deadline) }
            })
        loop.perform { self.links.connect(0) { event in self.events.update { $0.append(event) } } }
    }

    /// Waits for the next event; nil if the deadline comes first.
    func next(until deadline: Int64) -> LinkEvent? {
        events.wait(atMost: max(deadline - BootClock.nanoseconds, 0)) { $0.isEmpty ? nil : $0.removeFirst() }
    }

    func send(_ command: Command) { loop.perform { self.links.send(command, to: NodeSet(0)) } }

    func end() {
        loop.perform {
            self.links.disconnect(0, discardUnsent: true)
            self.loop.stop()
            self.links.close()
        }
    }
}

extension Probe {
    /// Asks a node of another store than Redis. It blocks, and judges nothing.
    static func ask(
        _ address: NodeAddress, by makeLinks: LinkMaker, until deadline: Int64
    ) throws(ProbeFailure) -> StoreAnswers {
        let dialledAt = now
        let conversation: Conversation
        do throws(EventLoop.SystemError) {
            conversation = try Conversation(with: address, by: makeLinks)
        } catch {
            throw .connection(.noDescriptor(error.description))
        }
        defer { conversation.end() }
        var answers = StoreAnswers(
            store: address.store, greeting: .unknown(""), dialledAt: dialledAt, answeredAt: dialledAt, clock: [])
        while true {
            guard let event = conversation.next(until: deadline) else { throw .connection(.connectTimedOut) }
            if case .connected(let greeting) = event {
                answers.greeting = greeting
                break
            }
            try check(event)
        }
        answers.answeredAt = now
        for _ in 0..<clockSamples {
            let (wall, sentAt) = (WallClock.microseconds, now)
            conversation.send(.readClock)
            guard let event = conversation.next(until: deadline) else { throw .connection(.answerTimedOut) }
            try check(event)
            guard case .replies(let replies) = event, let reply = replies.first else { continue }
            answers.clock.append(.init(sentAt: wall, roundTrip: now - sentAt, reply: reply))
        }
        return answers
    }

    /// Throws if the link has ended.
    private static func check(_ event: LinkEvent) throws(ProbeFailure) {
        guard case .closed(let reason, let kind) = event else { return }
        switch kind {
        case .refused: throw .connection(.refused)
        case .unreachable: throw .connection(.unreachable(reason))
        case .turnedAway, .notReady, .loading: throw .givesNoLocks(reason)
        }
    }
}

extension ServerReport {
    /// - Parameter parameters: The parameters of the lock's clients.
    init(_ answers: StoreAnswers, _ parameters: Parameters) {
        self.init()
        store = answers.store
        version = Version(product: answers.store.name)
        roundTrip = RoundTrip(answers.clock)
        clock = ClockOffset(answers.clock)
        quarantine = Quarantine.atFirstSight(
            of: answers.greeting, dialledAt: answers.dialledAt, at: answers.answeredAt, parameters)
        if let quarantine { quarantineLeft = quarantine.until - answers.answeredAt }
        guard case .server(let facts) = answers.greeting else { return }
        runID = facts.runID.excerpt()
        uptime = facts.uptime
        isReplica = facts.isReplica
        isDurable = facts.durability == .everyWrite
        persistence.keepsLog = true
        persistence.fsync = isDurable ? "always" : "not always"
    }
}

extension NodeFindings {
    /// The findings about a node of another store than Redis.
    static func store(_ server: ServerReport, _ expected: Expectations) -> [Finding] {
        var findings: [Finding] = []
        if server.isReplica == true {
            findings.append(
                Finding(
                    .problem, .replica, seen: "{it is a replica|they are replicas}",
                    risk: "{It takes no writes, so its vote does|They take no writes, so their votes do} not count.",
                    change: "Give the {address of the primary|addresses of the primaries}, without failover.",
                    costsVote: true))
        } else if !server.isDurable {
            findings.append(
                Finding(
                    .warning, .notDurable, seen: "{it does not keep|they do not keep} every commit",
                    risk:
                        "After a crash, {it|they} may have lost locks, so {it is|they are} barred from voting for "
                        + "\(expected.longestTTL.text), the longest ttl.",
                    change: "Check the settings that docs/stores.md names under Durability."))
        }
        return findings + quarantine(server) + speed(server, expected) + clock(server)
    }
}
