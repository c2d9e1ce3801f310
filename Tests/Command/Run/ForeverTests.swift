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
    @Test(
        "If the command ends by itself, --forever releases the lock and ends with the same code",
        arguments: [Int32(0), 3])
    func end(code: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        #expect(try await cluster.expect("$RUN --forever r -- sh -c 'echo ran; exit \(code)'", exits: code) == ["ran"])
        #expect(!cluster.hasKey("r"))
    }

    @Test("--forever starts the command again after a lost lock, until a signal ends it")
    func restart() async throws {
        let cluster = try await startCluster(nodes: 1)
        // An open pipe that never has data, as under supervisord, does not block the command.
        let service = try cluster.start(
            "exec $RUN --forever --ttl 3s r -- sh -c 'echo begins; exec sleep 600' < <(exec cat 2>&-)")
        await service.skip(to: "begins")
        cluster.takeAway("r")
        await service.skip(to: "will restart")
        // A reload does not end a standby.
        service.process.signal(SIGHUP)
        cluster.onAll("DEL", "r")
        await service.skip(to: "begins")
        service.process.signal(SIGTERM)
        await service.expect(end: .signalled(SIGTERM))
        #expect(!cluster.hasKey("r"))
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

    @Test("status shows the text of --announce, escaped, and a wrong use is refused")
    func announce() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = #"$RUN --forever --announce $'http://ü\e[2J"\n' r --"#
        try await cluster.expect("\(run) $R status $LOOK r", saying: #"it announces 'http://ü\u{1b}[2J"\n'"#)
        try await cluster.expect("\(run) $R status $LOOK r other", exits: 1, saying: "announced", #"http://ü\u{1b}"#)
        try await cluster.expect("\(run) $R status $LOOK --json r", saying: #""announced":"http://ü\u001b[2J\"\n""#)
        try await cluster.expect("$RUN --forever --announce postgres://db/app r -- true")
        try await cluster.expect(
            "$RUN --forever --announce redis://:secret@db r -- true", exits: 64, saying: "password")
        try await cluster.expect("$RUN --announce a r -- true", exits: 64, saying: "--announce needs --forever")
        try await cluster.expect("$RUN --forever --announce a --shared r -- true", exits: 64, saying: "--shared")
        try await cluster.expect("$RUN --forever --announce a r s -- true", exits: 64, saying: "several resources")
        try await cluster.expect("$RUN --forever --announce $(printf %01025d 0) r -- true", exits: 64, saying: "1024")
    }

    @Test("--forever keeps the kind of lock: readers run together, and several names are all locked")
    func kinds() async throws {
        let cluster = try await startCluster(nodes: 1)
        let inner = "env -u REDLOCK_HELD $RUN -n"
        try await cluster.expect("$RUN --forever --shared r -- \(inner) --shared r -- true")
        try await cluster.expect("$RUN --forever --permits 2 p -- \(inner) --permits 2 p -- true")
        for name in ["a", "b"] { try await cluster.expect("$RUN --forever a b -- \(inner) \(name) -- true", exits: 75) }
    }

    @Test("--forever ends if the nodes refuse its password, as `lead` does")
    func wrongPassword() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run =
            "exec $RUN --forever --node \(cluster.urls[0].replacing("//", with: "//app:secret@")) --ttl 3s r -- sh -c 'echo ran; exec sleep 600' </dev/null"
        try await cluster.expect(run, exits: 69, saying: "WRONGPASS")

        cluster.onAll("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
        let service = try cluster.start(run)
        await service.skip(to: "ran")
        cluster.onAll("ACL", "DELUSER", "app")
        await service.expect(exit: 69, ["WRONGPASS"])
    }

    @Test("--forever does not start the command again with input that it has used up")
    func spentInput() async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = "sh -c 'read x || exit 0; redis-cli -u $REDLOCK_NODES SET r other EX 3; exec sleep 600'"
        try await cluster.expect("echo row | $RUN --forever --ttl 3s r -- \(work)", exits: 76, saying: "read twice")
        let reader = work.replacing("read x", with: "read x <&3")
        try await cluster.expect(
            "$RUN --forever --ttl 3s r -- \(reader) 3< <(echo row)", exits: 76, saying: "read twice")
    }
}
