import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The steps of docs/operations/maintenance.md, with a short quarantine.
@Suite(
    "Maintenance by the book keeps tickets, minimum holds and records", .slowInCI("it waits for quarantines"),
    .timeLimit(.minutes(4)), .throttled(.servers))
struct MaintenanceTests {
    private static let settings = "export REDLOCK_QUARANTINE=8s;"
    private static let carryOver = "$R admin carry-over $LOOK"

    /// Leaves a ticket and a record on two of three nodes and a hold on one, and returns the ticket.
    private func leaveData(on cluster: LocalCluster) async throws -> String {
        let ticket = try await cluster.expect(
            "set -e; $RUN --at-least 1h hold -- true; $RUN --once 1 job -- true; $ACQUIRE deploy")[0]
        cluster.nodes[2].command("DEL", "hold", "deploy", "job:redlock-job", "job@1:redlock-run")
        cluster.nodes[1].command("DEL", "hold")
        return ticket
    }

    private func expectData(on cluster: LocalCluster, ticket: String) async throws {
        let settings = Self.settings
        for name in ["hold", "deploy"] { try await cluster.expect("\(settings) $RUN -n \(name) -- true", exits: 75) }
        try await cluster.expect("\(settings) $RUN --once 1 job -- true", exits: 77)
        try await cluster.expect("\(settings) $R extend $LOOK \(ticket)")
    }

    @Test("Restarting or replacing each server", arguments: [false, true])
    func eachServer(isEmpty: Bool) async throws {
        let cluster = try await startCluster(nodes: 3)
        let ticket = try await leaveData(on: cluster)
        for node in TestNodes(cluster) {
            try await cluster.expect("\(Self.settings) \(Self.carryOver)")
            if isEmpty { node.deleteAll() }
            try await node.restart()
            try await cluster.expect("\(Self.settings) $R init")
        }
        try await cluster.expect("\(Self.settings) \(Self.carryOver)")
        try await expectData(on: cluster, ticket: ticket)
    }

    @Test("Changing the list of nodes")
    func nodeList() async throws {
        let old = try await startCluster(nodes: 3)
        let new = try await startCluster(nodes: 3, isInitialized: false)
        let ticket = try await leaveData(on: old)
        let list = new.urls.joined(separator: ",")
        try await new.expect("\(Self.settings) $R init")
        try await old.expect("\(Self.settings) REDLOCK_NODES=\"$REDLOCK_NODES|\(list)\" \(Self.carryOver)")
        for node in old.nodes { node.kill() }
        try await expectData(on: new, ticket: ticket)
    }
}
