import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The five containers of docker-compose.yml, which `.ci/checks/compose` has started.
struct ComposeCluster {
    static let nodes = 5
    static let firstPort: UInt16 = 7_101

    /// The compose program and its options; empty if there is no cluster.
    private static let command: [String] = {
        guard let value = unsafe getenv("REDLOCK_TEST_COMPOSE") else { return [] }
        return unsafe String(cString: value).split(separator: " ").map { String($0) }
    }()

    static var isThere: Bool { !command.isEmpty }

    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    var urls: [String] { (0..<Self.nodes).map { "redis://127.0.0.1:\(Self.firstPort + UInt16($0))" } }

    /// Runs a compose command on some nodes, which are numbered from 1.
    func compose(_ verb: String, _ nodes: ClosedRange<Int>, _ options: [String] = []) async throws {
        try await onOwnThread {
            _ = try Self.run(Self.command + [verb] + options + nodes.map { "node\($0)" })
        }
    }

    func kill(_ service: String) async throws {
        try await onOwnThread { _ = try Self.run(Self.command + ["kill", service]) }
    }

    /// Disconnects nodes from the network of the host, or reconnects them.
    func network(_ verb: String, _ nodes: ClosedRange<Int>) async throws {
        try await onOwnThread {
            for node in nodes {
                let id = try Self.run(Self.command + ["ps", "-q", "node\(node)"])
                let networks = try Self.run(
                    ["docker", "network", "ls", "-q", "--filter", "label=com.docker.compose.project=redlock-test"])
                _ = try Self.run(["docker", "network", verb, networks, id])
            }
        }
    }

    /// Undoes everything that a test may have done, waits until all nodes answer, and initializes them.
    func heal() async throws {
        _ = try? await compose("unpause", 1...Self.nodes)
        _ = try? await network("connect", 1...Self.nodes)
        try await compose("start", 1...Self.nodes)
        for node in 0..<Self.nodes {
            try await eventually("node \(node) answers", within: .seconds(120)) {
                Self.command(node, "PING") == .status("PONG")
            }
            _ = Self.command(node, "FLUSHALL")
        }
        try await initialize(urls)
    }

    /// The value of a key on each node; nil if there is none, or if the node does not answer.
    func values(of key: String) async -> [String?] {
        await onOwnThread {
            (0..<Self.nodes).map { node in
                guard case .string(let value)? = Self.command(node, "GET", key) else { return nil }
                return value
            }
        }
    }

    private static func command(_ node: Int, _ words: String...) -> BlockingClient.Answer? {
        (try? BlockingClient(port: firstPort + UInt16(node)))?.command(words)
    }

    /// Runs a command. Returns the last line of its output; empty if there is none.
    private static func run(_ words: [String]) throws -> String {
        let outcome = try ChildProcess.run(words)
        guard outcome.status == .exited(0) else {
            throw Failure(description: "\(words.joined(separator: " ")): \(outcome.text)")
        }
        return outcome.lines.last ?? ""
    }
}
