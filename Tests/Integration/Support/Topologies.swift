import Redlock
import RedlockAdmin
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockRedis

extension LocalShards {
    static func start(
        shards: Int = 3, hasReplicas: Bool = false, nodeTimeout: Int = 600_000, isInitialized: Bool = true
    ) async throws
        -> LocalShards
    {
        let cluster = try await onOwnThread {
            try LocalShards(shards: shards, hasReplicas: hasReplicas, nodeTimeout: nodeTimeout)
        }
        // A new member serves for a second or two before it has heard from its peers, and lookups ignore it until then.
        try await eventually("the primaries have heard from each other") {
            cluster.servers.nodes.prefix(shards).allSatisfy { node in
                !ClusterPeers(nodes: node.text("CLUSTER", "NODES"), info: .text(node.text("INFO", "server"))).isCutOff
            }
        }
        guard isInitialized else { return cluster }
        // A member seems to be cut off while its pings are unanswered, which happens on a busy machine.
        try await eventually("the cluster is initialized") { (try? await initialize([cluster.url])) != nil }
        return cluster
    }

    /// Runs a line of bash with one member in REDLOCK_NODES.
    @discardableResult
    func expect(
        _ script: String, exits code: Int32 = 0, saying parts: String...,
        sourceLocation: SourceLocation = #_sourceLocation
    )
        async throws -> [String]
    {
        try await servers.start("REDLOCK_NODES=\(url); \(script)").expect(
            exit: code, parts, sourceLocation: sourceLocation)
    }
}

extension LocalSentinels {
    static func start(downAfter: Int = 600_000) async throws -> LocalSentinels {
        let set = try await onOwnThread { try LocalSentinels(downAfter: downAfter) }
        try await initialize([set.servers.urls[0]])
        return set
    }

    /// Runs a line of bash with the Sentinels in REDLOCK_NODES.
    func expect(
        _ script: String, exits code: Int32 = 0, saying parts: String...,
        sourceLocation: SourceLocation = #_sourceLocation
    )
        async throws
    {
        try await servers.start("REDLOCK_NODES=\(url); \(script)").expect(
            exit: code, parts, sourceLocation: sourceLocation)
    }
}
