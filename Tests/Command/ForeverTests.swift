import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run --forever", .throttled(.servers))
struct ForeverTests {
    @Test("--forever starts the command again, with the lock released in between, until a signal ends it")
    func forever() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let script = "echo begins; read line || sleep 600; exit 3"
        let service = try Conversation(
            CLI.words(["run"]) + nodes + ["--forever", "service", "--", "sh", "-c", script])
        await service.expect("begins")
        service.write("end")
        let restart = await service.readLine()
        #expect(restart?.contains("exit code 3; it starts again") == true)
        await service.expect("begins")
        #expect(cluster.hasKey("service"))
        service.process.signal(SIGTERM)
        #expect(await service.finish().status == .exited(128 + SIGTERM))
        #expect(!cluster.hasKey("service"))
    }

    @Test("A leader that gets SIGTERM has longer than its TTL to stop, and then the standby leads")
    func stoppedLeader() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await cluster.expect(
            """
            log=$(mktemp)
            work='trap "sleep 3; echo stopped >>$0; exit" TERM; echo $1 >>$0; while :; do sleep 0.1; done'
            lead() { exec $R run --forever --node-timeout 10s --ttl 2s r -- sh -c "$work" $log $1; }
            await() { for _ in $(seq 600); do eval "$1" && return; sleep 0.1; done; echo "never: $1"; }
            lead one & one=$!; await 'grep -q one $log'
            lead two & two=$!; await '$R status $LOOK r | grep -q position'
            kill $one
            await 'grep -q two $log'; echo $(cat $log); kill $two; wait; rm $log
            """, saying: "one stopped two")
    }

    @Test("A command that runs forever pauses for longer after each failure")
    func backOff() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            """
            log=$(mktemp)
            $R run --forever r -- sh -c 'date +%s%3N >>$0; exit 1' $log & job=$!
            until [ $(wc -l <$log) -ge 4 ]; do sleep 0.1; done; kill $job; wait
            set -- $(cat $log); rm $log; [ $(($4 - $3)) -ge 3900 ]
            """)
    }

    @Test("--forever ends if the nodes refuse its password, as `lead` does")
    func wrongPassword() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = "exec $RUN --forever --node \(cluster.urls[0].replacing("//", with: "//app:secret@")) r -- echo ran"
        try await cluster.expect(run, exits: 69, saying: "WRONGPASS")

        cluster.onAll("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
        let service = try cluster.start(run)
        await service.skip(to: "ran")
        cluster.onAll("ACL", "DELUSER", "app")
        await service.expect(exit: 69, ["WRONGPASS"])
    }

    @Test("--forever ends with a command that takes its time to stop after SIGQUIT, as nginx does")
    func gracefulQuit() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = #"sh -c 'trap "sleep 1.1; exit 0" QUIT; kill -QUIT $PPID; while :; do sleep 0.1; done'"#
        let service = try cluster.start("exec $RUN --forever r -- \(job)")
        try await eventually("it ends") { hasEnded(service.process.id) }
    }
}
