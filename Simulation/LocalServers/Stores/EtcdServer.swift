#if Etcd
internal import Dispatch
package import RedlockJSON
internal import RedlockPlatform

/// A real etcd server: one member of a cluster of one or more members.
package final class EtcdServer: LocalServer {
    package let process: ServerProcess
    /// The port for the other members; 0 in a cluster of one.
    package let peerPort: UInt16
    private let keepsKeys: Bool
    /// More settings, as on the command line of the server.
    private let settings: [String]

    package var url: String { "etcd://\(name)" }
    package var scheme: String { settings.contains { $0.hasPrefix("--cert-file") } ? "https" : "http" }

    private init(keepsKeys: Bool, peerPort: UInt16 = 0, settings: [String]) throws {
        process = try ServerProcess()
        self.peerPort = peerPort
        self.keepsKeys = keepsKeys
        self.settings = settings
    }

    /// Starts a cluster of one member. Blocks.
    ///
    /// - Parameters:
    ///   - keepsKeys: Whether it has its data after a restart.
    ///   - settings: More settings, as on the command line of the server.
    package static func started(keepsKeys: Bool = true, settings: [String] = []) throws -> EtcdServer {
        // There are no other members, so nobody connects to the address for them.
        let peer = "http://127.0.0.1:1"
        let server = try EtcdServer(
            keepsKeys: keepsKeys,
            settings: [
                "--name=one", "--listen-peer-urls=http://127.0.0.1:0", "--initial-advertise-peer-urls=\(peer)",
                "--initial-cluster=one=\(peer)",
                // The cluster's ID is made from this and the peers' URLs.
                "--initial-cluster-token=\(UInt64.random(in: 0 ... .max))",
            ] + settings)
        try server.launch()
        return server
    }

    /// Starts the members of one cluster. Blocks.
    package static func startedMembers(_ count: Int) throws -> [EtcdServer] {
        let ports = try (0..<count).map { _ in try FreePorts.next() }
        let peers = ports.map { "http://127.0.0.1:\($0)" }
        let cluster = peers.enumerated().map { "member\($0)=\($1)" }.joined(separator: ",")
        let members = try peers.enumerated().map { index, peer in
            try EtcdServer(
                keepsKeys: true, peerPort: ports[index],
                settings: [
                    "--name=member\(index)", "--listen-peer-urls=\(peer)", "--initial-advertise-peer-urls=\(peer)",
                    "--initial-cluster=\(cluster)",
                ])
        }
        // A member answers when a majority runs, so each needs a thread, also on one processor.
        let failure = Locked<(any Error)?>(nil)
        let launches = DispatchGroup()
        for member in members {
            DispatchQueue(label: member.name).async(group: launches) {
                do { try member.launch() } catch { failure.withLock { $0 = error } }
            }
        }
        launches.wait()
        if let error = failure.withLock({ $0 }) { throw error }
        return members
    }

    package func launch() throws {
        let address = "\(scheme)://\(name)"
        try process.start(
            [
                "etcd", "--data-dir=\(process.folder)/data", "--listen-client-urls=\(address)",
                "--advertise-client-urls=\(address)", "--logger=zap", "--log-level=error", "--heartbeat-interval=20",
                "--election-timeout=200",
            ] + settings
        ) { (try? ask("/v3/kv/txn", request: .record([:]))) != nil }
    }

    /// Sends a request as an administrator. Fails if the server refuses it.
    @discardableResult
    package func ask(_ path: String, request: JSON, token: String? = nil) throws -> JSON {
        let headers = token.map { ["--header", "Authorization: \($0)"] } ?? []
        let output = try ServerProcess.run(
            ["curl", "--silent", "--insecure", "--max-time", "10", "--data", request.text] + headers
                + ["\(scheme)://\(name)\(path)"])
        let answer = try JSON(parsing: output)
        guard answer["error"] == nil else { throw ServerProcess.Failure(description: output) }
        return answer
    }

    package var keyCount: Int? {
        // All keys that begin with `redlock/lock/`, in base64.
        let range = JSON.record([
            "key": .string("cmVkbG9jay9sb2NrLw=="), "range_end": .string("cmVkbG9jay9sb2NrMA=="),
            "count_only": .bool(true),
        ])
        guard let answer = try? ask("/v3/kv/range", request: range) else { return nil }
        if case .string(let count)? = answer["count"] { return Int(count) }
        return 0
    }

    package func kill() {
        process.end(by: SIGKILL)
        if !keepsKeys { _ = try? ServerProcess.run(["rm", "-r", "\(process.folder)/data"]) }
    }
}
#endif
