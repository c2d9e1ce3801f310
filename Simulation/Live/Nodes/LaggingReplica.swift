internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

/// A replica that receives its primary's changes late, because it replicates through a proxy that adds a delay.
final class LaggingReplica {
    private let server: LocalNode
    private let proxy: LinkProxy

    /// How long the first synchronisation may take, in milliseconds.
    private static let syncMilliseconds = 20_000

    /// - Parameter launcher: The master's launcher, so that both have the same clock.
    init(of master: LocalNode, folder: String, lag: Int64, launcher: [String], reaper: Reaper) throws {
        _ = unsafe mkdir(folder, 0o700)
        proxy = try LinkProxy(links: [LinkSettings(port: master.port)])
        try proxy.start()
        server = LocalNode(
            port: try FreePorts.next(), folder: folder, persistence: .none,
            launcher: launcher,
            options: ["--replicaof", "127.0.0.1 \(proxy.ports[0])", "--repl-diskless-sync-delay", "0"],
            reaper: reaper)
        try server.start()
        guard isSynchronised() else {
            throw LocalNode.StartError(
                description: "a replica did not sync with its primary; its log is in \(folder)/log")
        }
        // The lag starts only now, because it would also delay the handshake.
        proxy.change(0) { $0.delay = lag }
    }

    private func isSynchronised() -> Bool {
        for _ in 0..<Self.syncMilliseconds / 10 {
            if case .string(let text) = server.command("INFO", "replication"), text.contains("master_link_status:up") {
                return true
            }
            usleep(10_000)
        }
        return false
    }

    /// Cuts the replica off from its master. It stays a replica.
    func takeOver() -> LocalNode {
        proxy.stop()
        return server
    }

    /// Makes the replica a master. It keeps the data that it has seen.
    func promote() -> LocalNode {
        server.command("REPLICAOF", "NO", "ONE")
        proxy.stop()
        return server
    }

    func stop() {
        server.kill()
        proxy.stop()
    }
}
