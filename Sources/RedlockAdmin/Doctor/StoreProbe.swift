internal import RedlockCore
package import RedlockIO
import RedlockPlatform
internal import RedlockRedis

/// Makes the links to the nodes of any store.
package typealias LinkMaker = @Sendable ([NodeAddress], EventLoop) -> any NodeLinks

/// What a SQL or etcd node says, over the same links as every client uses.
struct StoreAnswers: Sendable {
    var store: Store
    var handshake: Handshake
    /// When its handshake had arrived.
    var answeredAt: Instant
    var clock: [NodeAnswers.ClockSample]
}

extension Probe {
    /// Asks a SQL or etcd node. It blocks, and checks nothing.
    static func ask(
        _ address: NodeAddress, by makeLinks: LinkMaker, until deadline: Int64
    ) throws(ProbeFailure) -> StoreAnswers {
        let link: BlockingLink
        do throws(EventLoop.SystemError) {
            link = try BlockingLink { makeLinks([address], $0) }
        } catch {
            throw .connection(.noDescriptor(error.description))
        }
        defer { link.end() }
        var answers = StoreAnswers(
            store: address.store, handshake: .unfit(""), answeredAt: now, clock: [])
        while true {
            guard let event = link.next(until: deadline) else { throw .connection(.connectTimedOut) }
            if case .connected(let handshake) = event {
                answers.handshake = handshake
                break
            }
            try check(event)
        }
        answers.answeredAt = now
        for _ in 0..<clockSamples {
            let wall = WallClock.microseconds
            let sentAt = now
            link.send([Command(asking: .clock)])
            guard let event = link.next(until: deadline) else { throw .connection(.answerTimedOut) }
            try check(event)
            guard case .answers(let all) = event, let answer = all.first else { continue }
            answers.clock.append(.init(sentAt: wall, roundTrip: now - sentAt, answer: answer))
        }
        return answers
    }

    /// Asks each host of a PostgreSQL node, and remarks if several servers accept writes.
    static func checkSinglePrimary(of address: NodeAddress, by makeLinks: LinkMaker, until deadline: Int64)
        -> [NodeFacts.Remark]
    {
        guard address.store == .postgreSQL, !address.otherMembers.isEmpty else { return [] }
        let primaries = address.members.compactMap { member in
            // A host that hangs must leave time for the others.
            let end = (BootClock.nanoseconds + deadline) / 2
            return try? ask(address.server(member), by: makeLinks, until: end).handshake.primary.get()
        }
        guard Set(primaries.map(\.incarnation)).count > 1 else { return [] }
        return [
            NodeFacts.Remark(
                seen: "several hosts of this node accept writes",
                risk: "A new client that reaches only the former primary can acquire locks that are already held.",
                change: "Stop the former primary, or make it a standby.")
        ]
    }

    /// Throws if the link has ended.
    private static func check(_ event: LinkEvent) throws(ProbeFailure) {
        guard case .closed(let reason, let kind) = event else { return }
        switch kind {
        case .refused: throw .connection(.refused)
        case .unreachable: throw .connection(.unreachable(reason))
        case .turnedAway, .denied, .notReady: throw .givesNoLocks(reason)
        }
    }
}

extension ServerReport {
    /// - Parameter policy: The policy of the lock's clients.
    init(_ answers: StoreAnswers, policy: Policy) {
        self.init()
        store = answers.store
        version = Version(product: answers.store.name)
        roundTrip = RoundTrip(answers.clock)
        clock = ClockOffset(answers.clock)
        guard case .server(let facts) = answers.handshake else { return }
        check(facts, at: answers.answeredAt, policy: policy)
        runID = facts.name?.excerpt()
        remarks = facts.remarks
        isReplica = facts.isReplica
    }
}

extension NodeFindings {
    /// The findings about a SQL or etcd node.
    static func store(_ server: ServerReport, expected: Expectations) -> [Finding] {
        var findings: [Finding] = []
        if server.isReplica == true {
            findings.append(
                Finding(
                    .problem, code: .replica, seen: "the server is a replica",
                    risk: "It is read-only, so its vote does not count.",
                    change: "Connect to the primary instead.",
                    costsVote: true))
        }
        findings += server.remarks.map {
            Finding(
                $0.costsVote ? .problem : .warning, code: .storeRemark, seen: $0.seen, risk: $0.risk, change: $0.change,
                costsVote: $0.costsVote)
        }
        return findings + quarantine(server, expected: expected) + speed(server, expected: expected) + clock(server)
    }
}
