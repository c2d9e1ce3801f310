#if PostgreSQL || MySQL || Etcd
import Redlock
import RedlockAdmin
import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The wait queues of SQL and etcd, through whole clients. The contract suite compares their answers with the model.
@Suite("Waiting on a node of another store", .timeLimit(.minutes(4)), .throttled(.servers))
struct StoreQueueTests {
    private static let long = Duration.seconds(600)

    /// Returns clients that retry only when they are notified.
    private static func patientClients(_ count: Int, of server: any StoreServer) throws -> [Redlock] {
        try (0..<count).map { _ in try Redlock.observed([server.url]) { $0.fallbackDelay = .seconds(100) }.redlock }
    }

    private static func waitForQueue(of length: Int, seenBy client: Redlock) async throws {
        try await eventually("\(length) requests wait") { try await client.status(of: "hot").waiters.count == length }
    }

    /// Slow: ten clients sign in to each store.
    @Test("Waiters are woken in order, each by the one before it, and make few attempts", arguments: OtherStore.all)
    func order(on store: OtherStore) async throws {
        let server = try await store.start()
        let clients = try Self.patientClients(10, of: server)
        let lease = try await clients[0].acquire("hot", ttl: Self.long, waitingUpTo: Self.long)
        let order = Locked([Int]())
        var waiters: [Task<Void, any Error>] = []
        for number in 1..<clients.count {
            waiters.append(
                Task {
                    try await clients[number].withLock("hot", ttl: Self.long, waitingUpTo: Self.long) { _ in
                        order.withLock { $0.append(number) }
                    }
                })
            try await Self.waitForQueue(of: number, seenBy: clients[0])
        }
        waiters.remove(at: 4).cancel()
        try await Self.waitForQueue(of: 8, seenBy: clients[0])
        await lease.release()
        for waiter in waiters { try await waiter.value }
        #expect(order.withLock { $0 } == [1, 2, 3, 4, 6, 7, 8, 9])
        // A plain SET and its release; two attempts that join the queue and follow the subscription; the grant and its
        // release. A race of clock sample and subscription, or a release that is being committed, adds an attempt.
        for client in clients.dropFirst() { #expect(await client.commandsSent <= 9) }
        for client in clients { await client.shutdown() }
    }

    /// Puts a request into the queue of `hot` over a bare connection, which never renews it.
    private static func plant(_ entry: WaitQueue.Entry, by transport: BlockingTransport) async throws {
        let attempt = Verb.acquire(milliseconds: 60_000, .contended)
        let answer = try await ask(
            Command(.verb(attempt), key: Array("hot".utf8), ownerID: OwnerID(number: 1), entry: entry), over: transport)
        #expect(answer.vote == .heldByAnother)
    }

    private static func ask(_ command: Command, over transport: BlockingTransport) async throws -> Answer {
        try await ask([command], over: transport)
    }

    /// Returns the answer to the first command.
    private static func ask(_ commands: [Command], over transport: BlockingTransport) async throws -> Answer {
        try await onOwnThread {
            transport.send(commands)
            while true {
                let event = try #require(transport.next(until: BootClock.nanoseconds + Nanoseconds.seconds(60).count))
                if case .answers(let answers) = event, let answer = answers.first { return answer }
            }
        }
    }

    private static func connect(to server: any StoreServer) async throws -> BlockingTransport {
        let address = try NodeAddress(server.url)
        return try await onOwnThread {
            let transport = try BlockingTransport {
                TransportFactory.make(to: [address], loop: $0, identity: .anonymous)
            }
            _ = transport.next(until: BootClock.nanoseconds + Nanoseconds.seconds(60).count)
            return transport
        }
    }

    /// Slow: an entry expires on each store.
    @Test(
        "A dead waiter is no lock to other readers of the store, and is passed when its entry expires",
        arguments: OtherStore.all)
    func deadWaiter(on store: OtherStore) async throws {
        let server = try await store.start()
        let redlock = try Redlock.forTest([server.url])
        let lease = try await redlock.acquire("hot", ttl: Self.long, waitingUpTo: Self.long)
        let dead = try await Self.connect(to: server)
        try await Self.plant(
            WaitQueue.Entry(order: WaitQueue.Order(arrival: .seconds(1)), milliseconds: 2_500), by: dead)
        dead.end()
        #expect(server.keyCount == 1)
        await lease.release()
        try await redlock.withLock("hot", waitingUpTo: .seconds(60)) { _ in }
        if let server = server as? any LocalSQLServer {
            try await eventually("a clean-up deletes the entry") {
                try await redlock.withLock("other", waitingUpTo: Self.long) { _ in }
                return try server.administrate("SELECT count(*) FROM redlock WHERE fencing_token < 0") == "0"
            }
        }
        #expect(try await redlock.status(of: "hot").waiters.isEmpty)
        await redlock.shutdown()
    }

    #if PostgreSQL || MySQL
    /// An owner ID that is left in the row would look like a grant to the same attempt's next transaction.
    @Test("A request that a waiter keeps out leaves nothing in the lock's row", arguments: SQLStore.allCases)
    func keptOut(on store: SQLStore) async throws {
        let server = try await OtherStore.sql(store).start()
        let redlock = try Redlock.forTest([server.url])
        let lease = try await redlock.acquire("hot", ttl: Self.long, waitingUpTo: Self.long)
        let other = try await Self.connect(to: server)
        defer { other.end() }
        try await Self.plant(
            WaitQueue.Entry(order: WaitQueue.Order(arrival: .seconds(1)), milliseconds: 600_000), by: other)
        await lease.release()
        let attempts = ["hot", "idle"].map {
            Command(.verb(.acquire(milliseconds: 60_000)), key: Array($0.utf8), ownerID: OwnerID(number: 3))
        }
        // Alone, and in one statement with another name.
        for batch in [[attempts[0]], attempts] {
            #expect(try await Self.ask(batch, over: other) == .refused())
            let rows = try (server as? any LocalSQLServer)?.administrate(
                "SELECT count(*) FROM redlock WHERE resource = 'hot' AND owner <> ''")
            #expect(rows == "0")
        }
        await redlock.shutdown()
    }
    #endif

    @Test(
        "A free lock is kept for its first waiter, which passes its turn on if it gives up", arguments: OtherStore.all)
    func givingUp(on store: OtherStore) async throws {
        let server = try await store.start()
        let clients = try Self.patientClients(2, of: server)
        let lease = try await clients[0].acquire("hot", ttl: Self.long, waitingUpTo: Self.long)
        let first = try await Self.connect(to: server)
        defer { first.end() }
        let order = WaitQueue.Order(arrival: .seconds(1))
        try await Self.plant(WaitQueue.Entry(order: order, milliseconds: 600_000), by: first)
        let second = Task { try await clients[1].withLock("hot", waitingUpTo: Self.long) { _ in } }
        try await Self.waitForQueue(of: 2, seenBy: clients[0])
        await lease.release()
        #expect(try await clients[0].tryAcquire("hot") == nil)
        #expect(try await clients[0].status(of: "hot").state == .reserved)
        let leave = Command(
            .verb(.release()), key: Array("hot".utf8), ownerID: OwnerID(number: 2), entry: .init(order: order))
        #expect(try await Self.ask(leave, over: first) == .missing)
        try await second.value
        for client in clients { await client.shutdown() }
    }
}
#endif
