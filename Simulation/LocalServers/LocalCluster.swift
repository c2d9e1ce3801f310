internal import RedlockPlatform

/// Independent redis-server processes on free loopback ports, with their data in a temporary folder. The servers are
/// stopped and the folder is removed when this process exits, if not earlier.
package final class LocalCluster: Sendable {
    private static let startAttempts = 5

    package let nodes: [LocalNode]
    package let folder: String
    private let reaper: Reaper

    package var urls: [String] { nodes.map(\.url) }
    /// How the nodes speak TLS; nil if they do not.
    package let tls: LocalTLS?
    /// The nodes' URLs for TLS, with the authority to trust. Empty if they do not speak it.
    package var secureURLs: [String] { nodes.compactMap(\.tlsPort).compactMap { tls?.url(port: $0) } }

    /// Starts the servers and waits until they answer.
    ///
    /// By default they keep every write, as the servers of docker-compose.yml do.
    ///
    /// - Parameters:
    ///   - options: More arguments for every redis-server.
    ///   - tls: Makes the settings for an additional TLS port on each server. Gets the cluster's folder, for
    ///     certificates. Nil for plain ports alone.
    package init(
        nodes count: Int = 5, persistence: LocalNode.Persistence = .everyWrite, options: [String] = [],
        launcher: [String] = [],
        tls makeTLS: ((_ folder: String) throws -> LocalTLS)? = nil
    ) throws {
        guard let path = Files.makeTemporaryFolder("redlock") else {
            throw LocalNode.StartError(description: "cannot create a temporary folder in \(Files.temporaryFolder)")
        }
        folder = path
        reaper = try Reaper(folder: folder)
        do {
            let tls = try makeTLS?(folder)
            self.tls = tls
            nodes = try (0..<count).map { [folder, reaper] index in
                let home = "\(folder)/node\(index + 1)"
                _ = unsafe mkdir(home, 0o700)
                return try Self.startNode(
                    home, persistence: persistence, options: options, launcher: launcher, tls: tls, reaper: reaper)
            }
        } catch {
            // Ends the servers that already run.
            reaper.dismiss()
            throw error
        }
    }

    /// Starts a node. If another program took the free port before the server could bind it, the function tries
    /// another port.
    private static func startNode(
        _ home: String, persistence: LocalNode.Persistence, options: [String], launcher: [String],
        tls: LocalTLS?,
        reaper: Reaper
    ) throws -> LocalNode {
        var attempt = 0
        while true {
            attempt += 1
            let tlsPort = try tls.map { _ in try FreePorts.next() }
            let secure = tls.flatMap { tls in tlsPort.map { tls.options(port: $0) } } ?? []
            let node = LocalNode(
                port: try FreePorts.next(), folder: home, persistence: persistence, launcher: launcher,
                options: options + secure,
                tlsPort: tlsPort, reaper: reaper)
            do {
                try node.start()
                return node
            } catch let error as LocalNode.StartError {
                node.kill()
                if attempt == startAttempts { throw error }
            }
        }
    }

    deinit {
        stop()
    }

    /// Kills the servers and removes the folder.
    package func stop() {
        for node in nodes { node.kill() }
        reaper.dismiss()
    }
}
