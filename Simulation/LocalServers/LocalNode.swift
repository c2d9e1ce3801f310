import RedlockCore
internal import RedlockHost
internal import RedlockPlatform
import RedlockRedis

/// A real redis-server process on this machine, with its own data folder.
///
/// Tests and the demo use this class to simulate server failures. The class is `Sendable`, but only one caller at a
/// time may use a node.
package final class LocalNode: Sendable {
    package enum Persistence: Sendable {
        /// The data does not survive the process.
        case none
        /// Every write is on the disk before it is answered.
        case everyWrite
        /// The log is written at once, and synced to the disk every second.
        case everySecond
        /// A snapshot is written this many seconds after a change.
        case snapshot(afterSeconds: Int)
    }

    package struct StartError: Error, CustomStringConvertible {
        package let description: String

        package init(description: String) {
            self.description = description
        }
    }

    /// How long a server may take to answer its first PING, in milliseconds.
    private static let startMilliseconds = 20_000

    /// The port on the loopback interface.
    package let port: UInt16
    package let folder: String
    /// Where it speaks TLS; nil if it does not.
    package let tlsPort: UInt16?
    private let launcher: [String]
    private let options: [String]
    private let durability: Locked<[String]>
    private let reaper: Reaper
    private let process = Locked<ChildProcess?>(nil)

    package var url: String { "redis://127.0.0.1:\(port)" }
    package var isRunning: Bool { process.withLock { $0 != nil } }

    /// - Parameters:
    ///   - launcher: Words before the server's name, usually `env` with variables.
    ///   - options: More arguments for the server.
    package init(
        port: UInt16, folder: String, persistence: Persistence, launcher: [String] = [], options: [String] = [],
        tlsPort: UInt16? = nil, reaper: Reaper
    ) {
        self.tlsPort = tlsPort
        self.port = port
        self.folder = folder
        self.reaper = reaper
        self.launcher = launcher
        durability = Locked(persistence.options)
        self.options = options
    }

    /// Sets how the server keeps its data from its next start on.
    package func setPersistence(_ persistence: Persistence) {
        durability.withLock { $0 = persistence.options }
    }

    /// Starts the server and waits until it answers. It listens on its own port, or on another one if that is given.
    package func start(port: UInt16? = nil) throws {
        let port = port ?? self.port
        try launch(port: port)
        for _ in 0..<Self.startMilliseconds / 5 {
            if answers(on: port) { return }
            guard !hasEnded() else { break }
            usleep(5_000)
        }
        throw StartError(
            description: "redis-server on port \(port) did not start; its log is in \(folder)/log")
    }

    /// Starts the process. The server may not answer yet.
    private func launch(port: UInt16) throws(ChildProcess.SpawnError) {
        // A Sentinel needs a file to which it writes what it learns.
        let sentinelFile = options.contains("--sentinel") ? ["\(folder)/sentinel.conf"] : []
        for path in sentinelFile { close(unsafe open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0o600)) }
        let group = PrivateNetwork.isEntered ? ["setpriv", "--regid=\(port)", "--clear-groups"] : []
        let command =
            group + launcher + ["redis-server"] + sentinelFile + [
                "--port", "\(port)", "--bind", "127.0.0.1", "--dir", folder,
            ]
            + ["--daemonize", "no", "--logfile", "\(folder)/log"] + durability.withLock { $0 } + options
        // Linux shares the processors equally among sessions, so many servers with their own would starve this process.
        let child = try ChildProcess(command, family: .ownGroup)
        reaper.started(child)
        let previous = process.withLock { process in
            defer { process = child }
            return process
        }
        precondition(previous == nil, "the server is already running")
    }

    /// Whether this server answers, and not another one that took the port just before it.
    private func answers(on port: UInt16) -> Bool {
        guard let client = try? BlockingClient(port: port), let pong = client.command("PING"), !pong.isLoading,
            let id = process.withLock({ $0?.id })
        else { return false }
        guard case .string(let text)? = client.command("INFO", "server") else {
            // A server that requires a password reports no more than that it is there.
            return true
        }
        return text.contains("process_id:\(id)\r\n")
    }

    /// The process id while the server runs; nil once it has ended, even by itself.
    package var processID: Int32? {
        hasEnded() ? nil : process.withLock { $0?.id }
    }

    /// Whether the server ended by itself, usually because another program has its port.
    private func hasEnded() -> Bool {
        process.withLock { process in
            guard let child = process, let status = child.poll() else { return false }
            // A paused server has not ended.
            if case .stopped = status { return false }
            reaper.forget(child)
            process = nil
            return true
        }
    }

    /// Kills the server with SIGKILL, and waits until it is gone.
    package func kill() {
        let child = process.withLock { $0.take() }
        guard let child else { return }
        child.signal(SIGKILL)
        child.wait()
        reaper.forget(child)
    }

    /// Stops the process by SIGSTOP. It keeps its connections, and the kernel still accepts new ones.
    package func pause() { process.withLock { $0?.signal(SIGSTOP) } }
    package func resume() { process.withLock { $0?.signal(SIGCONT) } }

    /// Runs a command on the node, and waits for the answer; nil if there is none.
    @discardableResult
    package func command(_ words: String...) -> BlockingClient.Answer? {
        command(words)
    }

    @discardableResult
    package func command(_ words: [String]) -> BlockingClient.Answer? {
        try? BlockingClient(port: port).command(words)
    }

    /// The reply to a command as text; empty for a reply of another type.
    package func text(_ words: String...) -> String {
        if case .string(let text)? = command(words) { text } else { "" }
    }

    /// Does what `redlock init --never-used` does, so that clients do not wait for the quarantine of this server's
    /// start.
    package func declareEmpty(keyPrefix: String = "") {
        guard case .string(let info)? = command("INFO", "server"), let process = InfoText(info)["run_id"] else {
            return
        }
        command(
            "SET", keyPrefix + DataLossMarker.name,
            DataLossMarker(incarnation: String(process), id: 1, cause: .declaredEmpty).description)
    }
}

extension LocalNode.Persistence {
    fileprivate var options: [String] {
        switch self {
        case .none: ["--save", "", "--appendonly", "no"]
        case .everyWrite: ["--save", "", "--appendonly", "yes", "--appendfsync", "always"]
        case .everySecond: ["--save", "", "--appendonly", "yes", "--appendfsync", "everysec"]
        case .snapshot(let seconds): ["--save", "\(seconds) 1", "--appendonly", "no"]
        }
    }
}

/// Blocks until servers have reached a state, for two minutes at most.
func waitUntil(_ state: String, _ isReached: () -> Bool) throws {
    for _ in 0..<6_000 {
        if isReached() { return }
        usleep(20_000)
    }
    throw LocalNode.StartError(description: "timed out waiting until \(state)")
}
