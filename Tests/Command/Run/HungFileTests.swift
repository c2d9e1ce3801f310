import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The thread that stops the job must not read files. Tests/Shims/hang.c lets those of a folder hang.
@Suite("A file system that hangs", .timeLimit(.minutes(3)), .disabled(if: Sanitizer.isActive), .throttled(.servers))
struct HungFileTests {
    /// Starts a job that runs until its input ends, and then lets the files of the folder hang.
    private func start(on url: String, filesIn folder: TemporaryFolder) async throws -> Conversation {
        let job = try await Conversation(
            preloading(Programs.shim("hang")) + [
                "HOME=\(folder.path)", Programs.redlock, "run", "-v", "--node-timeout", "10s",
                "--quarantine", "1h", "--node", url, "r", "--", "sh", "-c",
                "echo working; read line; true",
            ])
        await job.skip(to: "working")
        try folder.write("", to: "hang")
        return job
    }

    private func expectReconnect(to cluster: LocalCluster, at url: String, filesIn folder: TemporaryFolder) async throws
    {
        let job = try await start(on: url, filesIn: folder)
        cluster.nodes[0].command("CLIENT", "KILL", "TYPE", "normal")
        await job.skip(to: "hangs: ")
        await job.skip(to: "renewed")
        await job.expect(exit: 0)
    }

    @Test("A reconnect uses the cached password if reading the password file hangs")
    func passwordFile() async throws {
        let folder = try TemporaryFolder()
        try folder.write("secret", to: "password")
        let cluster = try await startCluster(
            nodes: 1, options: ["--user", "app", "on", ">secret", "~*", "&*", "+@all"])
        let url = "redis://app@127.0.0.1:\(cluster.nodes[0].port)?password-file=\(folder.path)/password"
        try await expectReconnect(to: cluster, at: url, filesIn: folder)
    }

    #if TLS
    @Test("A reconnect uses the cached certificates if reading the CA file hangs")
    func redis() async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1, by: .tls), try TemporaryFolder())
        let (tls, port) = (try #require(cluster.tls), try #require(cluster.nodes[0].tlsPort))
        try folder.write(Files.text(of: tls.authority) ?? "", to: "ca")
        try await expectReconnect(to: cluster, at: "rediss://127.0.0.1:\(port)?ca=\(folder.path)/ca", filesIn: folder)
    }
    #endif

    #if PostgreSQL || MySQL || Etcd
    @Test(
        "On SQL and etcd, a lost lock ends the job even while the client library hangs on a file",
        arguments: OtherStore.all)
    func others(on store: OtherStore) async throws {
        let folder = try TemporaryFolder()
        let certificates = try LocalCertificates(in: folder.path)
        let pair = try certificates.make("server", for: "IP:127.0.0.1")
        try ServerProcess.handOver(folder.path)
        let server = try await store.start(certificate: pair.certificate, key: pair.key)
        let job = try await start(on: "\(server.url)?ca=\(certificates.authority)", filesIn: folder)
        // Clients of a SQL server dial at intervals, and those of etcd only if they have to.
        if server.url.hasPrefix("etcd") { server.kill() }
        await job.skip(to: "hangs: ")
        server.kill()
        await job.skip(to: "lost")
        await job.expect(exit: 76)
    }
    #endif
}
