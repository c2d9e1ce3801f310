import RedlockAdmin

#if Etcd
import RedlockHost
import RedlockJSON
import RedlockServers
import RedlockPlatform
import RedlockText
import Redlock
import RedlockCore
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockEtcd
@testable import RedlockIntegrationSupport

/// What holds for etcd alone, beyond what holds for all nodes.
@Suite("A node that is an etcd cluster", .timeLimit(.minutes(2)), .throttled(.servers))
struct EtcdTests {
    private static let ttl = Duration.seconds(60)

    /// What the node says instead of a lock.
    private static func refusal(of redlock: Redlock, ttl: Duration = ttl) async -> String {
        do {
            await (try redlock.acquire("resource", ttl: ttl, waitingUpTo: .zero, autoRenew: false)).release()
            return "it was granted"
        } catch {
            return (error as? RedlockError)?.votes.first?.detail ?? "\(error)"
        }
    }

    @Test("On etcd, a TTL of less than 5 s is refused with the reason")
    func shortest() async throws {
        let server = try await EtcdServer.start()
        let redlock = try Redlock.forTest([server.url])
        #expect(await Self.refusal(of: redlock, ttl: .milliseconds(4_999)).contains("the ttl must be 5 s or more"))
        #expect(await Self.refusal(of: redlock, ttl: .seconds(5)) == "it was granted")
        await redlock.shutdown()
    }

    @Test("An extension that arrives after a later one leaves the key with the later lease")
    func lateExtension() async throws {
        let server = try await EtcdServer.start()
        func request(_ verb: Verb, leaseOf seconds: Int64) throws -> JSON {
            let id = EtcdLease.firstID(seconds: 30) + seconds
            try server.ask("/v3/lease/grant", request: .record(["ID": .string("\(id)"), "TTL": .string("\(seconds)")]))
            let script = EtcdCommandPlan(Command(.verb(verb), key: [UInt8]("r".utf8), ownerID: OwnerID(number: 1)))
            return script.request!(EtcdCommandPlan.Context(lease: id, revision: try server.transactionCount() ?? 0))
        }
        try server.ask("/v3/kv/txn", request: try request(.acquire(milliseconds: 30_000), leaseOf: 100))
        let late = try request(.extend(milliseconds: 30_000), leaseOf: 200)
        try server.ask("/v3/kv/txn", request: try request(.extend(milliseconds: 30_000), leaseOf: 900))
        try server.ask("/v3/kv/txn", request: late)
        #expect(server.lifetime(of: "r") > .seconds(200))
    }

    @Test("A lease that an administrator revoked is replaced, and its lock is reported lost")
    func revoked() async throws {
        let server = try await EtcdServer.start()
        let redlock = try Redlock.forTest([server.url])
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        let leases = try server.ask("/v3/lease/leases", request: .object([])).elements(of: "leases").compactMap {
            $0.integer("ID")
        }
        for id in leases { try server.ask("/v3/lease/revoke", request: .record(["ID": .string(String(id))])) }
        let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
        #expect(error?.votes.first?.kind == .missing)
        await lease.release()
        await (try redlock.acquire("other", ttl: Self.ttl, waitingUpTo: .zero)).release()
        await redlock.shutdown()
    }

    @Test("An etcd lease that another user has replaced neither grants a lock nor shortens one")
    func replacedLease() async throws {
        let server = try await EtcdServer.start()
        let isHostile = Locked(false)
        // Just before each transaction arrives, it does what etcd allows any user to do to a lease without keys.
        let stranger: @Sendable ([UInt8], Int64) -> Int? = { bytes, _ in
            guard isHostile.withLock({ $0 }), bytes.starts(with: "POST /v3/kv/txn".utf8) else { return nil }
            for lease in (try? server.ask("/v3/lease/leases", request: .object([])))?.elements(of: "leases") ?? [] {
                let state = try? server.ask(
                    "/v3/lease/timetolive", request: .record(["ID": lease["ID"], "keys": true]))
                guard state?.elements(of: "keys").isEmpty == true else { continue }
                _ = try? server.ask("/v3/lease/revoke", request: lease)
                _ = try? server.ask("/v3/lease/grant", request: .record(["ID": lease["ID"], "TTL": "60"]))
            }
            return nil
        }
        let proxy = try LinkProxy(links: [LinkSettings(port: server.port)])
        try proxy.start(tap: LinkProxy.Tap(inspector: { _ in stranger }, late: { _, _, _ in }))
        defer { proxy.stop() }
        let redlock = try Redlock.forTest(["etcd://client:secret@127.0.0.1:\(proxy.ports[0])"])
        let lease = try await redlock.acquire("held", ttl: .seconds(600), waitingUpTo: .zero, autoRenew: false)
        isHostile.withLock { $0 = true }
        #expect(await Self.refusal(of: redlock, ttl: .seconds(30)).contains("replaced this client's lease"))
        await #expect(throws: RedlockError.self) { try await lease.extend(ttl: .seconds(800)) }
        #expect(server.lifetime(of: "held") > .seconds(60))
        isHostile.withLock { $0 = false }
        #expect(await lease.release())
        await redlock.shutdown()
    }

    @Test("An etcd client re-authenticates when its token is invalid, and needs access only to its own keys")
    func users() async throws {
        let server = try await EtcdServer.start(settings: ["--bcrypt-cost=4"])
        func ask(_ path: String, _ members: KeyValuePairs<String, JSON?>, token: String? = nil) throws -> JSON {
            try server.ask("/v3/auth/\(path)", request: .record(members), token: token)
        }
        for user in ["root", "client", "poor"] {
            _ = try ask("user/add", ["name": .string(user), "password": "secret"])
        }
        for role in ["root", "locks"] { _ = try ask("role/add", ["name": .string(role)]) }
        let prefix = [UInt8](EtcdKeys.prefix.utf8)
        _ = try ask(
            "role/grant",
            [
                "name": "locks",
                "perm": .record([
                    "permType": "READWRITE", "key": .string(Base64.encode(prefix)),
                    "range_end": .string(Base64.encode(EtcdKeys.end(of: prefix))),
                ]),
            ])
        _ = try ask("user/grant", ["user": "root", "role": "root"])
        _ = try ask("user/grant", ["user": "client", "role": "locks"])
        let signIns = Locked(0)
        let proxy = try LinkProxy(links: [LinkSettings(port: server.port)])
        let count: @Sendable ([UInt8], Int64) -> Int? = { bytes, _ in
            if bytes.starts(with: "POST /v3/auth/authenticate".utf8) { signIns.withLock { $0 += 1 } }
            return nil
        }
        try proxy.start(tap: LinkProxy.Tap(inspector: { _ in count }, late: { _, _, _ in }))
        defer { proxy.stop() }
        let redlock = try Redlock.forTest(["etcd://client:secret@127.0.0.1:\(proxy.ports[0])"])
        #expect(await Self.refusal(of: redlock) == "it was granted", "before the cluster checks users")
        _ = try ask("enable", [:])

        for (user, words) in [
            ("", "write etcd://user:password@host"), ("client:wrong@", "wrong user or password"),
            ("poor:secret@", "readwrite permission on the prefix redlock/"),
        ] {
            let redlock = try Redlock.forTest(["etcd://\(user)\(server.name)"])
            let refusal = await Self.refusal(of: redlock)
            #expect(refusal.contains(words), "\(refusal)")
            await redlock.shutdown()
        }
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        // This ends all tokens.
        guard case .string(let token)? = try ask("authenticate", ["name": "root", "password": "secret"])["token"] else {
            Issue.record("no token")
            return
        }
        signIns.withLock { $0 = 0 }
        _ = try ask("disable", [:], token: token)
        _ = try ask("enable", [:])
        try await Self.overlapRequests(of: redlock)
        #expect(signIns.withLock { $0 } <= 2, "all requests share one; a new link may have made another")
        try await lease.extend()
        await lease.release()
        await redlock.shutdown()
    }

    /// Takes and releases locks with different TTLs. Their leases take a connection each.
    private static func overlapRequests(of redlock: Redlock) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for index in 1...8 {
                group.addTask {
                    try await redlock.acquire(
                        Resource("r\(index)"), ttl: ttl - .seconds(index), waitingUpTo: .zero, autoRenew: false
                    )
                    .release()
                }
            }
            try await group.waitForAll()
        }
    }

    /// Each TTL needs an etcd lease of its own, and concurrent grants take a TCP connection each.
    @Test("A request that hangs on one TCP connection is given up, although the others work")
    func hangingRequest() async throws {
        let (server, silent) = (try await EtcdServer.start(), try await EtcdServer.start())
        silent.pause()
        let proxy = try LinkProxy(links: [LinkSettings(port: server.port)])
        try proxy.start()
        defer { proxy.stop() }
        let redlock = try Redlock(nodes: ["etcd://127.0.0.1:\(proxy.ports[0])"])
        func grants(waitingUpTo wait: Duration) async -> Int {
            await withTaskGroup { group in
                for index in 1...4 {
                    group.addTask {
                        try? await redlock.withLock("\(index)", ttl: Self.ttl * index, waitingUpTo: wait) { _ in 1 }
                    }
                }
                return await group.reduce(0) { $0 + ($1 ?? 0) }
            }
        }
        try await redlock.withLock("first", waitingUpTo: .seconds(30)) { _ in }
        proxy.change(0) { $0.port = silent.port }
        _ = await grants(waitingUpTo: .zero)
        proxy.change(0) { $0.port = server.port }
        #expect(await grants(waitingUpTo: .seconds(30)) == 4)
        await redlock.shutdown()
        withExtendedLifetime((server, silent)) {}
    }

    @Test("A client that knows one member keeps its connection when an answer takes longer than the node timeout")
    func slowOnlyMember() async throws {
        let server = try await EtcdServer.start()
        let proxy = try LinkProxy(links: [LinkSettings(port: server.port)])
        try proxy.start()
        defer { proxy.stop() }
        let (redlock, recorder) = try Redlock.observed(["etcd://127.0.0.1:\(proxy.ports[0])"]) {
            $0.nodeTimeout = Redlock.Configuration().nodeTimeout
        }
        let lease = try await redlock.acquire("r", ttl: Self.ttl, waitingUpTo: .seconds(30), autoRenew: false)
        // A round trip takes 2.5 s, and the node timeout on etcd is 2 s.
        proxy.change(0) { $0.delay = 1_250_000_000 }
        _ = try? await redlock.status(of: "r")
        #expect(!recorder.events.contains { $0.kind == .nodeDisconnected })
        proxy.change(0) { $0.delay = 0 }
        await lease.release()
        await redlock.shutdown()
        withExtendedLifetime(server) {}
    }

    @Test("If a proxy passes new connections to another cluster, no lock is granted there")
    func movedBehindProxy() async throws {
        let (old, new) = (try await EtcdServer.start(), try await EtcdServer.start())
        let proxy = try LinkProxy(links: [LinkSettings(port: old.port)])
        try proxy.start()
        defer { proxy.stop() }
        let (redlock, events) = try Redlock.withQuarantine(["etcd://127.0.0.1:\(proxy.ports[0])"])
        let rival = try Redlock.forTest([old.url])
        let held = try await rival.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        await #expect(throws: RedlockError.self) {
            try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        }
        proxy.change(0) { ($0.port, $0.delay) = (new.port, 5_000_000) }
        // The requests would sit out the quarantine, so they are cancelled once it has begun.
        let requests = Task {
            while !Task.isCancelled {
                async let others: Void? = try? Self.overlapRequests(of: redlock)
                #expect((try? await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)) == nil)
                await others
                try await Task.sleep(for: .milliseconds(20))
            }
        }
        await events.wait(for: .nodeQuarantined)
        requests.cancel()
        _ = await requests.result
        await held.release()
        for client in [redlock, rival] { await client.shutdown() }
    }

    @Test("If all connections go silent, the client does not try its idle ones in turn")
    func silentConnections() async throws {
        let server = try await EtcdServer.start()
        let route = try LinkProxy(links: [LinkSettings(port: server.port)])
        let proxy = try LinkProxy(links: [LinkSettings(port: route.ports[0])])
        for proxy in [route, proxy] { try proxy.start() }
        defer { for proxy in [route, proxy] { proxy.stop() } }
        let (redlock, events) = try Redlock.observed(["etcd://127.0.0.1:\(proxy.ports[0])"]) {
            ($0.nodeTimeout, $0.connectTimeout) = (.milliseconds(100), .seconds(30))
        }
        route.change(0) { $0.delay = 5_000_000 }
        try await eventually("the client has many connections") {
            (try? await Self.overlapRequests(of: redlock)) != nil
        }
        proxy.change(0) { $0.port = server.port }
        route.change(0) { $0.blocksToServer = 1 }
        try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(25)).release()
        #expect(events.events.contains { $0.kind == .nodeDisconnected })
        await redlock.shutdown()
    }

    @Test("A request that is cancelled before it is sent costs no transaction")
    func cancelledBeforeSent() async throws {
        let server = try await EtcdServer.start()
        let redlock = try Redlock.forTest([server.url])
        func revision() async throws -> Int64 {
            let lease = try await redlock.acquire("other", ttl: Self.ttl, waitingUpTo: .zero)
            let status = try await redlock.status(of: "other")
            await lease.release()
            return try #require(status.nodes[0].revision)
        }
        let before = try await revision()
        server.pause()
        // The first is sent. Each of the others comes to the front when the one before it is cancelled.
        let requests = (1...300).map { _ in
            Task.immediate { try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .seconds(600)) }
        }
        for request in requests { request.cancel() }
        for request in requests { await #expect(throws: CancellationError.self) { try await request.value } }
        server.resume()
        // The releases of the other lock and of the first request, and two acquires. Some may share a transaction.
        let after = try await revision()
        #expect(after <= before + 4)
        await redlock.shutdown()
    }

    @Test("With a CA in the URL, an etcd server needs a certificate from that CA for its host")
    func tls() async throws {
        let folder = try TemporaryFolder()
        let certificates = try LocalCertificates(in: folder.path)
        let pair = try certificates.make("server", for: "IP:127.0.0.1")
        try ServerProcess.handOver(folder.path)
        let server = try await OtherStore.etcd.start(certificate: pair.certificate, key: pair.key)
        let url = "\(server.url)?ca=\(certificates.authority)"
        let redlock = try Redlock.forTest([url])
        await (try redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)).release()
        await redlock.shutdown()
        let plain = try await EtcdServer.start()
        for (url, words) in [
            (url.replacing("127.0.0.1", with: "localhost"), "certificate"),
            (server.url, "if the server expects TLS, add ?ca=FILE"),
            ("\(plain.url)?ca=\(certificates.authority)", "remove the TLS options"),
        ] {
            let other = try Redlock.forTest([url])
            let refusal = await Self.refusal(of: other)
            #expect(refusal.contains(words), "\(refusal)")
            await other.shutdown()
        }
    }

    @Test("A certificate error on etcd appears in the vote, and a corrected CA file is reloaded")
    func changedAuthority() async throws {
        let folder = try TemporaryFolder()
        let certificates = try LocalCertificates(in: folder.path)
        let pair = try certificates.make("server", for: "IP:127.0.0.1")
        try ServerProcess.handOver(folder.path)
        let server = try await OtherStore.etcd.start(certificate: pair.certificate, key: pair.key)
        let otherFolder = try TemporaryFolder()
        let file = try LocalCertificates(in: otherFolder.path).authority
        let redlock = try Redlock.forTest(["\(server.url)?ca=\(file)"])
        #expect(await Self.refusal(of: redlock).contains("SSL certificate problem"))
        #expect(unsafe rename(certificates.authority, file) == 0)
        try await eventually("it is trusted") { await Self.refusal(of: redlock) == "it was granted" }
        withExtendedLifetime(otherFolder) {}
        await redlock.shutdown()
    }

    @Test("Many clients can extend one ticket at once")
    func sharedTicket() async throws {
        let server = try await EtcdServer.start()
        let clients = try (0..<16).map { _ in try Redlock.forTest([server.url]) }
        let ticket = try await clients[0].acquire("resource", ttl: Self.ttl, waitingUpTo: .zero).detach()
        try await withThrowingTaskGroup { group in
            for client in clients { group.addTask { for _ in 0..<2 { try await client.extend(ticket) } } }
            try await group.waitForAll()
        }
        for client in clients { await client.shutdown() }
    }

    /// What needs more requests than a vote has time for.
    enum Burden: CaseIterable {
        case contendedExtension
        case manyLifetimes
        case manyHolders
    }

    @Test("Commands that need many requests cost no other command its vote", arguments: Burden.allCases)
    func burden(_ burden: Burden) async throws {
        let server = try await EtcdServer.start()
        let proxy = try LinkProxy(links: [LinkSettings(port: server.port)])
        try proxy.start()
        defer { proxy.stop() }
        let (redlock, _) = try Redlock.observed(["etcd://127.0.0.1:\(proxy.ports[0])"]) { $0.nodeTimeout = .seconds(1) }
        let rival = try Redlock.forTest([server.url])
        let names = (0..<8).map { Resource("r\($0)") }
        var held: [Lease] = []
        for (index, name) in names.enumerated() where burden == .manyHolders {
            held.append(try await rival.acquire(name, ttl: Self.ttl - .seconds(index), waitingUpTo: .zero))
        }
        let theirs = try await rival.acquire("shared", ttl: Self.ttl, waitingUpTo: .zero)
        let other = try await redlock.acquire("other", ttl: Self.ttl, waitingUpTo: .seconds(60))
        // A vote has 4 s, which is five round trips.
        proxy.change(0) { $0.delay = 400_000_000 }
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            if burden == .contendedExtension {
                group.addTask { while !Task.isCancelled { try await theirs.extend() } }
                group.addTask { while !Task.isCancelled { try? await redlock.extend(LeaseTicket(theirs)) } }
            }
            for (index, name) in names.enumerated() where burden != .contendedExtension {
                let ttl = Self.ttl - .seconds(burden == .manyLifetimes ? index + 1 : 0)
                group.addTask {
                    _ = try await redlock.acquire(name, ttl: ttl, waitingUpTo: .seconds(60), autoRenew: false)
                }
            }
            for _ in 0..<3 { try await other.extend() }
        }
        proxy.change(0) { $0.delay = 0 }
        for lease in held + [other, theirs] { await lease.release() }
        for client in [redlock, rival] { await client.shutdown() }
    }

    @Test(
        "A server that is not etcd gives no locks, and the vote says why",
        arguments: [
            (
                .sends("HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:1/\r\nContent-Length: 0\r\n\r\n"),
                "HTTP status 302"
            ),
            (.sends("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"), "no header"),
            (.sends("-ERR unknown command\r\n"), ""), (.closesAfterCommand, ""),
        ] as [(HostileServer.Behaviour, String)])
    func hostile(behaviour: HostileServer.Behaviour, words: String) async throws {
        let server = try HostileServer(behaviour)
        let redlock = try Redlock.forTest(["etcd://127.0.0.1:\(server.port)"])
        let refusal = await Self.refusal(of: redlock)
        #expect(refusal.contains(words) && refusal != "it was granted", "\(refusal)")
        await redlock.shutdown()
    }

    @Test("An etcd response of more than 4 MiB is rejected")
    func longAnswer() async throws {
        let server = try HostileServer(
            .sends("HTTP/1.1 200 OK\r\nContent-Length: 9999999\r\n\r\n" + String(repeating: "x", count: 1 << 23)))
        let redlock = try Redlock.forTest(["etcd://127.0.0.1:\(server.port)"])
        let refusal = await Self.refusal(of: redlock)
        #expect(refusal.contains("longer than 4096 KiB"), "\(refusal)")
        await redlock.shutdown()
    }

    @Test("A lock survives the crash of each etcd member other than the one in the client's URL")
    func members() async throws {
        let members = try await EtcdServer.startMembers(3)
        let (redlock, events) = try Redlock.observed([members[0].url]) { $0.nodeTimeout = .seconds(5) }
        let (waiter, _) = try Redlock.observed([members[0].url])
        await events.nodesConnected(1)
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        for member in members.dropFirst() {
            // One of the three may be gone. If it led the others, they choose another leader.
            await onOwnThread { member.kill() }
            try await eventually("it is extended") { (try? await lease.extend()) != nil }
            try await onOwnThread { Result { try member.launch() } }.get()
        }
        let next = Task { try await waiter.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60)) }
        await lease.release()
        await (try next.value).release()
        await redlock.shutdown()
        await waiter.shutdown()
    }

    @Test("A client leaves a member that has lost its majority, without waiting for a request to time out")
    func noLeader() async throws {
        let members = try await onOwnThread { Result { try EtcdServer.startedMembers(2) } }.get()
        let (redlock, events) = try Redlock.observed([members[0].url])
        await events.nodesConnected(1)
        await onOwnThread { members[1].kill() }
        await events.wait { $0.kind == .nodeDisconnected && $0.reason?.contains("no leader") == true }
        await redlock.shutdown()
    }

    @Test("init, doctor, run and status work on etcd, and the command inherits no etcd socket")
    func command() async throws {
        let server = try await EtcdServer.start(isInitialized: false)
        func redlock(_ words: String...) async throws -> (text: String, status: Int) {
            let outcome = try await CLI.run(words)
            let text = outcome.lines.joined(separator: " ").split(whereSeparator: \.isWhitespace).joined(separator: " ")
            if case .exited(let status) = outcome.status { return (text, Int(status)) }
            return (text, -1)
        }
        let made = try await redlock("init", "--never-used", "--node", server.url)
        #expect(made == ("\(server.name): declared empty the nodes are ready to grant locks", 0))
        let doctor = try await redlock("doctor", "--time-limit", "20s", "--node", server.url)
        #expect(doctor.status == 0)
        #expect(doctor.text.contains("votes") && doctor.text.contains("etcd"), "\(doctor.text)")

        let held = try await redlock(
            "run", "--node", server.url, "--holder", "nightly", "job", "--", Programs.redlock,
            "status",
            "--node", server.url, "job")
        #expect(held.text.contains("nightly") && held.text.contains(" revision "), "\(held.text)")
        #expect(try await redlock("status", "--node", server.url, "job").text.contains("free"))
    }
}
#endif
