import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A password is never printed or stored", .timeLimit(.minutes(5)), .throttled(.servers))
struct SecretTests {
    private static let url = "redis://:hunter2@127.0.0.1:1"

    private func run(_ script: String) async throws -> Programs.Outcome {
        try await Programs.run([
            "env", "R=\(Programs.redlock)", "U=\(Self.url)", "REDLOCK_NODES=redis://127.0.0.1:1", "bash", "-c", script,
        ])
    }

    @Test(
        "a misplaced URL is a usage error",
        arguments: [
            "$R run -n --node $U $U job -- true", "$R run -n job -- $U", "$R run job --node=$U -- true",
            "$R status --node $U $U", "$R list $U", "$R break $U", "$R acquire -n $U", "$R release $U", "$R init $U",
            "$R admin carry-over $U", "$R $U", "$R admin $U", "$R help $U", "$R status --url=$U r", "$R status -u$U r",
            "$R status -phunter2 r",
            "$R status --prefix $U", "$R status --tls-ca $U r", "$R run -n --holder $U r -- true",
            "$R run -n --once $U r -- true", "$R run --schedule $U r -- true", "REDLOCK_KEY_PREFIX=$U $R doctor",
            "REDLOCK_QUARANTINE=$U $R doctor", "REDLOCK_CONFIG=$U $R list", "$R init cache:6379,password=hunter2",
            "$R status --node 'redis://h?password:hunter2==' r", "$R status --node 'redis://h?password%3Dhunter2==' r",
            "$R status --node 'redis://127.0.0.1:1?password=hunter2?ssl=true' r",
            "$R status --node 'redis://h?ca=/x;password=hunter2' r",
        ])
    func misplaced(script: String) async throws {
        let outcome = try await run(script)
        #expect(outcome.status == .exited(64) && !outcome.lines.joined().contains("hunter2"), "\(outcome.lines)")
    }

    @Test(
        "a key in place of a setting is not printed, as PEM or in Base64",
        arguments: ["cat", "base64 --wrap 0", "base64 --wrap 0 | sed s/^/base64:/", "grep -v -- -----"])
    func pastedKey(encoding: String) async throws {
        let outcome = try await run(
            """
            key=$(openssl genpkey -algorithm ed25519 | \(encoding)); part=$(echo "$key" | grep -v -- ----- | cut -c 25-60)
            for name in NODES CONFIG TTL QUARANTINE PARTITIONS TLS_CA TLS_CERT TLS_KEY; do
                for node in rediss://127.0.0.1:1 postgres://127.0.0.1:1/locks; do
                    text=$(env REDLOCK_NODES=$node REDLOCK_TLS_CERT=c REDLOCK_TLS_KEY=k "REDLOCK_$name=$key" $R run -n r -- true 2>&1)
                    [[ $? = 64 && $text != *"$part"* ]] || echo "$name: $text"
                done
            done
            """)
        #expect(outcome.lines == [])
    }

    @Test("ps does not show the password of --node", arguments: ["--node redis://:hunter2@", "--node=redis://"])
    func commandLine(start: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("CONFIG", "SET", "requirepass", "hunter2")
        let node = "\(start)127.0.0.1:\(cluster.nodes[0].port)" + (start.hasSuffix("@") ? "" : "?password=hunter2")
        let lines = try await cluster.expect(
            #"$RUN \#(node) job -- sh -c 'cat /proc/${REDLOCK_HELD%% *}/cmdline /proc/$PPID/cmdline | tr "\0" " "; echo'"#,
            saying: "redis://***", " job -- sh")
        #expect(!lines.joined().contains("hunter2"))
    }

    @Test(
        "redlock and its watchdog write no core file, and COMMAND keeps its limit",
        .disabled(if: Sanitizer.isActive, "a sanitizer lowers the limit before the program starts"))
    func coreFile() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            #"""
            ulimit -Sc hard; show='for pid; do prlimit --core --noheadings --raw --output SOFT --pid $pid; done'
            sh -c "$show" sh $$; $RUN job -- sh -c "set -- \$\$ \$PPID \${REDLOCK_HELD%% *}; $show"
            """#)
        let inherited = try #require(lines.first)
        #expect(lines == [inherited, inherited] + Array(repeating: inherited == "0" ? "0" : "1", count: 2))
    }

    @Test("the name of a command that cannot start is not stored")
    func commandAsOneWord() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN --once v1 job -- 'curl -u me:hunter2 host'", exits: 127)
        let lines = try await cluster.expect("$R status $LOOK job", exits: 1, saying: "could not be started")
        #expect(!lines.joined().contains("hunter2"))
    }

    @Test(
        "an invalid entry is identified by its position",
        arguments: ["redis://h,password=hunter2,ssl=True", "redis+sentinel://h/main?sentinel-password=a,hunter2"])
    func position(list: String) async throws {
        let text = try await run("REDLOCK_NODES='\(list)' $R status r").lines.joined()
        #expect(text.contains("node 2: ") && !text.contains("hunter2"), "\(text)")
    }

    @Test(
        "a readable configuration file causes a warning only if it has a password",
        arguments: [
            "redis://h?password=hunter2", "redis+sentinel://h/main?sentinel-password=hunter2", "\(url) | redis://h",
            "redis://me@h?password-file=/run/secret", "unix:///run/a@b",
        ])
    func readableFile(list: String) async throws {
        let folder = try TemporaryFolder()
        let outcome = try await run(
            "cd \(folder.path); echo 'REDLOCK_NODES=\(list)' >conf; chmod 644 conf; $R status --config conf")
        #expect(outcome.lines.joined().contains("chmod 640") == list.contains("hunter2"))
        withExtendedLifetime(folder) {}
    }

    @Test(
        "the library refuses a node's URL as a name",
        arguments: [
            "redis", "REDISS+sentinel", "unix", "jdbc:mysql", "postgresql+psycopg2", ", etcd", "redis+tls",
            "NODES=redis", "a:hunter2@h,redis",
        ])
    func library(scheme: String) async throws {
        let url = "\(scheme)://:hunter2@h"
        let nodes = ["redis://127.0.0.1:1"]
        let redlock = try Redlock(nodes: nodes)
        var named = Redlock.Configuration()
        named.holder = .process(adding: url)
        var errors = [named, Redlock.Configuration(keyPrefix: url)].map { configuration in
            #expect(throws: RedlockError.self) { try Redlock(nodes: nodes, configuration: configuration) }
        }
        let name = Resource(url)
        for resource: Resource in [name, [name, "job"], [name, name]] {
            errors.append(await #expect(throws: RedlockError.self) { try await redlock.tryAcquire(resource) })
        }
        await redlock.shutdown()
        for error in errors {
            #expect(error?.code == .invalidArgument && error?.description.contains("hunter2") == false)
        }
    }

    @Test(
        "other URLs are names",
        arguments: ["https://example.org/a", "https://h:80?to=a@b", "mysql-dump:s3://bucket", "redis:a/b", "/a"])
    func otherNames(name: String) throws {
        #expect(try Redlock.Configuration().key(of: Resource(name)) == Array(name.utf8))
    }

    @Test("the library refuses a node's URL as the name of a run")
    func urlAsRun() async throws {
        let redlock = try Redlock(nodes: ["redis://127.0.0.1:1"])
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.once("job", run: "redis://:hunter2@h", waitingUpTo: .zero) { _ in }
        }
        await redlock.shutdown()
        #expect(error?.code == .invalidArgument && error?.description.contains("hunter2") == false)
    }
}
