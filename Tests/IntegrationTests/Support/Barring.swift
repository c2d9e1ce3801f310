#if PostgreSQL || MySQL || Etcd
import JSONText
import LocalCluster
import Redlock

/// The vote of a server that has the data of another one, or older data.
let replaced = "it may not know all locks"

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
    /// Does what docs/stores.md asks of an administrator after a restore.
    func clearRecord() throws {
        #if PostgreSQL || MySQL
        try (self as? any SQLTestServer)?.administrate("UPDATE redlock SET holder = '' WHERE resource = ''")
        #endif
        #if Etcd
        // The key redlock/identity and the value restored, in base64.
        let put = JSON.record(["key": "cmVkbG9jay9pZGVudGl0eQ==", "value": "cmVzdG9yZWQ="])
        try (self as? EtcdServer)?.ask("/v3/kv/put", put)
        #endif
    }

    /// Copies the data of this server, which is stopped.
    func backUp() throws { try ServerProcess.run(["cp", "-a", "\(process.folder)/data", "\(process.folder)/backup"]) }

    /// Replaces the data of this server, which is stopped, by the copy.
    func restore() throws {
        try ServerProcess.run(["sh", "-c", "cd \"$0\" && rm -r data && mv backup data", process.folder])
    }
}
#endif
