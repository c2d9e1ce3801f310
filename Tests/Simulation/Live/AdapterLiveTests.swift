import RedlockHost
import RedlockJSON
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockSimulationTests

@Suite("Another library's lock, behind an adapter", .timeLimit(.minutes(5)), .throttled(.servers))
struct AdapterLiveTests {
    /// The plain lock on one server, without renewal.
    private static let adapter = #"""
        while read -r line; do
            id=$(echo "$line" | sed -n 's/.*"id": *\([0-9]*\).*/\1/p')
            case $line in
            *ping*) event=pong ;;
            *acquire*) [ "$(redis-cli -u "$REDLOCK_NODES" SET redlock:live:0 "$$.$id" NX PX 30000)" = OK ] && event=granted || event=busy ;;
            *) continue ;;
            esac
            echo "{\"event\": \"$event\", \"id\": ${id:-0}}"
        done
        """#

    @Test(
        "an adapter's result counts the overlaps and lost locks of its holders",
        arguments: [("flush node 1", 1), ("kill holder", 0)])
    func result(fault: String, overlaps: Int64) async throws {
        let simulator = try Simulator()
        try simulator.folder.write(Self.adapter, to: "adapter")
        let result = try await simulator.result(
            "live --client 'sh adapter' --nodes 1 --clients 2 --at '3s \(fault)' --duration 8s --html page")
        #expect(result.count("overlaps") == overlaps && result.count("lost_locks") == 1 - overlaps)
        #expect(result["verdict"] != "violated")
        #expect(simulator.folder.text(of: "page")?.contains("key of client") == true)
    }

    @Test(
        "an adapter that violates the protocol causes an error, and leaves no process",
        arguments: [
            ("exit 3", "has exited"), ("sleep 600", "answered a ping"), ("echo hello; wait", "printed 'hello'"),
            (#"echo '{"event": "granted", "id": 1, "valid_ms": 5}'; wait"#, "which is a Unix time"),
            ("cat /dev/zero", "JSON object"),
            (#"echo '{"event": "granted", "id": 9}'; wait"#, "the ID of an acquire"),
            (#"echo '{"event": "granted", "id": 1, "validMs": 5}'; wait"#, "'validMs' is not a field"),
        ])
    func broken(script: String, message: String) async throws {
        let simulator = try Simulator()
        try simulator.folder.write("sleep 600 >/dev/null & echo $! >child\n\(script)", to: "adapter")
        let outcome = try await simulator("live --client 'sh adapter' --nodes 1 --clients 1 --duration 1s")
        #expect(outcome.status == .exited(64) && outcome.text.contains(message), "\(outcome.text)")
        let child = try #require(simulator.folder.text(of: "child")).filter(\.isNumber)
        try await eventually("its child has ended") { Files.text(of: "/proc/\(child)/cmdline")?.isEmpty != false }
    }

    @Test("a lease ends at the time that the adapter names, however late its line is read")
    func lateLine() async throws {
        let simulator = try Simulator()
        let adapter = #"""
            while read -r line; do
                case $line in
                *ping*) echo '{"event": "pong"}' ;;
                *acquire*) end=$(($(date +%s%3N) + 900)); sleep 1; echo "{\"event\": \"granted\", \"id\": 1, \"valid_until_ms\": $end}" ;;
                esac
            done
            """#
        try simulator.folder.write(adapter, to: "adapter")
        let result = try await simulator.result(
            "live --client 'sh adapter' --nodes 1 --clients 2 --at '0s client 1 acquires' --at '0s client 2 acquires'")
        #expect(result.count("grants") == 2)
        #expect(result.count("overlaps") == 0)
    }

    @Test("an adapter runs several files, and must meet what they expect")
    func expectations() async throws {
        let simulator = try Simulator()
        try simulator.folder.write(Self.adapter, to: "adapter")
        let script = "nodes 1\nclients 1\nquarantine off\nat 0s client 1 releases\n"
        try simulator.folder.write(script + "expect grants 0", to: "met")
        try simulator.folder.write(script + "expect grants 1", to: "unmet")
        let single = try await simulator("live --client 'sh adapter' unmet")
        #expect(single.status == .exited(1))
        #expect(single.text.contains("skipped the step `releases`"))
        #expect(single.text.contains("do not apply to an adapter: quarantine"))
        let both = try await simulator("live --client 'sh adapter' met unmet")
        #expect(both.status != .exited(0))
        #expect(both.text.contains("expected grants 1"), "\(both.text)")
    }
}
