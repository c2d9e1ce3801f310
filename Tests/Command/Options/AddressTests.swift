import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A name with two addresses", .timeLimit(.minutes(3)), .throttled(.servers))
struct AddressTests {
    /// Runs a script whose node is a name. Its first address has a server of its own, with the process ID `$first` and
    /// the client `first`. The second address leads to the cluster's node.
    ///
    /// - Parameter backlog: The first server's `tcp-backlog`, which limits its connections while it is frozen.
    private func expect(_ script: String, on cluster: LocalCluster, backlog: Int = 511, saying part: String)
        async throws
    {
        let node = cluster.nodes[0]
        let preload = try await preloading(Programs.shim("lookup")).joined(separator: " ")
        try await cluster.expect(
            """
            set -e; port=\(node.port); export REDLOCK_NODES=redis://two.test:$port; R="\(preload) $R"; RUN="\(preload) $RUN"
            redis-server --bind 127.0.0.2 --port $port --tcp-backlog \(backlog) --save '' --dir \(node.folder) >/dev/null & first=$!
            trap 'kill -9 $first' EXIT
            first() { redis-cli -h 127.0.0.2 -p $port "$@"; }
            until first ping >/dev/null 2>&1; do sleep 0.05; done
            \(script)
            """, saying: part)
    }

    @Test("Every connection goes to the first address, also after a reconnect")
    func order() async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = """
            $R init --never-used >/dev/null
            $RUN r -- sh -c "for n in 1 2 3; do
                redis-cli -h 127.0.0.2 -p $port client kill type normal >/dev/null
                until redis-cli -h 127.0.0.2 -p $port client list | grep -q name=redlock; do sleep 0.05; done
            done; echo reconnected"
            """
        try await expect(script, on: cluster, saying: "reconnected")
        #expect(!cluster.nodes[0].text("INFO", "commandstats").contains("cmdstat_client|setname"))
    }

    @Test("A client leaves a first address that accepts connections but is silent, and returns with its next dial")
    func stall() async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = """
            kill -STOP $first
            exec 7> >(exec $R run r -- cat)
            until redis-cli -p $port exists r | grep -q 1; do sleep 0.05; done
            kill -CONT $first; redis-cli -p $port client kill type normal >/dev/null
            until first exists redlock:node | grep -q 1; do sleep 0.05; done; echo returned
            exec 7>&-; wait $! || true
            """
        try await expect(script, on: cluster, saying: "returned")
    }

    @Test("The subcommands use the second address if the first one does not answer")
    func deadAddress() async throws {
        let script = """
            # A server whose backlog is full drops further connections without an answer.
            kill -STOP $first; exec 7<>/dev/tcp/127.0.0.2/$port 8<>/dev/tcp/127.0.0.2/$port
            $RUN -n r -- true; $R status $LOOK r | grep -q 'is free'; $R doctor >/dev/null || [ $? = 1 ]; echo all work
            """
        try await expect(script, on: startCluster(nodes: 1), backlog: 1, saying: "all work")
    }

    @Test("The doctor warns if the addresses lead to several primaries, and not once the others are demoted")
    func doctor() async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = """
            $R doctor --json | grep -c severalPrimaries
            redis-cli -p $port replicaof 127.0.0.2 $port >/dev/null
            $R doctor --json | grep -q severalPrimaries || echo cured
            """
        try await expect(script, on: cluster, saying: "1\ncured")
    }
}
