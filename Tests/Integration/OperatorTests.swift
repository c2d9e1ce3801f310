import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("What operators see and change")
struct OperatorTests {
    private let token = String(repeating: "a", count: 40)

    @Test("No value of a key ends a reader, forges a line, or hides another lock")
    func hostileValues() async throws {
        let cluster = try await startCluster(nodes: 1)
        let values = [
            "redlock:readers", "redlock:permits 70000 0",
            "x\n\nforged\(Unicode.Scalar(0xfdd1)!)",
            "\(token) x\nforged\t\u{202e}", "\(token) " + String(repeating: "\u{301}", count: 30_000),
            String(repeating: "x", count: 300_000), token,
        ]
        for (index, value) in values.enumerated() { cluster.onAll("SET", "k\(index)", value, "PX", "600000") }
        cluster.onAll("HSET", "k7", "a", "b")
        let lines = try await cluster.expect(
            "$R status $LOOK --prefix k; $R status $LOOK k3", saying: "k5        unclear", "k6        held",
            "not a string"
        )
        #expect(lines.count == values.count + 6 && lines.allSatisfy { $0.utf8.count < 300 && !$0.contains("\u{1b}") })
        try await cluster.expect("$R status $LOOK --json k3", saying: #""holder":"x\nforged\t\u202e""#)
        try await cluster.expect("$R break $LOOK --owner \(token) k0 k1 k2", exits: 1)
    }

    @Test(
        "The doctor's command can be pasted, whatever the name of the lock is",
        arguments: [#""-x'; id;  '""#, #"$'\xff\n\'\\'"#])
    func pasted(name: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            #"redlock() { $R $1 $LOOK "${@:2}"; }; $ACQUIRE --ttl 60s -- \#(name); "#
                + #"eval "$(redlock doctor --resource=\#(name) | grep '^ *redlock break')""#,
            saying: "deleted on 1 of 1")
    }

    @Test("status --prefix shows 1,000 locks, says where it cuts, and is never free without evidence")
    func prefix() async throws {
        let cluster = try await startCluster(nodes: 1)
        let status = "$R status --timeout 60s --prefix k"
        cluster.onAll("MSET", "{k}:fencing", "7")
        try await cluster.expect("$R status $LOOK --prefix ''", exits: 1)
        cluster.onAll("SET", "a[1]:fencing", token)
        try await cluster.expect("$R status $LOOK --prefix 'a[1]'")
        let watch = try cluster.start("exec \(status) --watch --interval 100ms")
        for key in ["ka", "kb"] {
            cluster.onAll("SET", key, token)
            await watch.skip(to: "'\(key)' is held")
            cluster.onAll("DEL", key)
            await watch.skip(to: "'\(key)' is free")
        }
        watch.process.signal(SIGKILL)
        cluster.onAll("EVAL", "for i=1000,3500 do redis.call('set','k'..i,ARGV[1]) end", "0", token)
        let lines = try await cluster.expect(status, saying: "k1000 ", "k1999 ", "truncated")
        #expect(lines.count == 1_002)
        cluster.onAll("ACL", "SETUSER", "default", "-scan")
        try await cluster.expect(status, exits: 69, saying: "NOPERM", "it is not known")
    }

    @Test("break removes a reader, a permit, several names, and a minimum hold")
    func breaks() async throws {
        let cluster = try await startCluster(nodes: 3)
        let end = (time(nil) + 600) * 1_000
        let values = [
            "redlock:readers", "redlock:permits 2", token,
        ]
        for (key, row) in [("k0", "r"), ("k1", "1")] {
            cluster.onAll("ZADD", "\(key){\(key)}:redlock-holders", "\(end)", "\(row) \(token)")
        }
        for (index, value) in values.enumerated() { cluster.onAll("SET", "k\(index)", value, "PX", "600000") }
        // The first node is wrong about the kind of lock and its holder.
        cluster.nodes[0].command("SET", "k2", values[0], "PX", "600000")
        cluster.nodes[0].command("ZADD", "k2{k2}:redlock-holders", "\(end)", "r \(token) liar")
        try await cluster.expect("$R status $LOOK k2", saying: "is held by an unnamed client")
        let command = "$R break $LOOK --owner \(token.prefix(12))"
        try await cluster.expect("\(command) --if-holder liar k2", exits: 75)
        try await cluster.expect("\(command) --if-holder '' k2", exits: 64)
        cluster.onAll("ACL", "SETUSER", "default", "-del")
        try await cluster.expect("\(command) k2", exits: 69)
        cluster.onAll("ACL", "SETUSER", "default", "+del")
        cluster.nodes[0].command("ZADD", "k2{k2}:redlock-holders", "\(end)", "r \(token) liar")
        try await cluster.expect("\(command) k0 k1 k2")
        #expect(TestNodes(cluster).map(\.keyCount) == [0, 0, 0])
    }

    @Test("status lists the waiters in order, and names the waiter that a free lock is reserved for")
    func reserved() async throws {
        let cluster = try await startCluster(nodes: 1)
        let end = (time(nil) + 600) * 1_000
        cluster.onAll("SET", "r", "redlock:reserved fd00000000000020", "PX", "600000")
        for entry in [
            "ff00000000000010 \(end) 700000 200 r web-4\n\u{1b}", "fd00000000000020 \(end) 700000 200 x web-3", "junk",
        ] {
            cluster.onAll("ZADD", "r{r}:redlock-queue", "0", entry)
        }
        try await cluster.expect(
            "$R status $LOOK r", exits: 2, saying: "1         web-3", "2         web-4 \\u{1b} (reader)",
            "reserved for web-3")
        try await cluster.expect(
            "$R status $LOOK --json r", exits: 2,
            saying: #""waiters":[{"holder":"web-3","kind":"exclusive"},"#)
    }

    @Test("A command that runs forever steps down on request, and has longer than its TTL to stop")
    func handOver() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await cluster.expect(
            """
            log=$(mktemp)
            work='trap "sleep 3; echo stopped >>$0; exit" TERM; echo $1 >>$0; while :; do sleep 0.1; done'
            lead() { exec $R run --forever --quarantine off --node-timeout 10s --ttl 2s r -- sh -c "$work" $log $1; }
            await() { for _ in $(seq 600); do eval "$1" && return; sleep 0.1; done; echo "never: $1"; }
            lead one & one=$!; await 'grep -q one $log'
            lead two & two=$!; await '$R status $LOOK r | grep -q position'
            $R hand-over --quarantine off --node-timeout 10s r; code=$?
            await 'grep -q two $log'; echo $(cat $log); kill $one $two; wait; rm $log; exit $code
            """, saying: "a hand-over was requested", "one stopped two")
        try await cluster.expect(
            "$ACQUIRE --ttl 60s s; $R hand-over --quarantine off --node-timeout 10s --wait 100ms s", exits: 75)
    }

    @Test("A command that runs forever pauses for longer after each failure")
    func backOff() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            """
            log=$(mktemp)
            $R run --forever --quarantine off r -- sh -c 'date +%s%3N >>$0; exit 1' $log & job=$!
            until [ $(wc -l <$log) -ge 4 ]; do sleep 0.1; done; kill $job; wait
            set -- $(cat $log); rm $log; [ $(($4 - $3)) -ge 3900 ]
            """)
    }

    @Test("The fourth field of a ticket is its fencing token")
    func fencingTokenOfTicket() async throws {
        let cluster = try await startCluster(nodes: 1)
        let token = try await cluster.expect("$ACQUIRE --fencing r | cut -d. -f4")[0]
        try await cluster.expect("$R status $LOOK --json r", saying: "\"fencing_token\":\(token)")
    }

    @Test("release deletes by owner ID, also on nodes in quarantine, with other settings, and twice")
    func release() async throws {
        let cluster = try await startCluster(nodes: 3)
        let ticket = try await cluster.expect("$ACQUIRE --key-prefix p: --ttl 1h r")[0]
        let (release, one) = ("$R release --node-timeout 10s \(ticket)", "--node \(cluster.urls[0])")
        try await cluster.expect("$R extend \(one) \(ticket)", exits: 64, saying: "needs a quorum of 2")
        try await cluster.expect("\(release) \(one)", exits: 69, saying: "another list of nodes")
        #expect(cluster.values(of: "p:r")[0] == nil)
        try await cluster.expect(release, saying: "--key-prefix 'p:'")
        #expect(!cluster.hasKey("p:r"))
        try await cluster.expect(release, exits: 76)
        try await cluster.expect(
            "t=$($ACQUIRE --ttl 60s r); REDLOCK_NODES=${REDLOCK_NODES//127.0.0.1/localhost} $R release --node-timeout 10s $t"
        )
        let error = await #expect(throws: RedlockError.self) {
            try await Redlock.forTest(cluster.urls).adopt(LeaseTicket(ticket)!, autoRenew: false)
        }
        #expect(error?.message.contains("key prefix 'p:'") == true)
    }

    @Test("extend does not call a lease over that a node which is away may still guard")
    func extend() async throws {
        let cluster = try await startCluster(nodes: 3)
        let (redlock, _) = try Redlock.observed(cluster.urls) { _ in }
        let lease = try await redlock.acquire("r", ttl: .seconds(60))
        let ticket = LeaseTicket(lease).description
        let token = String(ticket.split(separator: ".")[1])
        await lease.release()
        await redlock.shutdown()
        let extend = "$R extend --quarantine off --node-timeout 10s \(ticket)"
        cluster.nodes[0].kill()
        try await cluster.expect(extend, exits: 76)
        cluster.nodes[1].command("SET", "r", token, "PX", "60000")
        try await cluster.expect(extend, exits: 69, saying: "may still be held")
    }

    @Test("acquire leaves no lock if nobody gets its ticket")
    func noTicket() async throws {
        let cluster = try await startCluster(nodes: 1)
        for output in [">/dev/full", ">&-", ">&3"] {
            try await cluster.expect("exec 3> >(:); wait $!; $ACQUIRE --ttl 60s r \(output)", exits: 74)
            #expect(!cluster.hasKey("r"))
        }
        // With a full pipe, the lease ends, or a signal comes, between the grant and the ticket.
        let full =
            "exec 3< <(:) 4<>/dev/fd/3; dd if=/dev/zero of=/dev/fd/4 oflag=nonblock 2>/dev/null; exec $ACQUIRE >&4"
        try await cluster.expect("\(full) --ttl 500ms other", exits: 74)
        let program = try cluster.start("\(full) --ttl 60s r")
        try await TestNodes(cluster).waitUntilAllHave("r")
        program.process.signal(SIGTERM)
        await program.expect(exit: 128 + SIGTERM)
        #expect(!cluster.hasKey("r"))
    }
}
