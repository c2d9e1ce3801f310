#if PostgreSQL || MySQL || Etcd
import LocalCluster
import Redlock

extension Redlock {
    /// What a new client that trusts durable nodes is told: "granted", or the vote of the only node.
    static func firstAnswer(of url: String, longestTTL: Duration = .seconds(86_400)) async throws -> String {
        let (redlock, _) = try observed([url]) { $0.ttlLimits = .milliseconds(10)...longestTTL }
        let answer = await redlock.answer(ttl: min(longestTTL, .seconds(60)))
        await redlock.shutdown()
        return answer
    }

    /// "granted", or the vote of the only node.
    func answer(ttl: Duration = .seconds(60)) async -> String {
        do throws(RedlockError) {
            await (try acquire("resource", ttl: ttl)).release()
            return "granted"
        } catch {
            return error.votes.first.map { "\($0.kind.rawValue) \($0.detail)" } ?? "\(error)"
        }
    }
}

extension LocalServer {
    /// Copies the data of this server, which is stopped.
    func backUp() throws { try ServerProcess.run(["cp", "-a", "\(process.folder)/data", "\(process.folder)/backup"]) }

    /// Replaces the data of this server, which is stopped, by the copy.
    func restore() throws {
        try ServerProcess.run(["sh", "-c", "cd \"$0\" && rm -r data && mv backup data", process.folder])
    }
}
#endif
