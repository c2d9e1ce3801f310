import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite(
    "A server that cannot renew or release is refused before any work", .timeLimit(.minutes(2)), .throttled(.servers))
struct UnfitServerTests {
    @Test("A renamed command is named, by the client and by the doctor", arguments: ["PEXPIRE", "DEL", "EVAL"])
    func renamed(command: String) async throws {
        let cluster = try await startCluster(
            nodes: 1, options: ["--rename-command", command, ""], isInitialized: command != "EVAL")
        let advice = "`rename-command \(command)` from redis.conf"
        let lines = try await cluster.expect("$RUN -n job -- echo begun", exits: 69, saying: advice)
        #expect(!lines.contains("begun"))
        let findings = try await cluster.expect("$R doctor --json $LOOK", exits: 69, saying: advice)
        #expect(!findings.joined().contains("ACL SETUSER"))
    }

    @Test("A denied command is named, unless the user may only read", arguments: ["pexpire", "eval"])
    func denied(command: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("ACL", "SETUSER", "default", "-\(command)")
        try await cluster.expect("$RUN -n job -- true", exits: 69, saying: "add +\(command) to its ACL")
        cluster.onAll("ACL", "SETUSER", "default", "-set")
        try await cluster.expect("$R status $LOOK job", exits: 1)
    }

    @Test("Without EVALSHA, a lock is still renewed and released", arguments: [true, false])
    func withoutDigests(isRenamed: Bool) async throws {
        let cluster = try await startCluster(nodes: 1, options: isRenamed ? ["--rename-command", "EVALSHA", ""] : [])
        if !isRenamed { cluster.onAll("ACL", "SETUSER", "default", "-evalsha") }
        try await cluster.expect(
            "ticket=$($ACQUIRE --fencing job) && $R extend $ticket && $R release $ticket && $RUN -n job -- true")
        #expect(!cluster.hasKey("job"))
    }

    @Test("`list` advises no prefix when nodes are down")
    func list() async throws {
        let outcome = try await CLI.run(["list"], on: ["redis://127.0.0.1:1"])
        #expect(outcome.status == .exited(69) && !outcome.lines.joined().contains("prefix"), "\(outcome)")
    }
}
