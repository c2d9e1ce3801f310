import Redlock
import RedlockTesting

// The code of docs/api.md, so that it compiles. It is not run.
enum WholeAPI {
    static func work() async throws {}

    static func client(_ urls: [String], old: [String], text: String) async throws {
        let redlock = try Redlock(nodes: urls)  // One for the process. It connects in the background.
        print(redlock.nodes, redlock.quorum, redlock.configuration)
        await redlock.shutdown()

        try await Redlock.withClient(nodes: urls) { redlock in print(redlock.nodes) }  // Shuts down at its end.
        let listed = try Redlock.nodes(inList: text, named: "REDLOCK_NODES")  // "redis://a, redis://b"

        // While the list of nodes changes, a lock needs a quorum of both lists: in a new process, or in one that runs.
        let started = try Redlock(nodes: listed, replacing: old)
        let both = try await Redlock(nodes: old).replacingNodes(with: listed, keeping: old)
        print(started.quorum, both.quorum)
    }

    static func bodies(_ redlock: Redlock, name: String) async throws {
        // The body runs on the caller's actor. The lock is extended meanwhile, and a loss cancels the body.
        try await redlock.withLock(name) { _ in try await work() }
        try await redlock.withLock(name, .exclusive, ttl: .seconds(10), waitingUpTo: .zero, reentrant: false) { _ in }
        try await redlock.withLockIfAvailable(name) { _ in try await work() }  // Nil if another client holds it.

        try await redlock.withLock(["account:7", "account:9"]) { _ in }  // All or none.
        try await redlock.withLock("catalogue", .shared) { _ in }  // Readers beside each other.
        try await redlock.withLock("report", .exclusive(holdingAtLeast: .seconds(840))) { _ in }
        try await redlock.withPermit("licences", of: 10) { lease in print(lease.permit ?? 0) }
    }

    static func names() async throws {
        let one: Resource = "invoice:42"
        let several = Resource(all: [one, Resource("invoice:43"), Resource(bytes: [0xff])])
        print(one.bytes, several.all)

        struct InvoiceID: ResourceConvertible {
            let number: Int
            var lockResource: Resource { "invoice:\(number)" }
        }
    }

    static func jobs(_ redlock: Redlock) async throws {
        let slots = [Slot("2026-12-01"), try .due(schedule: "0 3 * * *"), try .due(every: .seconds(3_600))]
        try await redlock.once("report", slot: slots[0], rememberedFor: .seconds(86_400)) { _ in print(slots[0].name) }

        let candidacy = Candidacy()
        try await redlock.lead("scheduler", pause: .seconds(1), candidacy: candidacy) { (term: Term) in
            print(term.number, term.fencingToken, term.lease, candidacy.isWithdrawn)
            candidacy.withdraw()  // This term goes on. When it has ended, `lead` returns.
        }
        try await redlock.handOver("scheduler", waitingUpTo: .seconds(30))
    }

    static func leases(_ redlock: Redlock) async throws {
        let lease: Lease = try await redlock.acquire("report", ttl: .seconds(15), extendingItself: true)
        print(lease.resource, lease.id, lease.fencingToken ?? 0)
        print(lease.isValid, lease.isAtRisk, lease.remaining, lease.validUntil, lease.loss as Any)
        try await lease.extend(ttl: .seconds(15))
        async let loss = lease.waitForLoss()
        await lease.release()
        print(await loss as Any)  // Nil: it was released.

        let kind: LockKind = .permit(of: 10)
        await (try redlock.tryLock("licences", kind, ttl: .seconds(10)))?.release()

        // A lease passes to another process as one word of text. A ticket is also Codable.
        let word = try await redlock.acquire("deploy", ttl: .seconds(15)).detach().description
        guard let ticket = LeaseTicket(word) else { return }
        print(ticket.resource, ticket.ttl, ticket.fencingToken ?? 0)
        let adopted = try await redlock.adopt(ticket)
        try await redlock.release(adopted.detach())
    }

    static func errors() async throws {
        let vote = NodeVote(node: "10.0.0.1:6379", kind: .timedOut)
        let error = RedlockError(.unavailable, "for a test", resource: "report", votes: [vote])
        print(error.code, error.message, error.resource as Any, error.votes.map { ($0.node, $0.kind, $0.detail) })

        // More codes and kinds may come, so a `switch` needs a default.
        let noLock: [RedlockError.Code] = [.heldByAnother, .unavailable, .expired, .cancelled, .shutDown, .alreadyDone]
        let notKept: [RedlockError.Code] = [.lost, .notExtended, .notRemembered]
        let others: [RedlockError.Code] = [.invalidArgument, .alreadyHeld, .released, .system]
        let answers: [NodeVote.Kind] = [.granted, .heldByAnother, .missing, .numberTooLow, .errorReply]
        let noAnswers: [NodeVote.Kind] = [.pending, .notAsked, .timedOut, .unreachable, .overloaded]
        let noVotes: [NodeVote.Kind] = [.quarantined, .sameServer]
        print(noLock, notKept, others, answers, noAnswers, noVotes)
    }

    static func settings() async throws {
        var configuration = Redlock.Configuration()
        configuration.ttlLimits = .milliseconds(10) ... .seconds(15)
        configuration.maximumHold = .seconds(86_400)
        configuration.lossMargin = nil  // A tenth of the ttl.
        configuration.driftFactor = 0.01
        configuration.nodeTimeout = .milliseconds(500)
        configuration.connectTimeout = .seconds(2)
        configuration.retryDelay = .milliseconds(100)
        configuration.retryJitter = .milliseconds(100)
        configuration.fallbackDelay = .seconds(1)
        configuration.maximumAttempts = nil  // No limit.
        configuration.quarantine = .on
        configuration.clockGuard = true
        configuration.fencing = false
        configuration.keyPrefix = ""
        configuration.keyPrefixBytes = []
        configuration.partitions = 1
        configuration.holder = .process
        configuration.credentials = { node in Redlock.Configuration.Credentials(user: "app", password: "token") }
        configuration.tls = Redlock.Configuration.TLS()
        configuration.tls.authorities = nil  // A PEM file; nil for those of the system.
        (configuration.tls.certificate, configuration.tls.key) = (nil, nil)
        configuration.tls.serverName = nil  // The host of the URL.
        configuration.tls.acceptsAnyCertificateUnsafely = false

        let quarantines: [Redlock.Configuration.Quarantine] = [.on, .off]
        let holders: [Redlock.Configuration.Holder] = [.process, .process(adding: "nightly"), .anonymous]
        print(quarantines, holders, configuration.observers.count)
    }

    static func events(_ redlock: Redlock) async throws {
        // An observer must not block. `Configuration.observe` adds one before the start.
        let (events, queue) = AsyncStream.makeStream(of: Redlock.Event.self, bufferingPolicy: .bufferingNewest(1_000))
        let observation: Redlock.Observation = redlock.observe { queue.yield($0) }
        for await event in events.prefix(1) {
            print(event.kind, event.request, event.position, event.attempt, event.votes, event.reason)
            print([event.resource, event.lease, event.node, event.code, event.fencingToken] as [Any?])
            print([event.waited, event.held, event.remaining, event.pause])
        }
        observation.cancel()

        let kinds: [[Redlock.Event.Kind]] = [
            [.queued, .attempt, .vote, .numberRaised, .retry, .acquired, .refused],
            [.extended, .notExtended, .repaired, .atRisk, .recovered, .lost, .released],
            [.nodeConnected, .nodeDisconnected, .nodeStalled, .nodeAnswers, .nodeQuarantined, .nodeQuarantineEnded],
            [.nodeUnverified, .sameServer, .releaseDropped, .overloaded, .notificationsDenied, .noProgress],
            [.nodeEvicts, .maximumTTLDiffers],
        ]
        print(kinds)

        let health: Redlock.Health = await redlock.health  // It sends no command.
        print(health.hasQuorum, health.nodes, health.voting, health.quorum, health.spare)
        print(health.leases, health.waiting, health.owedReleases)

        // For tasks that lock often and never block: the thread of the coordinator.
        await withTaskExecutorPreference(redlock.taskExecutor) { await Task.yield() }
    }

    static func holders(_ redlock: Redlock) async throws {
        let status: LockStatus = try await redlock.status(of: "report")  // An array of names gives an array.
        print(status.resource, status.state, status.kind, status.holders, status.keys, status.answers)
        print(status.waiting, status.hasWaitingWriter, status.permits ?? 0, status.fencingToken ?? 0)
        for waiter: LockStatus.Waiter in status.line {
            print(waiter.name, waiter.kind, status.holderCount)
        }
        for node: LockStatus.Node in status.nodes {
            print(node.node, node.owners, [node.remaining, node.waiting, node.revision, node.failure] as [Any?])
        }
        let states: [LockStatus.State] = [.held, .free, .leftover, .split, .reserved, .unclear]
        let kinds: [LockStatus.Kind] = [.exclusive, .shared, .permits, .done]
        print(states, kinds)

        // For operators, if nobody can stop the holder.
        if let owner: LockStatus.Owner = status.owner, !owner.isForeign {
            print(try await redlock.breakLock("report", token: owner.token, ifHolder: owner.name))
        }
    }

    static func tests() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(5, clock: clock, keepsKeys: true)
        try await Redlock.withClient(nodes: nodes) { redlock in try await redlock.withLock("a") { _ in } }
        await clock.advance(by: .seconds(10))

        nodes.occupy("a", for: .seconds(60))  // As another process.
        await nodes.wait { $0.isHeld("a") }
        print(nodes.hasKey("a"), nodes.holder(of: "a") ?? "nobody", nodes.waiters(for: "a"), nodes.queueLength(of: "a"))
        for case let key? in nodes.keys(of: "a") as [InMemoryNodes.Key?] { print(key.token, key.remaining) }
        nodes.takeAway("a")

        let node: InMemoryNode = nodes[0]
        node.stop()
        node.start()
        node.restart()
        node.hang()
        node.resume()
        node.refuse(with: "OOM command not allowed")
        node.accept()
        node.delay(by: .milliseconds(20))
        node.setClock(ahead: .seconds(5))
        node.forget()
        print(node.name)
    }
}
