import Redlock
import RedlockCore
import RedlockHost
import RedlockIO
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Passwords that change while a client runs.
@Suite("Credentials that change", .timeLimit(.minutes(3)), .throttled(.servers))
struct CredentialTests {
    private struct Unexpected: Error {}

    private static let ttl = Duration.seconds(600)

    private static func write(_ password: String, to path: String) throws {
        try ServerProcess.run(["sh", "-c", "printf '%s\\n' \"$1\" >\"$0\"", path, password], as: [])
    }

    private static func setPassword(_ password: String, on node: LocalNode) {
        node.command("ACL", "SETUSER", "app", "on", "resetpass", ">\(password)", "~*", "&*", "+@all")
    }

    @Test("A lock outlives a change of the password and the end of its connection", arguments: [false, true])
    func redis(byFile: Bool) async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        let (node, file, vault) = (cluster.nodes[0], "\(folder.path)/password", Locked(""))
        func change(to password: String) throws {
            vault.withLock { $0 = password }
            try Self.write(password, to: file)
            Self.setPassword(password, on: node)
        }
        try change(to: "first")
        let url = byFile ? "redis://app@127.0.0.1:\(node.port)?password-file=\(file)" : cluster.urls[0]
        let (redlock, _) = try Redlock.observed([url]) { configuration in
            if !byFile { configuration.credentials = { _ in .init(user: "app", password: vault.withLock { $0 }) } }
        }
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        try change(to: "second")
        let other = RedisNode(server: node)
        _ = other.occupy("other", for: Self.ttl)
        let waiter = Task { try await redlock.acquire("other", ttl: Self.ttl, waitingUpTo: Self.ttl) }
        try await eventually("a second connection signs in", within: .seconds(50)) {
            other.subscribers(to: "other") == 1
        }
        waiter.cancel()
        #expect(node.command("CLIENT", "KILL", "USER", "app") == .integer(2))
        try await eventually("it is extended") { (try? await lease.extend()) != nil }
        await lease.release()
        await redlock.shutdown()
    }

    @Test("A source that fails after it has worked is reported once")
    func failingSource() async throws {
        let cluster = try await startCluster(nodes: 1)
        Self.setPassword("secret", on: cluster.nodes[0])
        let calls = Locked(0)
        let (redlock, events) = try Redlock.observed(cluster.urls) { configuration in
            configuration.credentials = { _ in
                calls.withLock { $0 += 1 }
                guard calls.withLock({ $0 }) == 1 else { throw Unexpected() }
                return .init(user: "app", password: "secret")
            }
        }
        await events.nodesConnected(1)
        try await eventually("several fetches have failed") {
            cluster.nodes[0].command("CLIENT", "KILL", "USER", "app")
            return calls.withLock { $0 } > 3
        }
        #expect(
            events.events.filter { $0.kind == .credentialsFailed }.map { $0.reason?.hasSuffix("Unexpected()") } == [
                true
            ])
        await redlock.shutdown()
    }

    @Test("A request waits for a new token after the old one is refused, even if the first fetch hangs")
    func expiredToken() async throws {
        let cluster = try await startCluster(nodes: 1)
        Self.setPassword("old", on: cluster.nodes[0])
        let calls = Locked(0)
        let (redlock, events) = try Redlock.observed(cluster.urls) {
            $0.credentials = { _ in
                let call = calls.withLock { exchange(&$0, with: $0 + 1) }
                if call == 1 { try await Task.sleep(for: Self.ttl) }
                return .init(user: "app", password: call == 0 ? "old" : "new")
            }
        }
        await events.nodesConnected(1)
        Self.setPassword("new", on: cluster.nodes[0])
        cluster.nodes[0].command("CLIENT", "KILL", "USER", "app")
        await events.wait { $0.reason?.contains("WRONGPASS") == true }
        try await redlock.withLock("resource", waitingUpTo: .zero) { _ in }
        await redlock.shutdown()
    }

    @Test("A fetch that fails does not cancel an earlier one that is only slow")
    func failureBesideSlowFetch() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (laterCalls, signal) = AsyncStream<Void>.makeStream()
        let isFirst = Locked(true)
        let (redlock, events) = try Redlock.observed(cluster.urls) {
            $0.connectTimeout = .seconds(1)
            $0.credentials = { _ in
                guard isFirst.withLock({ exchange(&$0, with: false) }) else {
                    signal.yield()
                    throw Unexpected()
                }
                // The third call shows that the failure of the second has been handled.
                for await _ in laterCalls.prefix(2) {}
                return nil
            }
        }
        await events.nodesConnected(1)
        await redlock.shutdown()
    }

    #if PostgreSQL || MySQL
    @Test("A SQL server gets the new password with the next connection", arguments: SQLStore.allCases)
    func sql(on store: SQLStore) async throws {
        let server = try await store.start()
        let password = Locked(SQLUser.client.password)
        let (redlock, _) = try Redlock.observed([server.url(user: "client")]) {
            $0.credentials = { _ in .init(password: password.withLock { $0 }) }
        }
        let lease = try await redlock.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        try server.administrate(
            store(postgreSQL: "ALTER ROLE client PASSWORD 'new'", mariaDB: "ALTER USER client@'%' IDENTIFIED BY 'new'"))
        password.withLock { $0 = "new" }
        try await server.restart()
        try await eventually("it is extended") { (try? await lease.extend()) != nil }
        await lease.release()
        await redlock.shutdown()
    }
    #endif

    @Test("If the credentials closure returns nil, the URL's credentials apply, and no password is printed")
    func backToURL() async throws {
        let cluster = try await startCluster(nodes: 1)
        let wrong = Redlock.Configuration.Credentials(user: "nobody", password: "secret")
        let answers = Locked([wrong])
        let (redlock, events) = try Redlock.observed(cluster.urls) {
            $0.credentials = { _ in answers.withLock { $0.popLast() } }
        }
        await events.nodesConnected(1)
        await redlock.shutdown()
        var text = "\(wrong) \(events.events)"
        dump(wrong, to: &text)
        #expect(text.contains("WRONGPASS") && !text.contains("secret"))
    }

    @Test("An open Redis connection re-authenticates, and its replies still match their commands")
    func again() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (address, user) = (try NodeAddress(cluster.urls[0]), Locked("default"))
        Self.setPassword("secret", on: cluster.nodes[0])
        try await onOwnThread {
            let transport = try BlockingTransport {
                CredentialRefresher(
                    TransportFactory.make(to: [address], loop: $0, identity: .anonymous),
                    sources: [.closure { Secret(user: user.withLock { $0 }, password: "secret") }], loop: $0,
                    interval: .milliseconds(20))
            }
            defer { transport.end() }
            func next() -> ConnectionEvent? { transport.next(until: BootClock.nanoseconds + 60_000_000_000) }
            guard case .connected = next() else { throw Unexpected() }
            user.withLock { $0 = "app" }
            var roundsLeft = 200
            while roundsLeft > 0 {
                transport.send([Command(asking: .clock)])
                guard case .answers(let answers) = next(), case .clock = answers[0] else { throw Unexpected() }
                if String(describing: cluster.nodes[0].command("CLIENT", "LIST")).contains("user=app") {
                    roundsLeft -= 1
                }
            }
        }
    }

    @Test("A closure that throws fails the vote with its error, and a slow one is awaited by the next dial")
    func failures() async throws {
        struct Sealed: Error {}
        let cluster = try await startCluster(nodes: 1)
        let (failing, _) = try Redlock.observed(cluster.urls) { $0.credentials = { _ in throw Sealed() } }
        let error = await #expect(throws: RedlockError.self) {
            try await failing.acquire("resource", ttl: Self.ttl, waitingUpTo: .zero)
        }
        #expect(error?.votes.first?.detail == "could not get credentials: Sealed()")
        await failing.shutdown()

        let (gate, opener) = AsyncStream<Void>.makeStream()
        let calls = Locked(0)
        let (slow, events) = try Redlock.observed(cluster.urls) {
            $0.connectTimeout = .milliseconds(200)
            $0.credentials = { _ in
                calls.withLock { $0 += 1 }
                for await _ in gate {}
                return nil
            }
        }
        await events.wait { $0.reason?.contains("waiting for credentials") == true }
        #expect(calls.withLock { $0 } == 1)
        opener.finish()
        await events.nodesConnected(1)
        await slow.shutdown()
    }

    @Test(
        "A password-file that cannot be used is an error that does not show its path",
        arguments: [("/nowhere/secret", "cannot be read"), ("/tmp", "regular file"), ("/proc/self/cmdline", "UTF-8")])
    func badFile(path: String, words: String) {
        let error = #expect(throws: RedlockError.self) {
            try Redlock(nodes: ["redis://127.0.0.1:1?password-file=\(path)"])
        }
        #expect(error?.message.contains(words) == true && error?.message.contains(path) == false)
    }

    @Test("Credentials that arrive during a dial are used on its connection")
    func duringDial() async throws {
        let cluster = try await startCluster(nodes: 1)
        let server = cluster.nodes[0]
        let address = try NodeAddress(cluster.urls[0])
        let fetches = Locked(0)
        Self.setPassword("secret", on: server)
        server.command("CLIENT", "PAUSE", "1000")
        let source = CredentialRefresher.Source.closure {
            Secret(user: fetches.withLock { exchange(&$0, with: 1) } == 0 ? "default" : "app", password: "secret")
        }
        let transport = try BlockingTransport {
            let base = TransportFactory.make(to: [address], loop: $0, identity: .anonymous)
            return CredentialRefresher(base, sources: [source], loop: $0, interval: .milliseconds(100))
        }
        defer { transport.end() }
        try await eventually("it has signed in again") {
            String(describing: server.command("CLIENT", "LIST")).contains("user=app")
        }
    }
}
