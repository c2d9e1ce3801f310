import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("What operators type", .timeLimit(.minutes(3)))
struct OperatorHabitTests {
    @Test("flock's options work, and a bare number is seconds")
    func flock() async throws {
        let cluster = try await startCluster(nodes: 1)
        for options in [
            "-x", "--exclusive --wait forever", "-s --nb", "--timeout 2 --ttl 5 --grace 0.1", "--once 'any name/é'",
        ] {
            try await cluster.expect("$RUN \(options) r -- true")
        }
        for options in ["--nb", "-s --nonblock", "--timeout 0.1"] {
            try await cluster.expect("$RUN r -- $RUN \(options) r -- true", exits: 75)
        }
        try await cluster.expect("$RUN -x -s r -- true", exits: 64, saying: "cannot be combined with")
    }

    @Test("an option comes before its variable, and that before the file")
    func settings() async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        let keys = "r -- redis-cli -p \(cluster.nodes[0].port) keys '*r'"
        let lines = try await cluster.expect(
            """
            cd \(folder.path); umask 077
            printf '# shared\\nREDLOCK_NODES=%s\\nREDLOCK_KEY_PREFIX=file=\\nREDLOCK_QUARANTINE=off\\n' "$REDLOCK_NODES" >conf
            unset REDLOCK_NODES
            $R run --config conf \(keys)
            export REDLOCK_CONFIG=conf REDLOCK_KEY_PREFIX=variable:
            $R run \(keys)
            $R run --key-prefix option: \(keys)
            """)
        #expect(lines == ["file=r", "variable:r", "option:r"])
        try await cluster.expect(
            "cd \(folder.path); echo REDLOCK_PREFIX=a >conf; $R run --config conf r -- true", exits: 64,
            saying: "REDLOCK_PREFIX")
        try await cluster.expect(
            "cd \(folder.path); echo 'REDLOCK_KEY_PREFIX=a # b' >conf; $R run --config conf r -- true", exits: 64,
            saying: "a comment")
        try await cluster.expect(
            "cd \(folder.path); echo REDLOCK_TTL=1m >conf; $R admin forget-counters --config conf --older-than 1h")
        try await cluster.expect("$R run --config /missing r -- true", exits: 64, saying: "/missing")
        withExtendedLifetime(folder) {}
    }

    @Test("a helper that the shell started before `exec redlock` is not under the lock")
    func stranger() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            """
            file=$(mktemp); trap 'kill $(cat $file); rm $file' EXIT
            (sleep 600 >/dev/null 2>&1 & echo $! >$file; exec $RUN r -- true) && kill -0 $(cat $file)
            """)
    }

    @Test("a command that is stopped gets to handle its SIGTERM at a loss")
    func stoppedAtLoss() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            "$RUN --max-hold 10s --grace 60s r -- sh -c 'trap \"echo tidied; exit\" TERM; kill -STOP $$; sleep 60'",
            exits: 76, saying: "tidied")
    }

    @Test("a command that ignores SIGTERM is killed by the end of --max-hold, however long the TTL is")
    func graceOfShortHold() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            "$RUN --ttl 1h --max-hold 4s r -- sh -c 'trap \"\" TERM; sleep 30; echo outlived'", exits: 76)
        #expect(!lines.contains("outlived"))
    }

    @Test("list shows the locks that are held, and nothing else")
    func list() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("SET", "cache", "value")
        let lines = try await cluster.expect(
            "$RUN --once 1 done -- true; $RUN --fencing a -- $RUN -s b -- $R list $LOOK")
        #expect(lines.map { $0.prefix(11) } == ["'a' is held", "'b' is held"])
    }

    @Test("a schedule follows CRON_TZ, and the command keeps TZ")
    func cronZone() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            "TZ=UTC0 CRON_TZ=JST-9 $RUN --schedule '0 3 * * *' r -- sh -c 'echo $REDLOCK_RUN $TZ'",
            saying: "T18:00Z UTC0")
    }

    @Test("the exit code is 76 if the release finds the lock gone")
    func gone() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN r -- redis-cli -p \(cluster.nodes[0].port) del r", exits: 76)
    }

    @Test("the lock outlasts a chain of processes, each of which starts the next in a new session")
    func chain() async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        try folder.write(#"if [ $1 -gt 0 ]; then setsid sh chain $(($1 - 1)) & else touch done; fi"#, to: "chain")
        try await cluster.expect("cd \(folder.path); $RUN r -- sh chain 600; test -e done")
        withExtendedLifetime(folder) {}
    }

    @Test(
        "a loss ends a worker in another process group or session",
        arguments: ["", "--release-at-exit"], ["timeout 100", "setsid", ""])
    func descendants(options: String, wrapper: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = try cluster.start(
            #"$RUN --ttl 2 \#(options) r -- sh -c '\#(wrapper) sh -c "trap \"\" TERM; echo \$\$; exec sleep 100" & wait'"#
        )
        let worker = try #require(await run.readLine().flatMap { Int32($0) })
        cluster.onAll("DEL", "r")
        try await eventually("the worker is gone", within: .seconds(30)) { kill(worker, 0) != 0 }
        await run.expect(exit: 76)
    }
}
