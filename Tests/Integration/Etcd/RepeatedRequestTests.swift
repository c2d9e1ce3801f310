#if Etcd
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A request that libcurl sends twice", .timeLimit(.minutes(2)), .throttled(.servers))
struct RepeatedRequestTests {
    @Test(
        "A lone job runs and succeeds if the reply to a lease, an acquire or a release is lost",
        arguments: ["lease/grant", "request_put", "request_delete_range"], [[], ["--fencing"]])
    func lostReply(request: String, options: [String]) async throws {
        let server = try await EtcdServer.start()
        let proxy = try Conversation([
            "python3", TextFile.path(of: "Tests/Shims/drop-reply.py"), String(server.port), request,
        ])
        let port = try #require(await proxy.readLine())
        let job = try await CLI.run(
            ["run", "-n"] + options + ["job", "--", "echo", "ran"], on: ["etcd://127.0.0.1:\(port)"])
        #expect(job.status == .exited(0) && job.lines == ["ran"], "\(job)")
        #expect(await proxy.readLine() == "dropped")
        #expect(server.value(of: "job") == nil)
    }
}
#endif
